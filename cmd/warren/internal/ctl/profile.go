package ctl

import (
	"cmp"
	"encoding/json"
	"io"
	"net/url"
	"time"
)

// defaultProfileTime is how long the processor is sampled without --duration.
const defaultProfileTime = 10 * time.Second

// Commands that show what a node's process is doing. They also work while its broker is stopped, starting or stuck.
var profileCommands = []*command{
	{name: "maybe_stuck", group: healthGroup, tools: "!" + diagnostics, direct: true, help: "Prints where each goroutine runs or waits",
		run: func(c *call) (output, error) {
			stacks, err := c.profile("stacks", 0)
			return output{text: string(stacks)}, err
		}},
	{name: "profile", group: healthGroup, args: "<cpu | heap> <file_path> [--duration|-d <seconds>]", least: 2, most: 2, tools: "!" + diagnostics, direct: true,
		help: "Writes what the processor time or the memory is used for, in the format of pprof", run: writeProfile},
}

func writeProfile(c *call) (output, error) {
	kind, file := c.args[0], c.args[1]
	lasts, err := c.duration()
	switch {
	case err != nil:
		return output{}, err
	case kind == "cpu":
		lasts = cmp.Or(lasts, defaultProfileTime)
	case kind != "heap":
		return output{}, fail(exitUsage, "%q is no profile: there are cpu and heap", kind)
	case lasts != 0:
		return output{}, fail(exitUsage, "a profile of the heap shows one moment, and takes no --duration")
	}
	err = writeFile(file, 0o600, func(to io.Writer) error {
		profile, err := c.profile(kind, lasts)
		if err != nil {
			return err
		}
		return content(profile)(to)
	})
	return message("Written to %s. To read it: go tool pprof -top FILE", file), err
}

// profile asks the process for a profile that takes a time to make.
func (c *call) profile(kind string, lasts time.Duration) ([]byte, error) {
	if err := c.needDirect(); err != nil {
		return nil, err
	}
	c.client.http.Timeout += lasts
	var raw json.RawMessage
	began := time.Now()
	err := c.progress().during(func() error {
		return c.client.get("/control/profile/"+kind+"?"+url.Values{"duration": {lasts.String()}}.Encode(), &raw)
	}, func() string {
		return "profiling: " + time.Since(began).Round(time.Second).String() + " of " + lasts.String()
	})
	return raw, withExitCode(exitUnavailable, localOnly(err))
}
