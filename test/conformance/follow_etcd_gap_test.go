package conformance

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// The etcd compacts changes that okapi has missed. For a time among them, diff and restore use the data from before.
func TestFollowEtcdTimeInGap(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put app/a before", "put app/b deleted")
	o := startTrial(t, 1, "--follow-etcd", etcd.Client)
	o.Terminate()
	runEtcdctl(t, etcd, "put app/a missed", "del app/b")
	inGap := isolatedSecond(t)
	runEtcdctl(t, etcd, "put app/a after", "put app/c added", "compact --physical 7")
	o.Start()
	o.await("equal at revision 7,", "follow status")
	for _, line := range []string{"-before\n", "+after\n", "-deleted\n", "+added\n"} {
		o.want(line, "diff -r key:app/ --from "+inGap)
	}
	if answer := o.run("restore -r key:app/ --yes --at " + inGap); answer.Failed() {
		t.Fatal(answer)
	}
	console{t, etcd, new(int)}.wantEtcd("app/a\nbefore\napp/b\ndeleted", "get", "app/", "--prefix")
}

// isolatedSecond returns a second that begins after the call, and ends before it returns. The history has whole
// seconds.
func isolatedSecond(t *testing.T) string {
	t.Helper()
	second := time.Now().Unix() + 1
	waittest.Until(t, "the next second is over", func() bool { return time.Now().Unix() > second })
	return time.Unix(second, 0).UTC().Format(time.RFC3339)
}
