package perf

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
)

// TestAReportHoldsNoPassword, not even that of a URI which another flag overrides.
func TestAReportHoldsNoPassword(t *testing.T) {
	own := os.Args
	defer func() { os.Args = own }()
	for _, args := range []string{
		"-h amqp://a:canary@one", "--uri=amqp://a@b:canary@one", "-H amqp://a:canary@one,amqp://b:canary@two",
		"-h amqp://a:canary@one -H amqp://two", "-h amqp://a:canary@one -h amqp://two",
	} {
		os.Args = strings.Fields(args)
		o, err := parse(os.Args)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join((&test{options: o}).command(), " "); strings.Contains(got, "canary") || !strings.Contains(got, "@one") {
			t.Errorf("%s is reported as %s", args, got)
		}
	}
}

// TestAReportThatCannotBeWrittenPreventsTheRun: no broker is asked, since the address has none.
func TestAReportThatCannotBeWrittenPreventsTheRun(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, flag := range []string{"--json", "--output-file", "--html"} {
		for _, name := range []string{"absent/report", "."} {
			o, err := parse([]string{"-h", "amqp://127.0.0.1:0", flag, name})
			if err != nil {
				t.Fatal(err)
			}
			if err := o.run(t.Context(), io.Discard); err == nil || !strings.HasPrefix(err.Error(), flag+": open "+name+": ") {
				t.Errorf("%s %s: %v", flag, name, err)
			}
		}
	}
}

func TestCheckingReportsChangesNoFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("old.csv", []byte("the last run"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (&options{json: "-", csv: "old.csv", html: "new.html"}).checkFiles(); err != nil {
		t.Fatal(err)
	}
	left, _ := os.ReadDir(".")
	if text, _ := os.ReadFile("old.csv"); len(left) != 1 || string(text) != "the last run" {
		t.Errorf("files: %v, with %q", left, text)
	}
}

func TestTheNameOfARunStaysText(t *testing.T) {
	r := result{ID: "=1+<b>", Seconds: 1, Intervals: []interval{{Seconds: 1, Lasted: 1}}}
	var table, page strings.Builder
	if err := errors.Join(r.writeCSV(&table), r.writeHTML(&page)); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(table.String(), "\n'=1+<b>,") {
		t.Errorf("the table: %s", &table)
	}
	if !strings.Contains(page.String(), "&lt;b&gt;") || strings.Contains(page.String(), "1+<b>") {
		t.Errorf("the page: %s", &page)
	}
}
