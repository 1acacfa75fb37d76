package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func TestForwardProblemBesideOtherSource(t *testing.T) {
	problems := []api.Following{{Problem: "down"}, {Etcd: &api.FollowingEtcd{Problem: "down"}}}
	forwardProblems := []api.Following{{ForwardProblem: "refused"}, {Etcd: &api.FollowingEtcd{ForwardProblem: "refused"}}}
	for i := range problems {
		for j := range forwardProblems {
			r := wellReport()
			r.Members[0].Status.Following, r.Members[1].Status.Following = &problems[i], &forwardProblems[j]
			found := checkFollowing(r)
			if strings.Contains(fmt.Sprint(found), "cannot forward") != (i != j) {
				t.Errorf("the leader misses source %d, and a member source %d: %v", i, j, found)
			}
		}
	}
}
