package remote

import (
	"errors"
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestAppliedAt(t *testing.T) {
	plan, _ := PlanTxn(&command.Edit{Items: []command.EditItem{
		{Name: "new", If: command.IfAbsent}, {Name: "old", If: command.IfUnchanged, Changed: 3}, {Name: "any"},
	}})
	for want, revisions := range map[string]map[string]int64{
		"9 false": {"new": 9, "old": 9},
		"0 false": {"old": 3, "any": 2},
		"0 true":  {"new": 9, "old": 3},
	} {
		at, err := plan.AppliedAt(func(key string) ([]byte, int64, error) { return nil, revisions[key], nil })
		if got := fmt.Sprint(at, errors.Is(err, command.Unknown)); got != want {
			t.Errorf("with %v, revision and unknown are %s, want %s", revisions, got, want)
		}
	}
}
