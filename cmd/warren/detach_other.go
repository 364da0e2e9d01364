//go:build !unix

package main

import "errors"

func detach([]string) error { return errors.New("-detached is for Unix: run the broker as a service") }
