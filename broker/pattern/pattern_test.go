package pattern

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestWhatPatternsMean: names that have the pattern stand before the bar, others behind it. The answers are PCRE's.
func TestWhatPatternsMean(t *testing.T) {
	for pattern, names := range map[string]string{
		``:                                   " a|",
		`^a`:                                 "a ab|ba ",
		`^(?!amq\.)([a-z]+-?)+$`:             "orders orders-eu|amq.x a1 ",
		`^(?!amq\.).*`:                       "x xamq. |amq.gen",
		`^(?!.*-dlq$).+`:                     "orders dlq|orders-dlq ",
		`^(?:(?!dlq).)*$`:                    "a  dl|a-dlq-b",
		`^(?=.*a)(?=.*b)`:                    "ab ba xbxa|a b ",
		`(?<!dead)-queue$`:                   "x-queue -queue|dead-queue",
		`(?<=^v\d)\.`:                        "v1.x|v.1 v12.x xv1.",
		`(?<=é).$`:                           "éa ééé|é ae",
		`x|(?!a)[ab]|y`:                      "x b y|a c",
		`(?i)^(?!AMQ)q`:                      "q Q|amq x",
		`^a++a`:                              "|aaa a",
		`^a++b`:                              "aab ab|b",
		`^(?:ab|a)++c`:                       "abac|abab",
		`^(?>a|ab)c`:                         "ac|abc",
		`^(a|ab)(c|bcd)\2$`:                  "acc abcc abcdbcd|ac abcd",
		`^(.)(.).?\2\1$`:                     "abba abcba|abab abcab",
		`^(a*)*b\1$`:                         "b|a",
		`^(x)(?=a)\1$`:                       "|xX xx",
		`^(x)\1$`:                            "xx|xX",
		`(?i)^(a+)-\1$`:                      "a-A AA-aa|a-b a-",
		`^a{,2}$`:                            "a aa |aaa a{,2}",
		`^a{x}$`:                             "a{x}|a",
		`^\h\N$`:                             "\tx|x x",
		`^[^\]a]\Z`:                          "b|a ]",
		`^[]a]+(?=$)`:                        "a] ]|b",
		`^[[:digit:]]+(?!\d)$`:               "12|a",
		`^\Q(?=a\E(?=b)`:                     "(?=ab|ab",
		`^a(?#a remark (?=x)b(?!c)`:          "ab|abc a",
		`^(?=(a))\1(b)`:                      "ab|aab",
		`^a(?i)b(?=c)`:                       "aBC|Abc",
		`^(?i:a)b(?!c)`:                      "Ab AbC|AB Abc",
		`(?x) ^ a \. b + $ # remark`:         "a.bb|a. axb",
		`^(<)?a(?(1)>|;)$`:                   "<a> a;|<a; a>",
		`^(?(?=\d)\d+|[a-z]+)$`:              "12 ab|1a a1",
		`^(?'t'\w+)\.\k<t>\g{-1}$`:           "ab.abab|ab.ab",
		`^(<(?:\w|(?1))*>)$`:                 "<a<b>> <>|<a<b>",
		`^(?&n)\.(?&n)$(?(DEFINE)(?<n>\d+))`: "1.23|1.a",
		`^(?|(a)|(b))\1$`:                    "aa bb|ab",
		`^\Qa.\E+(?!b)$`:                     "a..|a.a.",
		`^amq\..*(*SKIP)(*F)|\w`:             "orders xamq.a|amq.gen",
		`^(?:a(*PRUNE)b|ac)`:                 "ab|ac",
		`^(?:a+(*THEN)ab|ac)`:                "ac|aab",
		`a+(*COMMIT)b`:                       "xxaab|aacaab",
		`(?=a(*COMMIT)b)a|ac`:                "ab|ac",
		`(?!a(*COMMIT)b)ac`:                  "ac|ab",
		`(?<=a(*PRUNE)b|xyz)c`:               "abc xyzc|aac",
		`a(*:m)ab(*SKIP:m)x|abc`:             "aabc|aabd",
		`^a(b(*ACCEPT)|c)d`:                  "ab acd|ac",
		`(*UTF)^\X\C(?C1)\ci[\cI]$`:          "e\u0301x\t\t|exx\t\t",
		`^(?!b)\141\0561\55$`:                "a.1-|b.1- 141",
		`^(?=.)(a)\11\1$`:                    "a\ta|aa1a",
		`^(?=.)[\1\141-\143]+$`:              "\x01ac|1 d",
		`^(?=.)\18$`:                         "\x018|18",
		`^(?=.)()()()()()()()()()(a)\10$`:    "aa|a\b",
		`^\o{141}[\o{142}\x9]\x9$`:           "ab\t a\t\t|ab9",
		`^\p{Xan}\P{Xwd}[\p{L&}_]$`:          "1-a a._|_-a a_a a-1",
		`^[\p{^Xan}a]\p{Xsp}\p{Xuc}$`:        "-\t@ a\t$|b\t@ -a@ -\ta",
		`[[:<:]]dlq[[:>:]]`:                  "dlq a.dlq.b|adlq dlq_ a.dlqs",
		`a[[:<:]]|[[:>:]]b`:                  "|a a. b .b",
		`^[\H\8][^\V]$`:                      "a\r 8\v|\t\r aa",
		`^[\Q]^a-c\E\E]+$`:                   "]^ a-c|b E",
		`^(*nla:amq)(*pla:a)(*atomic:a+)b(*nlb:aab)`:     "ab|amq aab b",
		`(*negative_lookbehind:x)a(*plb:.a)`:             "ba|xa a",
		`^(?<first>a)(?=b)`:                              "ab|a",
		`^(` + strings.Repeat("ab|", 300) + `(c{200}))$`: "ab|b",
	} {
		p, err := compileNew(pattern)
		if err != nil {
			t.Errorf("%.40s: %v", pattern, err)
			continue
		}
		yes, no, _ := strings.Cut(names, "|")
		for i, list := range []string{yes, no} {
			if list == "" {
				continue
			}
			for name := range strings.SplitSeq(list, " ") {
				if p.Match(name) != (i == 0) {
					t.Errorf("%.40s: %q is %t", pattern, name, i != 0)
				}
			}
		}
	}
}

