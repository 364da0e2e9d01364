// Package docs holds the documentation against the code, and the code against rules that no linter knows.
package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// files gives the files of the repository with one of the endings, and their texts.
func files(t *testing.T, endings ...string) map[string]string {
	t.Helper()
	texts := map[string]string{}
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if d != nil && d.IsDir() && path != ".." && (strings.HasPrefix(d.Name(), ".") && d.Name() != ".ci" || d.Name() == "node_modules" || d.Name() == "testdata") {
			return fs.SkipDir // tools and caches
		}
		if err != nil || d.IsDir() || !slices.Contains(endings, filepath.Ext(path)) {
			return err
		}
		text, err := os.ReadFile(path)
		texts[filepath.ToSlash(strings.TrimPrefix(path, "../"))] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// parse gives the syntax of the Go files that are wanted.
func parse(t *testing.T, wanted func(path, text string) bool) (positions *token.FileSet, syntax map[string]*ast.File) {
	t.Helper()
	positions, syntax = token.NewFileSet(), map[string]*ast.File{}
	for path, text := range files(t, ".go") {
		if !wanted(path, text) {
			continue
		}
		f, err := parser.ParseFile(positions, path, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		syntax[path] = f
	}
	return positions, syntax
}

// codeName is `package.Name` or `package.type.member` in backticks.
var codeName = regexp.MustCompile("`([a-z]+\\.[A-Za-z]\\w*(?:\\.[A-Za-z]\\w*)?)(?:\\([^`]*\\))?`")

// filePath is a folder or a file of the repository in backticks.
var filePath = regexp.MustCompile("`((?:broker|cluster|cmd|protocol|store)/[\\w/]+(?:\\.go)?)`")

// TestPagesNameWhatExists: the tour, the design pages and CONTRIBUTING.md say by name where things are.
func TestPagesNameWhatExists(t *testing.T) {
	names, packages := map[string]bool{}, map[string]bool{}
	_, syntax := parse(t, func(path, _ string) bool { return !strings.HasSuffix(path, "_test.go") })
	for path, f := range syntax {
		base := filepath.Base(filepath.Dir(path))
		packages[base] = true
		addNames(names, base+".", f)
	}
	for page, text := range files(t, ".md") {
		tour := page == tourPage
		if !tour && page != "CONTRIBUTING.md" && !strings.HasPrefix(page, "docs/design/") {
			continue
		}
		for _, m := range filePath.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join("..", m[1])); err != nil && m[1] != "cluster/begun" { // a file of the data directory
				t.Errorf("%s: %v", page, err)
			}
		}
		for _, m := range codeName.FindAllStringSubmatch(text, -1) {
			of, rest, _ := strings.Cut(m[1], ".")
			other := !tour && rest == strings.ToLower(rest) && !strings.Contains(rest, ".") // a method of AMQP, a key or a file
			if packages[of] && !other && !names[m[1]] {
				t.Errorf("%s: %s does not exist", page, m[1])
			}
		}
	}
}

const tourPage = "docs/architecture.md"

// TestTheTourListsPackagesInOrder: its table has every package, after those that the package imports.
func TestTheTourListsPackagesInOrder(t *testing.T) {
	table, _, _ := strings.Cut(files(t, ".md")[tourPage], "## Where to look first")
	place := func(dir string) int {
		if strings.HasPrefix(dir, "broker/auth/") {
			dir = "broker/auth/..."
		}
		return max(strings.Index(table, "\n| `"+dir+"`"), strings.Index(table, ", `"+dir+"` |"))
	}
	_, syntax := parse(t, func(path, _ string) bool {
		return !strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(path, "compat-tests/") && !strings.HasPrefix(path, "protocol/internal/")
	})
	for path, f := range syntax {
		own := place(filepath.ToSlash(filepath.Dir(path)))
		if own < 0 {
			t.Errorf("%s: its package is not listed", path)
		}
		for _, spec := range f.Imports {
			if dir, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "github.com/warrenmq/warren/"); ours && place(dir) > own {
				t.Errorf("%s imports %s, which is listed after it", path, dir)
			}
		}
	}
}

