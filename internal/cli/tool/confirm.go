package tool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// confirmation lets a user confirm a command that destroys something. At a terminal the command asks. Elsewhere the
// flag --yes is needed.
type confirmation struct {
	cmd   *cobra.Command
	given string // yesAlone, or the name after --yes=; empty without the flag
}

// yesAlone is the value of --yes without one.
const yesAlone = "true"

// errDeclined is the error when the user has answered no.
var errDeclined = errors.New("nothing was changed")

// newConfirmation adds --yes to a command.
func newConfirmation(cmd *cobra.Command) *confirmation {
	c := &confirmation{cmd: cmd}
	cmd.Flags().VarP(c, "yes", "y", "Do not ask for confirmation.")
	cmd.Flags().Lookup("yes").NoOptDefVal = yesAlone
	return c
}

// newNamedConfirmation adds --yes to a command that may remove everything.
func newNamedConfirmation(cmd *cobra.Command) *confirmation {
	c := newConfirmation(cmd)
	cmd.Flags().Lookup("yes").Usage += " Removing everything can require the name: --yes=/."
	return c
}

// Set implements pflag.Value.
func (c *confirmation) Set(text string) error {
	if c.given = text; text == "false" {
		c.given = ""
	}
	return nil
}

// String implements pflag.Value.
func (c *confirmation) String() string { return c.given }

// Type implements pflag.Value. With this type, the help shows no value for the flag.
func (c *confirmation) Type() string { return "bool" }

// AskOrWarn returns nil if the user confirms an action that has a risk. Where nobody can be asked, it prints the risk
// and returns nil, for commands that scripts use without --yes. risk is a sentence.
func (c *confirmation) AskOrWarn(ctx context.Context, risk, what string) error {
	switch {
	case c.given != "":
	case c.asks():
		fmt.Fprintln(c.cmd.ErrOrStderr(), risk)
	default:
		c.warn(risk)
		return nil
	}
	return c.ask(ctx, what)
}

func (c *confirmation) warn(risk string) {
	fmt.Fprintln(c.cmd.ErrOrStderr(), "warning: "+strings.ReplaceAll(risk, "\n", "\nwarning: "))
}

// asks reports whether a user would be asked.
func (c *confirmation) asks() bool {
	return c.given == "" && terminal.Is(c.cmd.InOrStdin()) && terminal.Is(c.cmd.ErrOrStderr())
}

// ask returns nil if the user confirms an action, such as "remove /app and 3 znodes below it, in the cluster prod".
func (c *confirmation) ask(ctx context.Context, what string) error {
	switch c.given {
	case yesAlone:
		return nil
	case "":
		answer, err := c.question(ctx, what, fmt.Sprintf("%s%s? [y/N] ", strings.ToUpper(what[:1]), what[1:]), "--yes")
		if answer = strings.ToLower(answer); err == nil && answer != "y" && answer != "yes" {
			return errDeclined
		}
		return err
	}
	return fmt.Errorf("--yes=%s: write --yes alone; a name belongs there only where everything would go", c.given)
}

// askByName is ask for actions that nobody should confirm by mistake. The user has to type the name.
func (c *confirmation) askByName(ctx context.Context, what, name string) error {
	switch c.given {
	case name:
		return nil
	case "":
		answer, err := c.question(ctx, what, fmt.Sprintf("This will %s.\nType %s to go on: ", what, name), "--yes="+name)
		if err == nil && answer != name {
			return errDeclined
		}
		return err
	}
	return fmt.Errorf("this will %s: if you mean that, write --yes=%s", what, name)
}

// question asks a question and returns the answer. flag is the flag that a script would use instead.
func (c *confirmation) question(ctx context.Context, what, text, flag string) (string, error) {
	in, out := c.cmd.InOrStdin(), c.cmd.ErrOrStderr()
	if !terminal.Is(in) || !terminal.Is(out) {
		return "", fmt.Errorf("this will %s: add %s, as nobody can be asked here", what, flag)
	}
	fmt.Fprint(out, text)
	answer, err := readAnswer(ctx, in.(*os.File))
	if answer == "" || err != nil { // The user has not ended the line.
		fmt.Fprintln(out)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w: nobody has answered in time (%w)", errDeclined, err)
	}
	return strings.TrimSpace(answer), err
}

// readAnswer reads a line from a terminal. It is empty at the end of the input. It returns when ctx ends, for example
// after Ctrl-C.
func readAnswer(ctx context.Context, in *os.File) (string, error) {
	own, done := openInterruptible(ctx, in, "/dev/tty")
	defer done()
	line, err := bufio.NewReader(own).ReadString('\n')
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return line, err
}

// openInterruptible opens a terminal or pipe again, so that reading ends with ctx. Only a file that was opened by its
// name supports deadlines. standard is the name of standard input.
func openInterruptible(ctx context.Context, in *os.File, standard string) (own *os.File, done func()) {
	name := in.Name()
	if in == os.Stdin {
		name = standard
	}
	// With O_NONBLOCK, opening a pipe does not wait for a writer, which may have ended already. With O_NOCTTY, a
	// terminal does not become that of this process, which may be the first one of its session.
	own, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		own = in
	}
	// Without deadlines, the next line ends the read.
	stop := context.AfterFunc(ctx, func() { _ = own.SetReadDeadline(time.Now()) })
	return own, func() {
		stop()
		if err == nil {
			own.Close()
		}
	}
}
