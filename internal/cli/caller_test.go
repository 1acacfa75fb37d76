package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// TestSilentEndpointIsPassedOver: a member that does not answer uses its share of the time once. The other members do
// the rest.
func TestSilentEndpointIsPassedOver(t *testing.T) {
	simulate(t, func(t *testing.T, serve func(http.Handler) *httptest.Server) {
		var asked atomic.Int32
		silent := serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			<-r.Context().Done()
		}))
		follower, leader := threeMembersAt(serve)
		leader.members.Members[1].ClientURLs = []string{silent.URL}
		follower.members.Members[1].ClientURLs = []string{silent.URL}
		status, _, errs := member(silent.URL+","+follower.URL, "replace", "n1", "n4", "--peer-urls", "http://h1:1", "--timeout", "8s")
		if status != 0 || errs != "" || len(follower.asked()) != 1 {
			t.Errorf("status %d, errs %q", status, errs)
		}
		if n := asked.Load(); n != 1 {
			t.Errorf("the silent one was asked %d times, want once", n)
		}
	})
}

// TestLostAnswerIsNoRefusal: a change whose answer was lost may have been made. It is not sent to another member, whose
// refusal would hide this.
func TestLostAnswerIsNoRefusal(t *testing.T) {
	follower, leader := threeMembers(t)
	lossy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			panic(http.ErrAbortHandler)
		}
		follower.ServeHTTP(w, r)
	}))
	defer lossy.Close()
	status, _, errs := member(lossy.URL+","+leader.URL, "remove", "cafe")
	if status != 6 || !strings.Contains(errs, "may or may not have happened") || !strings.Contains(errs, "okapi member list") {
		t.Errorf("status %d, errs %q", status, errs)
	}
	if again := leader.asked(); len(again) > 0 {
		t.Errorf("another member was asked too: %q", again)
	}
}

// TestEmptyNameIsNobody: an empty variable in a script selects no member, not even one that has no name yet.
func TestEmptyNameIsNobody(t *testing.T) {
	follower, _ := threeMembers(t)
	for _, args := range [][]string{{"remove", ""}, {"add", "", "--peer-urls", "http://h9:1"}, {"add", "a=b", "--peer-urls", "http://h9:1"}} {
		if status, _, errs := member(follower.URL, args...); status != 1 || len(follower.asked()) > 0 {
			t.Errorf("%q: status %d, errs %q", args, status, errs)
		}
	}
}

// TestCommandsToTypeAreQuoted: a printed command has the right words after a shell has parsed it.
func TestCommandsToTypeAreQuoted(t *testing.T) {
	follower, _ := threeMembers(t)
	_, out, _ := member(follower.URL, "add", "it's n 3", "--peer-urls", "http://h3:1,http://h3:2")
	for _, want := range []string{`--name 'it'\''s n 3' `, `--initial-cluster 'n1=http`, `promote 'it'\''s n 3' `} {
		if !strings.Contains(out, want) {
			t.Errorf("printed\n%s\nwant %s", out, want)
		}
	}
}

func TestTimeOfCommands(t *testing.T) {
	follower, _ := threeMembers(t)
	if status, _, errs := member(follower.URL, "list", "--timeout", "0"); status != 0 {
		t.Errorf("0 is no bound: status %d, errs %q", status, errs)
	}
	if _, _, errs := member(",", "list"); strings.Contains(errs, "%!") || !strings.Contains(errs, "--endpoints") {
		t.Errorf("without endpoints: %q", errs)
	}
}
