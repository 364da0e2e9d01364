package ctl

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// newTerminal returns the two ends of a pseudoterminal: the user's keyboard and screen, and a program's standard input.
func newTerminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("there are no terminals:", err)
	}
	t.Cleanup(func() { _ = user.Close() })
	number, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	if err := errors.Join(err, unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0)); err != nil {
		t.Fatal(err)
	}
	if program, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = program.Close() })
	return user, program
}

// TestATerminalDoesNotShowASecret, and shows what is typed afterwards.
func TestATerminalDoesNotShowASecret(t *testing.T) {
	for _, read := range []func(*call) (string, error){(*call).typedPassword, (*call).passphrase} {
		user, program := newTerminal(t)
		got := make(chan string)
		go func() {
			secret, _ := read(&call{Invocation: Invocation{Stdin: program}})
			got <- secret
		}()
		for deadline := time.Now().Add(time.Minute); ; runtime.Gosched() {
			if state, err := unix.IoctlGetTermios(int(program.Fd()), unix.TCGETS); err != nil || time.Now().After(deadline) {
				t.Fatal("the echo stays on:", err)
			} else if state.Lflag&unix.ECHO == 0 {
				break
			}
		}
		fmt.Fprint(user, "sésame\n")
		if secret := <-got; secret != "sésame" {
			t.Errorf("%q was read", secret)
		}
		fmt.Fprint(user, "next\n")
		if shown, _ := bufio.NewReader(user).ReadString('\n'); strings.TrimSpace(shown) != "next" {
			t.Errorf("%q was shown", shown)
		}
	}
}

func TestABannerShowsNoPassword(t *testing.T) {
	got := bannerOf(`Setting {1:q} to "{2}" ...`)(&call{args: []string{"up", `{"uri":"amqp://ann:secret@host"}`}})
	if want := `Setting "up" to "{"uri":"amqp://ann:***@host"}" ...`; got != want {
		t.Error(got)
	}
}

// TestAPassphraseIsTheFirstLine however lines end: the broker reads its file so, and could not decrypt otherwise.
func TestAPassphraseIsTheFirstLine(t *testing.T) {
	for _, text := range []string{"first", "first\nsecond\n", "first\r\nsecond\r\n", "first\rsecond\r"} {
		if got, err := (&call{Invocation: Invocation{Stdin: strings.NewReader(text)}}).passphrase(); got != "first" {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}
