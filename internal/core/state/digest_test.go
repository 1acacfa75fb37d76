package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestDigestVersion: members compare digests with other programs that have the same DigestVersion. So an equal state
// always has the same digest, or there is a new version.
func TestDigestVersion(t *testing.T) {
	w := newWorld(t, zkSettings())
	etcd := command.Caller{Protocol: command.Etcd}
	w.must(OK, etcd, &command.LeaseGrant{ID: 7, TTL: 60})
	w.must(OK, etcd, &command.Put{Key: "k", Value: []byte("value"), Lease: 7})
	w.must(OK, etcd, &command.Put{Key: "l", Value: []byte("a value of more than sixteen bytes")})
	w.must(OK, etcd, &command.DeleteRange{Key: "l"})
	w.must(OK, w.caller(1), &command.Create{Path: "/n", Data: []byte("node"), TTL: command.NoTTL, ACL: []command.ACL{
		{Perms: command.PermAll, Scheme: "world", ID: "anyone"}, {Perms: command.PermRead, Scheme: "ip", ID: "10.0.0.1"},
	}})
	w.must(OK, etcd, &command.ChangeRole{Action: command.AddRole, Name: "r"})
	w.must(OK, etcd, &command.Alarm{Action: command.AlarmActivate, Member: 9, Alarm: command.AlarmNoSpace})
	const want uint64 = 0xf9b1cd9a93b9ed28
	if got := w.m.Digest(); got != want || DigestVersion != 1 {
		t.Errorf("version %d gives this state the digest %#x, want %#x: raise DigestVersion with each change of the formula, and write both down here",
			DigestVersion, got, want)
	}
}

// TestDigestOfWrongTables: members find a wrong state by its digest, also if no command has made the tables wrong.
func TestDigestOfWrongTables(t *testing.T) {
	right, wrong := newStore(t), newStore(t)
	wrong.m.settings.EnforceQuota = true
	for range tablesSumEntries {
		right.put("k=v")
		wrong.put("k=v")
	}
	if right.m.Digest() == wrong.m.Digest() {
		t.Error("other settings do not show in the digest")
	}
}

// A znode with much data is hashed at the end of a command, whatever the command did to it.
func TestDigestOfParents(t *testing.T) {
	s := newStore(t)
	s.want(OK, sized("/a", deferredSumMin))
	s.make("/a/b")
	s.audit()
	s.refused(KeyNotFound, &command.Txn{Success: ops{put("/zk/a/c", ""), &command.Put{Key: "/zk/a/d", IgnoreValue: true}}})
	s.ok(&command.Txn{Success: ops{put("/zk/a/c", ""), put("/zk/a", "x"), put("/zk/a/d", "")}})
	s.audit()
	s.want(OK, &command.SetData{Path: "/a", Data: make([]byte, deferredSumMin), Version: -1})
	s.want(OK, &command.Multi{Ops: ops{newNode("/a/e"), &command.Delete{Path: "/a/e", Version: -1}}})
	s.audit()
	s.ok(delTo("/zk/a", "/zk/b"))
	s.audit()
}

// TestFoldFillsWithZeros: the last bytes of a text are padded with zeros to two words, and then hashed. This must not
// change, because members of other releases do the same.
func TestFoldFillsWithZeros(t *testing.T) {
	const text = "\xffall lengths, up to more than two pairs of words\x80"
	for n := range len(text) + 1 {
		want := newSum(sumValue).pair(uint64(n), foldC)
		filled := text[:n] + string(make([]byte, 15))
		for i := 0; i < n; i += 16 {
			want = want.pair(word(filled, i), word(filled, i+8))
		}
		if got := fold(newSum(sumValue), text[:n]); got != want {
			t.Errorf("%d bytes have the hash %x, want %x", n, got, want)
		}
	}
}
