package telemetry

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
)

// LogOptions say what to log, in which format, and where.
type LogOptions struct {
	Level slog.Level
	// JSON writes a line of JSON for each record, with etcd's keys.
	JSON bool
	// Outputs are files, or names for which StandardOutput returns true.
	Outputs []string
	// Rotation says when a log file is replaced by a new one. With nil it never is.
	Rotation *Rotation
}

// StandardOutput reports whether an output is a stream of the process and not a file. out says that it is standard
// output, and not standard error. Systemd and containers store both.
func StandardOutput(name string) (standard, out bool) {
	return slices.Contains([]string{"stderr", "stdout", "default", "systemd/journal", "/dev/stderr", "/dev/stdout"}, name), name == "stdout" ||
		name == "/dev/stdout"
}

// outputs writes each line to several writers. If one fails, such as a file on a full disk, the others still get the
// line. Then standard error gets it too.
type outputs struct {
	to   []io.Writer
	errs io.Writer
}

// Write implements io.Writer.
func (o *outputs) Write(line []byte) (int, error) {
	lost := false
	for _, w := range o.to {
		_, err := w.Write(line)
		lost = lost || err != nil
	}
	if lost && !slices.Contains(o.to, o.errs) {
		return o.errs.Write(line)
	}
	return len(line), nil
}

// OpenLog returns the logger, and a function that closes its files. If a file cannot be opened, standard error replaces
// it, and the log has a warning.
func OpenLog(o LogOptions, out, errs io.Writer) (log *slog.Logger, closeFiles func()) {
	var to []io.Writer
	var files []io.Closer
	var failed []error
	add := func(w io.Writer) {
		if !slices.Contains(to, w) {
			to = append(to, w)
		}
	}
	for _, name := range o.Outputs {
		standard, isOut := StandardOutput(name)
		switch {
		case isOut:
			add(out)
			continue
		case standard:
			add(errs)
			continue
		}
		file, err := openOutput(name, o.Rotation)
		if err != nil {
			failed = append(failed, err)
			add(errs)
			continue
		}
		files = append(files, file)
		add(file)
	}
	log = newLogger(&outputs{to, errs}, o.Level, o.JSON)
	for _, err := range failed {
		log.Warn("a log file cannot be written: its lines go to standard error", "error", err)
	}
	return log, func() {
		for _, f := range files {
			_ = f.Close() // There is no log any more that could have the error.
		}
	}
}

// OpenOutput opens an output for lines that are not part of the log. It is a file, which is rotated if r is not nil, or
// one of the streams. If the file cannot be opened, it returns the error, and errs as the output.
func OpenOutput(name string, r *Rotation, out, errs io.Writer) (to io.Writer, closeFile func() error, err error) {
	none := func() error { return nil }
	if standard, isOut := StandardOutput(name); isOut {
		return out, none, nil
	} else if standard {
		return errs, none, nil
	}
	file, err := openOutput(name, r)
	if err != nil {
		return errs, none, err
	}
	return file, file.Close, nil
}

// openOutput opens a log file, and appends to it.
func openOutput(name string, r *Rotation) (io.WriteCloser, error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil || r == nil {
		return file, err
	}
	rotated, err := openRotated(file, *r)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return rotated, nil
}
