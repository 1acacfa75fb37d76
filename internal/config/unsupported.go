package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// verdict is how okapi treats a setting of another server that it does not have.
type verdict uint8

const (
	// ignored: okapi says nothing, because the setting makes no difference here.
	ignored verdict = iota
	// noted: the setting makes no difference here, but the other server logs a line about it, and so does okapi.
	noted
	// warned: okapi starts, and warns about what is missing.
	warned
	// refused: okapi does not start, because data or their protection are at risk.
	refused
	// refusedAtFirst is refused at the first start only.
	refusedAtFirst
)

// unsupported is a setting of another server that okapi does not have.
type unsupported struct {
	name string
	// toggle says that the flag may have no value.
	toggle bool
	verdict
	// harmless are values that the verdict does not concern. With them, okapi does the same as the other server, or
	// nobody needs the difference. If there are none, turning a toggle off is harmless.
	harmless []string
	// reason says why nobody needs the setting, or what to do instead.
	reason string
}

// translation is the result of translating the configuration of another server.
type translation struct {
	flags map[string]string // okapi's own
	// flagNames are the operator's names for okapi's flags, where these differ.
	flagNames map[string]string
	notes     []Note
	problems  Problems
	// likelyMistakes are notes that may explain a problem, such as an unknown name.
	likelyMistakes Problems
	founding       Problems
	// byName is Config.ByName.
	byName bool
	// unused is Config.unused, and saslUsers is Config.saslUsers.
	unused, saslUsers map[string]string
}

// handleUnsupported handles a setting that okapi does not have, by its verdict. name is the operator's name for it.
func (t *translation) handleUnsupported(f unsupported, name, value string) {
	off := false
	if f.toggle && f.harmless == nil {
		on, err := strconv.ParseBool(value)
		off = err == nil && !on
	}
	if f.verdict == ignored || off || slices.Contains(f.harmless, value) {
		return
	}
	text := fmt.Sprintf("%s: %q: %s", name, value, f.reason)
	switch f.verdict {
	case refused:
		t.problems = append(t.problems, text)
	case refusedAtFirst:
		t.founding = append(t.founding, text)
	default:
		t.notes = append(t.notes, Note{Setting: name, Reason: f.reason, Warning: f.verdict == warned})
	}
}

// load loads the translated settings. The others come from okapi's own variables in the environment. The error has all
// problems.
func (t *translation) load(environment, defaults map[string]string, readFile func(string) ([]byte, error)) (Config, error) {
	cfg, err := Load(Inputs{
		Flags:       t.flags,
		Defaults:    defaults,
		ReadFile:    readFile,
		Environment: environment,
		FlagNames:   t.flagNames,
		ByName:      t.byName,
		SASLUsers:   t.saslUsers,
	})
	var more Problems
	if errors.As(err, &more) {
		t.problems = append(t.problems, more...)
	}
	if len(t.problems) > 0 {
		return Config{}, append(t.problems, t.likelyMistakes...)
	}
	cfg.unused = t.unused
	cfg.notes = append(t.notes, cfg.notes...)
	cfg.founding = append(t.founding, cfg.founding...)
	return cfg, nil
}
