package tool

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestSentTimeKeepsFractions: a time that is cut to whole seconds would lie before changes that the user has seen.
func TestSentTimeKeepsFractions(t *testing.T) {
	const exact = "2026-12-24T22:14:53.976Z"
	if sent, err := sentTime(exact, time.Date(2026, 12, 25, 0, 0, 0, 0, time.UTC)); sent != exact || err != nil {
		t.Errorf("%s is sent as %s, %v", exact, sent, err)
	}
}

// TestFlagsForMoments: commands take the same flags for a moment, and say how they read a bare number.
func TestFlagsForMoments(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	putKeys(t, endpoint, "a=old", "a=new")
	last := lastChange(t, endpoint)
	numbers := strings.NewReplacer("CHANGE", fmt.Sprint(last.Number), "REV", fmt.Sprint(last.Revision-1))
	for line, want := range map[string]string{
		"get key:a --before CHANGE":       "old",
		"grep . key:a --before CHANGE":    "key:a:old",
		"find key: --since 7d":            "key:a",
		"diff key:a --names --rev REV":    "M\tkey:a",
		"diff key:a --names --from REV":   "--from REV is read as a revision",
		"diff key:a --since 1h --rev REV": "want one earlier moment",
	} {
		var out strings.Builder
		err := streams{out: &out, errs: &out}.okapi(t.Context(), endpoint, strings.Fields(numbers.Replace(line))...)
		if got := fmt.Sprint(out.String(), err); !strings.HasPrefix(got, numbers.Replace(want)) {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

// TestWatchFromAChange: the output begins with that change, and is valid JSON after an interruption.
func TestWatchFromAChange(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	putKeys(t, endpoint, "a=old", "a=new")
	last := lastChange(t, endpoint)
	ctx, interrupt := context.WithTimeout(t.Context(), waittest.Deadline)
	defer interrupt()
	var out bytes.Buffer
	_ = streams{out: terminal.BeforeWrite(&out, interrupt)}.okapi(ctx, endpoint, "watch", "key:a", "-ojson", fmt.Sprint("--before=", last.Number))
	var got []api.Change
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || len(got) != 1 || got[0].Number != last.Number {
		t.Errorf("%v: %s, want change %d", err, &out, last.Number)
	}
}

func lastChange(t *testing.T, endpoint string) (last api.Change) {
	t.Helper()
	if out, err := okapi(t, endpoint, "log", "key:a", "-n1", "-ojsonl"); json.Unmarshal([]byte(out), &last) != nil {
		t.Fatal(out, err)
	}
	return last
}
