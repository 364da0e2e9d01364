package pattern

import (
	"fmt"
	"regexp/syntax"
	"strings"
)

const (
	horizontal = ` \t\x{a0}\x{1680}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}`
	vertical   = `\n-\r\x{85}\x{2028}\x{2029}`
)

// sets holds the sets of characters that PCRE has and Go's parser lacks, as members of a class in brackets. A leading ^ negates.
var sets = map[string]string{
	`\h`: horizontal, `\H`: "^" + horizontal, `\V`: "^" + vertical,
	`\p{L&}`: `\p{Lu}\p{Ll}\p{Lt}`, `\p{Xan}`: `\pL\pN`, `\p{Xwd}`: `\pL\pN\p{Mn}\p{Pc}`,
	`\p{Xsp}`: `\pZ\t` + vertical, `\p{Xps}`: `\pZ\t` + vertical, `\p{Xuc}`: `$@\x60\x{a0}-\x{d7ff}\x{e000}-\x{10ffff}`,
}

// setOf returns what an escape of sets stands for, in a form that other members of a class may stand beside.
func (r *reader) setOf(escape string) (members string, known bool) {
	if members, known = sets[escape]; !known {
		members, known = sets[strings.NewReplacer(`\P{`, `\p{`, `\p{^`, `\p{`).Replace(escape)]
		members = "^" + members
	}
	if !known || members[0] != '^' {
		return members, known
	}
	class, _ := syntax.Parse("["+members+"]", syntax.Perl)    // the sets are valid
	if r.items += len(class.Rune) / 8; r.items > programMax { // written out, it takes as much memory as many items
		r.fail(errLarge)
	}
	var ranges strings.Builder
	for i := 0; i < len(class.Rune); i += 2 {
		fmt.Fprintf(&ranges, `\x{%x}-\x{%x}`, class.Rune[i], class.Rune[i+1])
	}
	return ranges.String(), true
}