// TestLinksLeadSomewhere: a link within the repository names a file that exists, and one of its headings.
func TestLinksLeadSomewhere(t *testing.T) {
	pages, link := files(t, ".md"), regexp.MustCompile(`\]\(([^)#:\s]*)(?:#([^)\s]+))?\)`)
	for page, text := range pages {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			target := page
			if m[1] != "" {
				target = filepath.ToSlash(filepath.Join(filepath.Dir(page), m[1]))
			}
			if _, err := os.Stat(filepath.Join("..", target)); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if m[2] != "" && !slices.Contains(anchors(pages[target]), m[2]) {
				t.Errorf("%s: %s has no heading #%s", page, target, m[2])
			}
		}
	}
}

var heading, punctuation = regexp.MustCompile(`(?m)^#+ (.+)$`), regexp.MustCompile(`[^\w -]`)

// anchors gives the names by which links refer to a page's headings.
func anchors(page string) (names []string) {
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		names = append(names, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}

// addNames notes what is declared at the top of a file, with the methods and fields of types.
func addNames(names map[string]bool, prefix string, f *ast.File) {
	for _, decl := range f.Decls {
		if function, is := decl.(*ast.FuncDecl); is && function.Recv != nil {
			ast.Inspect(function.Recv.List[0].Type, func(n ast.Node) bool {
				if receiver, is := n.(*ast.Ident); is {
					names[prefix+receiver.Name+"."+function.Name.Name] = true
				}
				return true
			})
		} else if is {
			names[prefix+function.Name.Name] = true
		}
		ast.Inspect(decl, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				names[prefix+n.Names[0].Name] = true
			case *ast.TypeSpec:
				names[prefix+n.Name.Name] = true
				addMembers(names, prefix+n.Name.Name+".", n.Type)
			}
			_, body := n.(*ast.BlockStmt)
			return !body
		})
	}
}

func addMembers(names map[string]bool, prefix string, of ast.Expr) {
	ast.Inspect(of, func(n ast.Node) bool {
		if field, is := n.(*ast.Field); is {
			for _, name := range field.Names {
				names[prefix+name.Name] = true
			}
		}
		return true
	})
}

