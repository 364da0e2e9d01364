package selector

import (
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

var sample = protocol.Table{
	{Key: "two", Value: int32(2)}, {Key: "half", Value: float32(0.5)}, {Key: "most", Value: int64(math.MaxInt64)}, {Key: "nan", Value: math.NaN()},
	{Key: "yes", Value: true}, {Key: "word", Value: "bär\n5%"}, {Key: "octets", Value: []byte("a")}, {Key: "void", Value: nil},
	{Key: "table", Value: protocol.Table{}},
}.Raw()

var shortName, shortText = regexp.MustCompile(`\$(\w+)`), regexp.MustCompile(`"[^"]*"`)

// term writes out $name as a header, and "text" as a binary.
func term(short string) string {
	return shortName.ReplaceAllString(shortText.ReplaceAllString(short, "<<$0>>"), `{'ident',<<"$1">>}`)
}

// outcome tells true, false and unknown apart by what the condition and its negation select.
func outcome(t *testing.T, condition string) string {
	t.Helper()
	for result, text := range map[string]string{"true": condition, "false": "{'not'," + condition + "}"} {
		s, err := Compile(term(text) + ".")
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if s.Selects(sample) {
			return result
		}
	}
	return "unknown"
}

func TestConditions(t *testing.T) {
	for want, conditions := range map[string][]string{
		"true": {
			`$yes`, `{'=',$two,2.0}`, `{'<>',$two,"2"}`, `{'>',$word,5}`, `{'>',$yes,false}`, `{'<=',$half,0.5}`, `{'>=',"b","ab"}`, `{'=',$octets,"a"}`,
			`{'=',{'/',1,$two},$half}`, `{'=',{'-',$two},{'-',1,3}}`, `{'=',{'*',{'+',$two},$half},1}`, `{'>',{'/',1,0},$most}`, `{'<',{'/',-1,0},0}`,
			`{'<',{'-',$most,1},$most}`, `{'>',{'+',$most,$most},$most}`, `{'>',{'*',$most,4},$most}`, `{'<',{'-',{'-',$most},$most},0}`,
			`{'or',$absent,true}`, `{'is_null',$absent}`, `{'is_null',$void}`, `{'not_null',$table}`, `{'between',$two,2,2}`, `{'not_between',$two,3,4}`,
			`{'in',$octets,["b","a"]}`, `{'not_in',$two,["2",""]}`, `{'like',$word,"b_r%",no_escape}`, `{'like',$word,"%5ä%","ä"}`,
			`{'like',"a!","a!","!"}`, `{'not_like',"ab",".b",no_escape}`,
		},
		"false": {
			`{'=',$two,"2"}`, `{'<',$two,2}`, `{'=',$yes,1}`, `{'and',$absent,false}`, `{'or',false,false}`, `{'is_null',$two}`, `{'between',$two,3,1}`,
			`{'in',$word,[]}`, `{'like',$word,"bär",no_escape}`, `{'like',$word,"är%",no_escape}`, `{'like',$word,"b!_r%","!"}`,
		},
		"unknown": {
			`$absent`, `$two`, `{'=',$absent,$absent}`, `{'<>',$void,1}`, `{'<>',$table,1}`, `{'<',$nan,1}`, `{'=',{'/',0,0},0}`, `{'>',{'+',$word,1},0}`,
			`{'and',$absent,true}`, `{'or',$absent,false}`, `{'between',$two,3,$absent}`, `{'not_in',$absent,["a"]}`, `{'not_like',$two,"2",no_escape}`,
		},
	} {
		for _, condition := range conditions {
			if got := outcome(t, condition); got != want {
				t.Errorf("%s is %s, want %s", condition, got, want)
			}
		}
	}
}

func TestSelectorsThatAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		`size > 2`:                      "at character 6",
		`{xor,true,true}`:               `no operator "xor" with 2 operands`,
		`{'=',1}`:                       `no operator "=" with 1 operands`,
		`{'and',true,maybe}`:            "an operand is no",
		`{'between',1,[],2}`:            "an operand is no",
		`{ident,1}`:                     "no string",
		`{in,$two,[2]}`:                 "list of strings",
		`{in,$two,"2"}`:                 "list of strings",
		`{like,$two,"a","!!"}`:          "one character",
		`{like,$two,2,no_escape}`:       "a string as its pattern",
		strings.Repeat("{", depthMax+1): "nested too deep",
		strings.Repeat(" ", sizeMax+1):  "may have 131072",
	} {
		if _, err := Compile(term(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want %q", text, err, want)
		}
	}
}

func TestALongChainOfAlternativesAllocatesNothing(t *testing.T) {
	const alternatives = 2000
	s, err := Compile(term(strings.Repeat("{'or',", alternatives) + `{'in',$octets,["a"]}` + strings.Repeat(`,{like,$word,"%x","!"}}`, alternatives)))
	if err != nil {
		t.Fatal(err)
	}
	selected := false
	if n := testing.AllocsPerRun(10, func() { selected = s.Selects(sample) }); n > 0 || !selected {
		t.Errorf("selected: %v, with %v allocations", selected, n)
	}
}

// FuzzCompile evaluates whatever compiles: a condition and its negation never both select.
func FuzzCompile(f *testing.F) {
	f.Add(term(`{'or',{'not_between',{'/',$two,0},1,2.5},{'and',{'like',$word,"b!_%","!"},{'not_in',$octets,["a"]}}}`))
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Compile(text)
		if err != nil {
			return
		}
		selected := s.Selects(sample)
		if negated, err := Compile("{'not'," + text + "\n}"); err == nil && selected && negated.Selects(sample) {
			t.Errorf("%s selects, and so does its negation", text)
		}
	})
}
