package main

import (
	"fmt"
	"os"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// config lists all settings, or those in force.
func config(args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("warren config wants one of list, effective")
	}
	flags, rest, err := settings.ReadFlags(args[1:])
	if err != nil {
		return err
	}
	if len(rest) > 0 {
		return fmt.Errorf("unexpected argument %q", rest[0])
	}
	switch args[0] {
	case "list":
		return settings.WriteList(os.Stdout)
	case "effective":
		from := configure.OwnSources()
		from.Flags, from.Prompt = flags, askPassphrase
		values, err := loadSettings(from)
		if err != nil {
			return err
		}
		for _, warning := range values.Warnings {
			fmt.Fprintln(os.Stderr, "warren:", warning)
		}
		for _, warning := range values.Unmet() {
			fmt.Fprintln(os.Stderr, "warren:", warning)
		}
		for _, idle := range values.Idle {
			fmt.Fprintln(os.Stderr, "warren:", idle, "has no meaning in Warren")
		}
		return values.WriteEffective(os.Stdout)
	}
	return fmt.Errorf("unexpected argument %q: warren config wants one of list, effective", args[0])
}
