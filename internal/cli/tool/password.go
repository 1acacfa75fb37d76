package tool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// AskPassword asks for a password at the terminal, even if the standard input comes from elsewhere. See
// client.Client.AskPassword.
func AskPassword(whose string) (string, error) {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return "", errors.New("there is no terminal to ask for it")
	}
	defer tty.Close()
	return readPassword(tty, "Password of "+whose)
}

// readPassword asks for a password at a terminal, which does not show what is typed.
func readPassword(tty *os.File, prompt string) (string, error) {
	before, err := term.MakeRaw(int(tty.Fd()))
	if err != nil {
		return "", fmt.Errorf("ask for it at the terminal: %w", err)
	}
	defer func() { _ = term.Restore(int(tty.Fd()), before) }() // The terminal has gone if this fails.
	password, err := term.NewTerminal(tty, "").ReadPassword(terminal.Safe(prompt) + ": ")
	if errors.Is(err, io.EOF) { // after Ctrl-C or Ctrl-D
		fmt.Fprint(tty, "\r\n")
		err = context.Canceled
	}
	return password, err
}

// newPassword returns a password that is going to be set: from the terminal, or the first line of standard input.
func newPassword(c *cobra.Command, prompt string) (string, error) {
	signal.Reset(endSignals()...) // Nothing has been done yet, so Ctrl-C can end the program while it waits for input.
	if in, ok := c.InOrStdin().(*os.File); ok && terminal.Is(in) {
		return askTwice(in, prompt)
	}
	line, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read password: %w", err)
	}
	if line = strings.TrimRight(line, "\r\n"); line == "" {
		return "", errors.New("there is no password: write it to standard input, or run the command at a terminal, which asks for it")
	}
	return line, nil
}

// askTwice asks for a password again, because nobody sees what is typed.
func askTwice(tty *os.File, prompt string) (string, error) {
	first, err := readPassword(tty, prompt)
	if err != nil {
		return "", err
	}
	again, err := readPassword(tty, "The same again")
	switch {
	case err != nil:
		return "", err
	case first != again:
		return "", fmt.Errorf("%w: the two passwords differ", errDeclined)
	case first == "":
		return "", fmt.Errorf("%w: the password is empty", errDeclined)
	}
	return first, nil
}

// addInteractiveFlag adds a flag that etcdctl needs to read a password from standard input. okapi sees by itself
// whether that is a terminal.
func addInteractiveFlag(c *cobra.Command) {
	c.Flags().Bool("interactive", true, "")
	_ = c.Flags().MarkHidden("interactive")
}
