package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// ensembleOf starts servers of a zoo.cfg that list each other, and waits until they know each other's addresses. lines
// has the line of each server.
func ensembleOf(t *testing.T, r *restoredMembers) (all [3]zooServer, lines [3]string) {
	t.Helper()
	var want []string
	for i := range all {
		all[i] = zooServer{seeker: seek(t, "", "127.0.0.1"), dir: t.TempDir(), zooKeeper: freeAddress(t)}
		r.members[i] = all[i].seeker
		lines[i] = fmt.Sprintf("server.%d=%s:1\n", i+1, all[i].peer)
		want = append(want, fmt.Sprintf("server.%d http://%s", i+1, all[i].peer))
	}
	for i := range all {
		all[i].startZoo(t, i+1, strings.Join(lines[:], ""))
	}
	for i := range all {
		r.serve(i + 1)
	}
	waittest.Eventually(t, "the servers know each other", func() string {
		return cmp.Diff(want, membersAt(t, all[0].client))
	})
	return all, lines
}

// TestFilesThatNameNoOtherServer: all servers of an ensemble stop. Two of them start with files that do not name the
// others. They serve, and no server has left the ensemble. A server that is removed then waits to be added again.
func TestFilesThatNameNoOtherServer(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := &restoredMembers{t: t}
		all, lines := ensembleOf(t, r)
		r.put(1, "a")
		members := membersAt(t, all[0].client)
		for i := range all {
			if err := all[i].stop(); err != nil {
				t.Fatal(err)
			}
		}
		all[0].startZoo(t, 1, lines[0])
		all[1].startZoo(t, 2, "") // Its address is in its data alone.
		r.serve(1)
		r.serve(2)
		if !r.has(2, "a") {
			t.Error("the data are lost")
		}
		if got := membersAt(t, all[1].client); !slices.Equal(got, members) {
			t.Errorf("the members are %q, want %q", got, members)
		}
		for i, others := range []string{"server.2,server.3", "server.1,server.3"} {
			if log := all[i].log.String(); strings.Count(log, "the file of this server names no other server") != 1 || !strings.Contains(log, "others="+others) {
				t.Errorf("server %d does not say once that it has others: %s", i+1, log)
			}
		}
		all[2].startZoo(t, 3, strings.Join(lines[:], ""))
		r.serve(3)
		removeByName(t, all[1].client, "server.1")
		if err := await(t, all[0].ended); err == nil || !strings.Contains(err.Error(), "this server was removed from the ensemble") {
			t.Errorf("the removed server ends with %v", err)
		}
		all[0].startZoo(t, 1, lines[0])
		all[0].log.Wait(t, "the cluster does not have this server yet")
	})
}
