package terminal

import "io"

// BeforeWrite returns a stream that calls fn before each write to out. It is a terminal if out is one.
func BeforeWrite(out io.Writer, fn func()) io.Writer {
	if w, is := out.(*Writer); is {
		return &Writer{file: w.file, out: hookedWriter{w.out, fn}, width: w.width, mark: w.mark}
	}
	return hookedWriter{out, fn}
}

type hookedWriter struct {
	out    io.Writer
	before func()
}

// Write implements io.Writer.
func (w hookedWriter) Write(p []byte) (int, error) {
	w.before()
	return w.out.Write(p)
}
