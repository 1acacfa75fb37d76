package audit

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestRefusalsAreBounded: a client that is always refused gets a few lines a minute, and one line that counts the rest.
// Its successful changes still have a line each, and so have the refusals of other clients.
func TestRefusalsAreBounded(t *testing.T) {
	var out strings.Builder
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	l := New(&out, false, func() time.Time { return now }, slog.New(slog.DiscardHandler))
	ann, bob := command.Caller{Protocol: command.Etcd, User: "ann"}, command.Caller{Protocol: command.Etcd, User: "bob"}
	put := func(c command.Caller, r state.Result, err error) {
		l.WrapDone(c, &command.Put{Key: "a"}, func(state.Result, error) {})(r, err)
	}
	const times = 10_000
	for range 2 { // minutes
		for range times {
			put(ann, state.Result{Code: state.PermissionDenied}, nil)
		}
		for range 3 {
			put(ann, state.Result{}, nil)
			put(ann, state.Result{}, command.TimedOut)
			put(bob, state.Result{}, command.TooLarge)
		}
		now = now.Add(refusalInterval)
	}
	for i := range 2 * refusalKinds {
		l.Note(command.Caller{Protocol: command.Etcd, User: strconv.Itoa(i)}, errors.New("no"), "operation", "addMember")
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := l.Run(ended); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{
		"user=ann\toperation=put\tkey=a\tresult=failure\treason=permission denied\n":                                      2 * refusalLines,
		"user=ann\toperation=put\tresult=failure\treason=permission denied\trepeated=" + strconv.Itoa(times-refusalLines): 2,
		"user=ann\toperation=put\tkey=a\tresult=success\n":                                                                6,
		"user=ann\toperation=put\tkey=a\tresult=failure\treason=" + command.TimedOut.Error():                              6,
		"user=bob\toperation=put\tkey=a\tresult=failure":                                                                  6,
		"operation=addMember\tresult=failure\treason=no\n":                                                                refusalKinds,
		"user=(others)\toperation=(several)\tresult=failure\trepeated=" + strconv.Itoa(refusalKinds):                      1,
	} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q has %d lines, want %d", text, got, want)
		}
	}
}
