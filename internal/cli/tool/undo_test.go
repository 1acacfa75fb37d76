package tool

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// undo returns the words of the command that was printed after a removal.
func undo(t *testing.T, out string) string {
	t.Helper()
	_, command, found := strings.Cut(out, "to undo this: okapi ")
	if !found {
		t.Fatalf("%q does not say how to undo it", out)
	}
	command, _, _ = strings.Cut(command, "\n")
	return command
}

// TestUndo: the printed command restores what was removed, and nothing is removed without confirmation.
func TestUndo(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	tell(t, endpoint, []story{
		{"put /app/config one", "created /app/config\n"}, {"put /app/config two", "changed /app/config\n"}, {"put /app/config/deep x", "created /app/config/deep\n"},
		{"put key:reg/a 1", "created key:reg/a\n"}, {"put key:region 2", "created key:region\n"},
		{"rm -r /app", "error: this will remove /app and 2 znodes below it, in the cluster at "},
		{"rm -r /app --dry-run", "would remove /app and 2 znodes below it\n"},
		{"rm -r / --yes", "error: this will remove everything: 3 znodes, in the cluster at "},
		{"rm -r key: --yes", "error: this will remove everything: 2 keys, in the cluster at "},
		{"rm -r /none --yes", "error: /none does not exist"},
		{"get /app/config", "two"},
	})
	for _, c := range []struct{ line, look, want string }{
		{"rm -r /app --yes", "get /app/config/deep", "x"},
		{"rm /app/config/deep", "get /app/config/deep", "x"},
		{"rm -r / --yes=/", "get /app/config", "two"},
		{"rm -r key:reg --yes", "get key:reg/a", "1"},
	} {
		out, err := okapi(t, endpoint, strings.Fields(c.line)...)
		if err != nil {
			t.Errorf("okapi %s: %v", c.line, err)
			continue
		}
		tell(t, endpoint, []story{{c.look, "error: "}})
		if out, err := okapi(t, endpoint, append(strings.Fields(undo(t, out)), "--yes")...); err != nil || !strings.HasPrefix(out, "restored ") {
			t.Errorf("undo of okapi %s: %q, %v", c.line, out, err)
		}
		tell(t, endpoint, []story{{c.look, c.want}, {"get key:region", "2"}})
	}
}

// TestMoveAndCopy: mv and cp choose the same destination as mv and cp for files, also between znodes and keys.
func TestMoveAndCopy(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	tell(t, endpoint, []story{
		{"put /a/x 1", "created /a/x\n"}, {"put /b 2", "created /b\n"},
		{"cp /a /c", "error: /a has something below it: add -r"},
		{"cp -r /a /c", "copied /a and 1 znode below it to /c\n"},
		{"cp /b /c", "copied /b to /c/b\n"},
		{"cp /b /c/x", "error: this will copy /b to /c/x, over what is there, in the cluster at "},
		{"cp /b /c/x --yes", "copied /b to /c/x\n"}, {"get /c/x", "2"}, {"get /a/x", "1"},
		{"cp /b key:k/", "copied /b to key:k/b\n"}, {"get key:k/b", "2"},
		{"mv /a /d", "error: this will move /a and 1 znode below it to /d, in the cluster at "},
		{"mv /a /d --dry-run", "would move /a and 1 znode below it to /d\n"},
		{"mv /a /d --yes", "moved /a and 1 znode below it to /d\n"}, {"get /a/x", "error: "}, {"get /d/x", "1"},
		{"mv /d/x /b --yes", "moved /d/x to /b\n"}, {"get /b", "1"}, {"get /d/x", "error: "},
		{"mv /b /c --yes", "moved /b to /c/b\n"},
		{"mv /c /c/y --yes", "error: /c cannot be moved to a place below itself"},
	})
}

// TestCopyOfSkippedItem: cp does not claim to have copied an ephemeral znode or a key with a lease.
func TestCopyOfSkippedItem(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	conn, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	lease, err := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 3600})
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"/zk/app/live", "live"} {
		if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte(key), Lease: lease.ID}); err != nil {
			t.Fatal(err)
		}
	}
	tell(t, endpoint, []story{
		{"cp /app/live /b --dry-run", "would copy nothing\n"},
		{"cp /app/live /b", "nothing was copied\n"}, {"get /b", "error: /b does not exist"},
		{"cp key:live key:b", "nothing was copied\n"}, {"get key:b", "error: key:b does not exist"},
		{"put /app x", "changed /app\n"}, {"cp -r /app /c", "copied /app to /c\n"},
	})
}

// TestIncomplete: items that a caller may not read cannot be copied or restored. A script must get an error, because it
// may remove the original next.
func TestIncomplete(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	tell(t, endpoint, []story{
		// The cluster is younger than that.
		{"put /s/open 1", "created /s/open\n"}, {"get /s/open --at 10m", "error: /s/open does not exist"},
		{"put /s/closed 2 --acl digest:ann:7RJfAeIvrl4zdj6sS2fXrQHDvHM=:cdrwa", "created /s/closed\n"},
		{"cp -r /s /t", "error: 1 item could not be copied"}, {"get /t/open", "1"},
		{"cp -r /s key:t", "error: 1 item could not be brought over"}, {"get key:t/open", "1"},
		{"mv /s /u --yes", "error: 2 items could not be moved"}, {"get /u/open", "1"},
		{"rm -r /s --dry-run", "would remove /s and 1 znode below it, 1 of which you may not read and could not restore\n"},
		{"grep 1 /t", "/t/open:1\n"}, {"grep 3 /t", "error: "},
	})
}
