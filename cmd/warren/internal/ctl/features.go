package ctl

import (
	"fmt"
	"strings"
)

var featureCommands = []*command{
	{name: "enable_feature_flag", group: "Feature flags", args: "< all | <feature_flag> >", least: 1, most: 1,
		help: "Enables a feature flag, or all: that finalises an upgrade, and there is no way back to the version before",
		banner: func(c *call) string {
			if c.args[0] == "all" {
				return "Enabling all feature flags ..."
			}
			return fmt.Sprintf("Enabling feature flag %q ...", c.args[0])
		},
		run: func(c *call) (output, error) {
			return output{}, withExitCode(exitUsage, c.client.put(api("feature-flags", c.args[0], "enable"), object{"name": c.args[0]}))
		}},
}

// formats lists Warren's formats that are not in force yet, with the reason.
func formats(features []object) (lines []string) {
	for _, f := range features {
		if f["provided_by"] != "warren" || f["state"] == "enabled" {
			continue
		}
		why := "nobody has finalised the upgrade"
		if held, _ := f["held_back_by"].([]any); len(held) > 0 {
			why = strings.Join(each(held, func(one any) string { return fmt.Sprint(one) }), "; ")
		}
		lines = append(lines, fmt.Sprintf("Format: %s, state: %s, because %s", f["name"], f["state"], why))
	}
	return lines
}
