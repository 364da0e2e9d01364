package page

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The page's modules are bundled into one, since a browser would request them one by one. Each stays a function of its own, which runs when
// it is first imported.

// entry is the entry module, whose file holds the others. early runs before it, and stays a separate file.
const entry, early = "main", "first"

// joined is the code before and after the modules.
const joined = `import * as ` + early + ` from './` + early + `.js';
const made = { ` + early + ` };
const importOf = (name) => (made[name] ??= modules[name]());
const modules = {
%s};
importOf('` + entry + `');
`

// The forms of import and export that the modules use. Imports of types are in comments.
var (
	importsNames = regexp.MustCompile(`(?m)^import (\{ \w+(?:, \w+)* \}) from '\./(\w+)\.js';`)
	importsAll   = regexp.MustCompile(`(?m)^import '\./(\w+)\.js';`)
	importsLater = regexp.MustCompile(`await import\('\./(\w+)\.js'\)`)
	exports      = regexp.MustCompile(`(?m)^export ((?:async )?(?:function|class|const|let) (\w+))`)
	otherwise    = regexp.MustCompile(`(?m)^(?:import|export) `)
)

// join bundles the modules into one, and removes the bundled ones from the list.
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
