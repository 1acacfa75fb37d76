package tool

import (
	"cmp"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// textReport is the output, for programs, of a command that reports in sentences.
type textReport struct {
	OK       bool     `json:"ok"`
	Messages []string `json:"messages"`
}

// WithReport adds --output and progress to a command that reports in sentences.
func WithReport(c *cobra.Command) *cobra.Command {
	run := c.RunE
	return withOutput(c, func(cmd *cobra.Command, args []string, output OutputFlag) error {
		if output.Table() {
			return run(cmd, args)
		}
		out, text := cmd.OutOrStdout(), new(strings.Builder)
		cmd.SetOut(text)
		err := run(cmd, args)
		lines := strings.FieldsFunc(text.String(), func(r rune) bool { return r == '\n' })
		return cmp.Or(err, output.Print(out, textReport{err == nil, lines}, nil))
	})
}

// WithResult makes a command print one result, with --output and progress. text is the result for people.
func WithResult(c *cobra.Command, run func() (value any, text string, err error)) *cobra.Command {
	return withOutput(c, func(cmd *cobra.Command, _ []string, output OutputFlag) error {
		value, text, err := run()
		if err != nil {
			return err
		}
		return output.Print(cmd.OutOrStdout(), value, func(out io.Writer) error {
			_, err := io.WriteString(out, text)
			return err
		})
	})
}

func withOutput(c *cobra.Command, run func(*cobra.Command, []string, OutputFlag) error) *cobra.Command {
	var output OutputFlag
	output.Add(c.Flags())
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := output.Check(); err != nil {
			return err
		}
		defer ShowElapsed(cmd)()
		return run(cmd, args, output)
	}
	return c
}
