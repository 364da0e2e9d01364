package page

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The page's modules are sent as one: a browser would ask for them one by one. Each stays a function of its own, which runs when somebody first
// imports it.

// entry is the module that begins, and whose file holds the others. early begins before it, and stays apart.
const entry, early = "main", "first"

// joined is what stands before and behind the modules.
const joined = `import * as ` + early + ` from './` + early + `.js';
const made = { ` + early + ` };
const importOf = (name) => (made[name] ??= modules[name]());
const modules = {
%s};
importOf('` + entry + `');
`

// How modules import and export, as they are written here. What they import from types is in comments.
var (
	importsNames = regexp.MustCompile(`(?m)^import (\{.*\}) from '\./(\w+)\.js';`)
	importsAll   = regexp.MustCompile(`(?m)^import '\./(\w+)\.js';`)
	importsLater = regexp.MustCompile(`await import\('\./(\w+)\.js'\)`)
	exports      = regexp.MustCompile(`(?m)^export ((?:async )?(?:function|class|const|let) (\w+))`)
	otherwise    = regexp.MustCompile(`(?m)^(?:import|export) `)
)

// join writes all modules into one, and leaves that alone in the list.
func join(list map[string]*file) {
	var all strings.Builder
	for _, path := range slices.Sorted(maps.Keys(list)) {
		name, is := strings.CutSuffix(path, ".js")
		if !is || name == early {
			continue
		}
		text := list[path].plain
		var given []string
		for _, match := range exports.FindAllSubmatch(text, -1) {
			given = append(given, string(match[2]))
		}
		text = exports.ReplaceAll(text, []byte("$1"))
		text = importsNames.ReplaceAll(text, []byte("const $1 = importOf('$2');"))
		text = importsAll.ReplaceAll(text, []byte("importOf('$1');"))
		text = importsLater.ReplaceAll(text, []byte("importOf('$1')"))
		if left := otherwise.FindIndex(text); left != nil {
			line, _, _ := bytes.Cut(text[left[0]:], []byte("\n"))
			bug("%s.js has a line that cannot be joined: %s", name, line)
		}
		fmt.Fprintf(&all, "%s() {\n%s\nreturn { %s };\n},\n", name, text, strings.Join(given, ", "))
		if name != entry {
			delete(list, path)
		}
	}
	list[entry+".js"].plain = fmt.Appendf(nil, joined, all.String())
}
