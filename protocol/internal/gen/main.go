// Command gen generates methods_gen.go of package protocol from methods.txt, the table of AMQP's classes and methods. It has no other
// input, so its output is deterministic. `go generate` in package protocol runs these steps:
//  1. parse reads the table into classes, methods and fields, and reports a syntax error with its line number.
//  2. emit prints ids, names, struct types and their codecs.
//  3. go/format formats the source, which is written to methods_gen.go in the working directory.
package main

import (
	_ "embed"
	"fmt"
	"go/format"
	"os"
)

const outputFile = "methods_gen.go"

//go:embed methods.txt
var methodTable string

func main() {
	source, err := generate(methodTable)
	if err == nil {
		err = os.WriteFile(outputFile, source, 0o644) //nolint:gosec // it is source code
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

// generate returns the Go source for a table.
func generate(table string) ([]byte, error) {
	methods, err := parse(table)
	if err != nil {
		return nil, err
	}
	return format.Source(emit(methods))
}
