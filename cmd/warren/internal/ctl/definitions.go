package ctl

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/warrenmq/warren/broker/english"
)

const definitionsGroup = "Definitions"

var definitionCommands = []*command{
	{name: "export_definitions", group: definitionsGroup, args: "<file_path | \"-\"> [--format <json>]", least: 1, most: 1, help: "Exports definitions in JSON", needs: inJSON, run: exportDefinitions,
		banner: func(c *call) string {
			if c.args[0] == "-" {
				return ""
			}
			return fmt.Sprintf("Exporting definitions in JSON to a file at %q ...", c.args[0])
		}},
	{name: "import_definitions", group: definitionsGroup, args: "<file_path> [--format <json>] [--timeout <timeout>]", most: 1, help: "Imports definitions in JSON",
		needs: inJSON, run: importDefinitions, banner: func(c *call) string {
			if c.first("-") == "-" {
				return "Importing definitions in JSON from standard input ..."
			}
			return fmt.Sprintf("Importing definitions in JSON from a file at %q ...", c.args[0])
		}},
}

func inJSON(c *call) error {
	if format := c.more["format"]; format != "" && !strings.EqualFold(format, "json") {
		return fail(exitUsage, "--format %s: definitions are written and read in JSON only", format)
	}
	return nil
}

func exportDefinitions(c *call) (output, error) {
	var raw json.RawMessage
	if err := c.client.get(api("definitions"), &raw); err != nil {
		return output{}, err
	}
	write := content(raw)
	if c.args[0] == "-" {
		return output{}, write(c.Stdout)
	}
	if _, err := os.Stat(filepath.Dir(c.args[0])); os.IsNotExist(err) {
		return output{}, failPlain(exitData, "Error (argument validation): Bad argument: Directory %s does not exist", filepath.Dir(c.args[0]))
	}
	return output{}, writeFile(c.args[0], 0o600, write)
}

func importDefinitions(c *call) (output, error) {
	text, err := c.read(c.first("-"))
	if os.IsNotExist(err) {
		return output{}, failPlain(exitData, "Error (argument validation): Bad argument: File %s does not exist", c.args[0])
	}
	if err != nil {
		return output{}, err
	}
	err = c.progress().during(func() error { return c.client.do(http.MethodPost, api("definitions"), text, nil) }, func() string {
		var there overviewOf
		if c.client.get(api("overview"), &there) != nil {
			return "the broker is busy"
		}
		return fmt.Sprintf("the broker has %s and %s by now", english.Count(there.Totals.Exchanges, "exchange"), english.Count(there.Totals.Queues, "queue"))
	})
	if status(err) == http.StatusBadRequest && c.first("-") != "-" {
		return output{}, fail(exitData, "%s: %v", c.args[0], err)
	}
	if err != nil {
		return output{}, asData(err)
	}
	return message("Successfully imported the definitions."), nil
}
