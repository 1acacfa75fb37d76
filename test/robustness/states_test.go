package robustness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// compareTime is how often the members compare their states.
const compareTime = "250ms"

// compared is the last comparison of a member's state with the others.
type compared struct {
	Result, Digest string
	Index          uint64
}

// comparisonOf returns the last comparison of a member.
func comparisonOf(m *harness.Member) (compared, error) {
	transport := &http.Transport{DialContext: m.Dial}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Timeout: 2 * time.Second, Transport: transport}).Get("http://" + m.Client + "/okapi/v1/members")
	if err != nil {
		return compared{}, err
	}
	defer response.Body.Close()
	var status struct{ Compared compared }
	err = json.NewDecoder(response.Body).Decode(&status)
	return status.Compared, err
}

// agreeAgain waits until each member has found a majority with its state, after an entry that is newer than all entries
// that were compared before the call. Clients must be writing meanwhile.
func agreeAgain(t testing.TB, members []*harness.Member) {
	t.Helper()
	last := uint64(0)
	for _, m := range members {
		waittest.Eventually(t, m.Name+" says how its state compares", func() string {
			c, err := comparisonOf(m)
			if err != nil {
				return err.Error()
			}
			last = max(last, c.Index)
			return ""
		})
	}
	for _, m := range members {
		waittest.Eventually(t, "comparison of the state of "+m.Name, func() string {
			c, err := comparisonOf(m)
			if err != nil || c.Index <= last || c.Result != "alike" {
				return fmt.Sprintf("%+v, want one after entry %d (%v)", c, last, err)
			}
			return ""
		})
	}
}

// sameStates waits until all members have compared their states after the same entry, and compares the results. They do
// so when no client writes.
func sameStates(t testing.TB, members []*harness.Member) {
	t.Helper()
	waittest.Eventually(t, "comparison of all states after the same entry", func() string {
		first, err := comparisonOf(members[0])
		for _, m := range members {
			c, cerr := comparisonOf(m)
			switch {
			case err != nil || cerr != nil:
				return fmt.Sprint(err, cerr)
			case c.Index != first.Index || c.Index == 0:
				return fmt.Sprintf("%s has compared at entry %d, %s at %d", members[0].Name, first.Index, m.Name, c.Index)
			case c != first || c.Result != "alike":
				t.Fatalf("the states of members differ: %s has %+v, %s %+v", members[0].Name, first, m.Name, c)
			}
		}
		return ""
	})
}