func TestPatternsThatNobodyCanRead(t *testing.T) {
	for _, pattern := range []string{
		"(?=a", "(?=a))", "(?!*)", `(?=a)\2`, `(a)\2`, `(?=a)\81`, `(?&b)(?<a>x)`, `(a)(?(1)a|b|c)`, `(*CUT)a`, `\o{9}`, `\o{7777777}`, `[\Qa]`, `\p{Xyz}`, `(?=a)(?:(?:(?:){9999}){9999}){9999}`, `(?=a)[b`, `(?=a)\`, "(?(1)a|b)", "a(?#b", "(?<=", "(?=a){2,1}b{3,2}",
		strings.Repeat("(?=", 1e6), strings.Repeat("(", 40) + "a" + strings.Repeat("++)", 40), strings.Repeat("(?=a)", 1e5),
	} {
		if p, err := Compile(pattern); err == nil {
			t.Errorf("%.40s is read, as %.100s", pattern, p)
		}
	}
}

// TestNoNameTakesLong: patterns that cost other engines a time that doubles with each character take steps that can be counted.
func TestNoNameTakesLong(t *testing.T) {
	long := strings.Repeat("orders-eu-central-", 14) + "2"
	for pattern, most := range map[string]int{
		`^(?!amq\.)([a-z]+-?)+$`: 20_000, `(?!x)(a|a)*(o|o)*$`: 100_000, `^(?:(?!dlq).)*$`: 20_000, `(?<!([a-z]+-?)+2)$`: 100_000,
	} {
		p, err := Compile(pattern)
		if err != nil {
			t.Fatal(err)
		}
		s := &search{program: p.other, name: long, steps: stepsMax}
		s.run(s.whole, thread{}, anywhere, s.marks(s.whole))
		if used := stepsMax - s.steps; used > most {
			t.Errorf("%s: %d steps", pattern, used)
		}
	}
	for _, endless := range []string{`(?R)`, `(?!(?R))`, `(a|(?1))*+b`} {
		if found, decided := Stored(endless).Search(long); found || decided {
			t.Errorf("%s: found %t, decided %t", endless, found, decided)
		}
	}
	p, err := Compile(`^(\w+-?)+\1!$`)
	if err != nil || p.Match(long) {
		t.Fatal(err)
	}
	if _, err := p.Precompute(slices.Values([]string{"short", long})); !errors.Is(err, ErrSlow) || !strings.Contains(err.Error(), long) || p.precomputed.Load() != 0 {
		t.Errorf("a pattern that gives up: %v, %d answers are left", err, p.precomputed.Load())
	}
}

func TestForeseenAnswersAreGiven(t *testing.T) {
	p, err := Compile("(?=a)")
	if err != nil {
		t.Fatal(err)
	}
	forget, err := p.Precompute(slices.Values([]string{"a", "b", "a"}))
	if err != nil || p.precomputed.Load() != 2 {
		t.Fatal(err, p.precomputed.Load())
	}
	again, err := Compile("(?=a)")
	if err != nil || again != p {
		t.Fatalf("another pattern, %v", err)
	}
	p.answers.Store("b", true) // as nobody would who searched
	if !again.Match("a") || !again.Match("b") || again.Match("c") {
		t.Error("the answers are not taken")
	}
	forget()
	if p.precomputed.Load() != 0 || p.Match("b") || !p.Match("a") {
		t.Error("the answers are not forgotten")
	}
}

// otherwise is what Go reads in another way than PCRE: bounds without a first number or with a leading zero, and a quantifier behind flags.
var otherwise = regexp.MustCompile(`\{,|[{,]0\d|\(\?[-a-zA-Z]*\)[*+?{\\]`)

// FuzzAgainstGo: what both engines know they answer alike, and nothing takes more than its steps.
func FuzzAgainstGo(f *testing.F) {
	f.Add("^(a|b)*c{2,3}?$", "ababcc")
	f.Add("(?=a)++|[^b", "é\xff")
	f.Add(`(?i)(?<=x)\1(a){,2}`, "aaa")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		if len(pattern) > 100 || len(name) > 100 {
			return
		}
		p, err := read(pattern)
		linear, other := regexp.Compile(pattern)
		if err != nil || other != nil || otherwise.MatchString(pattern) || p.refers {
			if err == nil {
				p.find(name)
			}
			return
		}
		if found, decided := p.find(name); decided && found != linear.MatchString(name) {
			t.Errorf("%q in %q: %t", pattern, name, found)
		}
	})
}

func BenchmarkLookAhead(b *testing.B) {
	p, err := Compile(`^(?!amq\.)([a-z]+-?)+$`)
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		p.Match("orders-service-eu-central-invoices-2000")
	}
}

// TestCharactersByNumberAsTheFirstReleaseTookThem: PCRE has no \u, but stored policies and permissions do.
func TestCharactersByNumberAsTheFirstReleaseTookThem(t *testing.T) {
	p := Stored(`^\u00e4[\u4e00-\u9fa5]+\\u0061$`)
	if !p.Match(`ä队列\u0061`) || p.Match(`äu4\u0061`) || p.Match(`ä队列\a`) {
		t.Errorf("%s does not mean what it did", p)
	}
}

// TestAPauseIsNotThePatternsFault: a busy machine must not refuse a harmless policy.
func TestAPauseIsNotThePatternsFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forget, err := Stored("^orders").Precompute(func(yield func(string) bool) {
			time.Sleep(2 * slowTime)
			yield("orders")
		})
		if forget(); err != nil {
			t.Error(err)
		}
	})
}

// TestANameWithoutTheNeededTextIsNotSearched gives the pattern an engine that matches everything.
func TestANameWithoutTheNeededTextIsNotSearched(t *testing.T) {
	for _, text := range []string{`^app\.`, `^(app)-.*`, `a.*\.dlq$`} {
		p := &Pattern{needs: Stored(text).needs, linear: regexp.MustCompile("")}
		if p.Match("another") {
			t.Errorf("%s: the engine was asked", text)
		}
	}
}

func TestTheNeededTextChangesNoAnswer(t *testing.T) {
	parts := []string{"", "^", "a", "(ab)", "(ab)?", "b*", "b{0}", "|", "(?i)", "[Aa]", "é", `\xff`, `\x{fffd}`}
	for i, n := 0, len(parts); i < n*n*n; i++ {
		text := parts[i%n] + parts[i/n%n] + parts[i/n/n]
		plain := regexp.MustCompile(text)
		for _, name := range []string{"", "a", "A", "b", "ab", "aAB", "baab", "aé", "É", "ÿ", "a\xffa"} {
			if got := Stored(text).Match(name); got != plain.MatchString(name) {
				t.Errorf("%s on %q: %t", text, name, got)
			}
		}
	}
}

// TestAPatternDoesNotGrowWithoutBound: a negated set is written out in hundreds of ranges.
func TestAPatternDoesNotGrowWithoutBound(t *testing.T) {
	many := strings.Repeat(`\P{Xan}`, 1000)
	for _, pattern := range []string{many, "[" + many + "]"} {
		if _, err := compileNew(pattern); !errors.Is(err, errLarge) {
			t.Errorf("%.20s: %v", pattern, err)
		}
	}
}

// TestWhatIsNotClosedInBracketsIsReadOnce would take many minutes if each opening searched the rest of the pattern.
func TestWhatIsNotClosedInBracketsIsReadOnce(t *testing.T) {
	for _, opening := range []string{`\Q`, `\p{`, `\o{`} {
		if _, err := compileNew("[" + strings.Repeat(opening, 100_000)); err == nil {
			t.Errorf("%s is taken", opening)
		}
	}
}