// TestDependenciesAreListed: dependencies.md has a row for each module that is required directly, with a reason and who keeps it, and no other.
func TestDependenciesAreListed(t *testing.T) {
	required, listed := map[string]bool{}, map[string]bool{}
	for _, text := range files(t, ".mod") {
		for _, m := range regexp.MustCompile(`(?m)^(?:require )?\s*(\S+\.\S+/\S+) v\S+$`).FindAllStringSubmatch(text, -1) {
			required[m[1]] = true
		}
	}
	list, err := os.ReadFile("dependencies.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\| [^|]+ \\| [^|]+ \\|$").FindAllStringSubmatch(string(list), -1) {
		listed[m[1]] = true
	}
	if got, want := slices.Sorted(maps.Keys(listed)), slices.Sorted(maps.Keys(required)); !slices.Equal(got, want) {
		t.Errorf("dependencies.md has\n%s\nand required are\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestRoomsHaveRules: .golangci.yml says of each package what it may import.
func TestRoomsHaveRules(t *testing.T) {
	rules, err := os.ReadFile("../.golangci.yml")
	if err != nil {
		t.Fatal(err)
	}
	for path := range files(t, ".go") {
		top, _, _ := strings.Cut(path, "/")
		rule := `"**/` + filepath.ToSlash(filepath.Dir(path)) + `/*.go"], deny: *others`
		if slices.Contains([]string{"broker", "cluster", "store"}, top) && !strings.Contains(string(rules), rule) {
			t.Errorf("%s: its package has no rule of depguard", path)
		}
	}
}

// TestNothingOfOneMachineIsLeft: no path and no package registry of whoever wrote a file.
func TestNothingOfOneMachineIsLeft(t *testing.T) {
	leftover := regexp.MustCompile(`(?:^|[^\w./~*$}-])/(?:home|root|work|Users)/[\w.-]+|\b(?:proxy\.golang\.org|registry\.npmjs\.org|files\.pythonhosted\.org|repo1?\.maven\.apache\.org)\b`)
	for path, text := range files(t, ".go", ".md", ".sh", ".yml", ".yaml", ".json", ".js", ".py", ".java", ".xml", ".conf", ".txt") {
		if found := leftover.FindString(text); found != "" && path != "docs/docs_test.go" {
			t.Errorf("%s: %q", path, found)
		}
	}
}

// TestTestsDoNotSleep: they wait for what should happen, or drive a clock with synctest.
func TestTestsDoNotSleep(t *testing.T) {
	positions, syntax := parse(t, func(path, text string) bool {
		return strings.HasSuffix(path, "_test.go") && strings.Contains(text, "Sleep")
	})
	for _, f := range syntax {
		ast.Inspect(f, func(n ast.Node) bool {
			call, is := n.(*ast.CallExpr)
			if !is {
				return true
			}
			on, _ := call.Fun.(*ast.SelectorExpr)
			if on == nil {
				return true
			}
			of, _ := on.X.(*ast.Ident)
			if of != nil && of.Name == "time" && on.Sel.Name == "Sleep" {
				t.Errorf("%s: a test sleeps", positions.Position(n.Pos()))
			}
			return of == nil || of.Name != "synctest"
		})
	}
}

// TestOnlyTestsAskForShort, and no helper: make test-long runs the tests in which it finds the question.
func TestOnlyTestsAskForShort(t *testing.T) {
	const question = "testing.Short" + "("
	for path, text := range files(t, ".go") {
		if filepath.Dir(path) == "cmd/warren" || strings.HasPrefix(path, "compat-tests/") { // these run whole
			continue
		}
		inTest := false
		for i, line := range strings.Split(text, "\n") {
			inTest = strings.HasPrefix(line, "func Test") && !strings.HasPrefix(line, "func TestMain(") || inTest && line != "}"
			if !inTest && strings.Contains(line, question) {
				t.Errorf("%s:%d: the long form would never run: ask in the test itself", path, i+1)
			}
		}
	}
}

// TestMakeSplitsNoPath: a checkout may lie in a directory with a space in its name. Half of that in a recipe's rm -rf is another directory.
func TestMakeSplitsNoPath(t *testing.T) {
	text, err := os.ReadFile("../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	absolute := regexp.MustCompile(`\$\((CURDIR|PWD|abspath|realpath)\b|[^"]\$\$PWD`)
	for line := range strings.Lines(string(text)) {
		if absolute.MatchString(line) && !strings.Contains(line, ": export ") && !strings.HasPrefix(line, "#") {
			t.Errorf(`use a relative path, or "$$PWD/...": %s`, line)
		}
	}
}

// TestWhatRunsWithoutTheRaceDetectorStartsNoGoroutine: the packages that the Makefile calls sequential, with their tests.
func TestWhatRunsWithoutTheRaceDetectorStartsNoGoroutine(t *testing.T) {
	text, err := os.ReadFile("../Makefile")
	list := regexp.MustCompile(`(?m)^SEQUENTIAL := (.+)$`).FindSubmatch(text)
	if list == nil {
		t.Fatal("the Makefile has no such list", err)
	}
	sequential := strings.Fields(string(list[1]))
	positions, syntax := parse(t, func(path, _ string) bool { return slices.Contains(sequential, filepath.ToSlash(filepath.Dir(path))) })
	for _, file := range syntax {
		for node := range ast.Preorder(file) {
			_, starts := node.(*ast.GoStmt)
			if s, ok := node.(*ast.SelectorExpr); starts || ok && (s.Sel.Name == "Go" || s.Sel.Name == "AfterFunc") {
				t.Errorf("%s: a goroutine is started: take the package out of SEQUENTIAL in the Makefile", positions.Position(node.Pos()))
			}
		}
	}
}
