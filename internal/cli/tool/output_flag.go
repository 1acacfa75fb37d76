package tool

import (
	"io"

	"github.com/spf13/pflag"
)

// OutputFlag is the flag --output of a command.
type OutputFlag struct{ format string }

// Add makes the flag.
func (o *OutputFlag) Add(flags *pflag.FlagSet) {
	flags.StringVarP(&o.format, "output", "o", formatTable, "Format of the output: "+formats+".")
}

// Check returns an error if the format is unknown.
func (o *OutputFlag) Check() error { return checkFormat(o.format) }

// Table reports whether the output is for people.
func (o *OutputFlag) Table() bool { return o.format == formatTable }

// UseJSON selects JSON.
func (o *OutputFlag) UseJSON() { o.format = formatJSON }

// Print prints a value. text prints it for people.
func (o *OutputFlag) Print(out io.Writer, value any, text func(out io.Writer) error) error {
	s := &session{format: o.format, out: out}
	return s.one(value, text)
}
