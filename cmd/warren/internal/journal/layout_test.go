package journal

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/settings"
)

// logged opens a journal by the lines of a configuration file, has it log, and returns its files by name.
func logged(t *testing.T, conf string, log func(*Journal)) map[string]string {
	t.Helper()
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "rabbitmq.conf")
	must(t, os.WriteFile(file, []byte("log.console = false\nlog.file = main\nlog.dir = "+dir+"\n"+conf), 0o600))
	v, err := settings.Load(settings.Sources{Files: []string{file}})
	must(t, err)
	j, err := Open(v)
	must(t, err)
	log(j)
	must(t, j.Close())
	entries, err := os.ReadDir(dir)
	must(t, err)
	files := map[string]string{}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		must(t, err)
		files[e.Name()] = string(text)
	}
	return files
}

// TestLayoutsOfRabbitMQ has the forms that RabbitMQ 4.2.5 writes with the same settings.
func TestLayoutsOfRabbitMQ(t *testing.T) {
	const asJSON = " = json\n@"
	for conf, want := range map[string]string{
		".time_format = rfc3339_space":                      `DAY CLOCK.740000ZONE [warning] <0.0.0> hi n=5 user="a\nb"`,
		".time_format = rfc3339_T":                          `DAYTCLOCK.740000ZONE [warning] <0.0.0> hi n=5 user="a\nb"`,
		".time_format = lager_default\n@.level_format = uc": `DAY CLOCK.740 [WARNING] <0.0.0> hi n=5 user="a\nb"`,
		".time_format = epoch_secs\n@.level_format = lc3":   `946684800.740000 [wrn] <0.0.0> hi n=5 user="a\nb"`,
		".plaintext.format = $level $user/$n $nope":         `warning a\nb/5 <unknown nope>`,

		asJSON + ".level_format = uc4":                                    `{"time":"DAY CLOCK.740000ZONE","level":"WARN","msg":"hi","n":5,"user":"a\nb"}`,
		asJSON + ".time_format = epoch_secs":                              `{"time":946684800,"level":"warning","msg":"hi","n":5,"user":"a\nb"}`,
		asJSON + ".time_format = epoch_usecs\n@.json.field_map = time:ts": `{"ts":946684800740000,"level":"warning","msg":"hi","n":5,"user":"a\nb"}`,
		asJSON + ".json.field_map = msg:m nope *:-":                       `{"m":"hi"}`,
		asJSON + ".json.field_map = level:a level:b time:- user:- n:-":    `{"a":"warning","msg":"hi"}`,

		asJSON + ".json.field_map = verbosity:v *:-\n@.json.verbosity_map = warning:2 *:7": `{"v":2}`,
		asJSON + ".json.field_map = verbosity:v *:-\n@.json.verbosity_map = info:2 *:7":    `{"v":7}`,
		asJSON + ".json.field_map = verbosity msg *:-\n@.json.verbosity_map = info:2":      `{"msg":"hi"}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(740 * time.Millisecond)
			now := time.Now()
			want = strings.NewReplacer("DAY", now.Format(time.DateOnly), "CLOCK", now.Format(time.TimeOnly), "ZONE", now.Format("-07:00")).Replace(want)
			files := logged(t, strings.ReplaceAll("@"+conf, "@", "log.file.formatter"), func(j *Journal) {
				logger := j.Area("default")
				logger.Warn().Str("user", "a\nb").Int("n", 5).Msg("hi")
			})
			if files["main"] != want+"\n" {
				t.Errorf("%s:\n%swant\n%s", conf, files["main"], want)
			}
		})
	}
}

// TestAnInvalidLayoutIsNamedAndLeftOut: the first release started with it.
func TestAnInvalidLayoutIsNamedAndLeftOut(t *testing.T) {
	for _, key := range []string{"time_format", "level_format", "json.verbosity_map"} {
		got := logged(t, "log.file.formatter."+key+" = what", func(*Journal) {})["main"]
		if !regexp.MustCompile(` WRN .*rabbitmq.conf.*4.* log.file.formatter.` + key + `: "what" is not `).MatchString(got) {
			t.Errorf("%s: %q", key, got)
		}
	}
}

// TestAnAreaWithAFileOfItsOwn writes nowhere else, as in RabbitMQ.
func TestAnAreaWithAFileOfItsOwn(t *testing.T) {
	conf := "log.connection.file = clients\nlog.channel.file = clients\nlog.queue.file = main\nlog.user.file = main/in a file\nlog.audit = -\n" +
		"log.ra.file = raft\nlog.ra.rotation.size = 1\nlog.ra.rotation.count = 1"
	files := logged(t, conf, func(j *Journal) {
		for _, area := range []string{"connection", "channel", "queue", "user", "default", "ra", "ra", "ra"} {
			logger := j.Area(area)
			logger.Info().Msg("<" + area + ">")
			logger.Debug().Msg("<detail>")
			for _, o := range j.outlets {
				o.flush()
			}
		}
		j.Audit.Record(audit.Event{Action: "<audit>"})
	})
	want := map[string]string{"main": "<queue><user><default><audit>", "clients": "<connection><channel>", "raft": "<ra>", "raft.0": "<ra>"}
	for name, text := range files {
		if got := strings.Join(regexp.MustCompile(`<\w+>`).FindAllString(text, -1), ""); got != want[name] {
			t.Errorf("%s has %s, want %s", name, got, want[name])
		}
	}
	if len(files) != len(want) || !strings.Contains(files["main"], "log.user.file is left out") {
		t.Errorf("%q", files)
	}
}
