package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/google/go-cmp/cmp/cmpopts"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// rowsOf reads all rows of a view: revision, place, and what stands there.
func rowsOf(t failer, v View) (lines []string) {
	t.Helper()
	rows := NewRows(v)
	for {
		key, value, ok := rows.Next()
		if !ok {
			return lines
		}
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			t.Fatalf("row %q: %v", key, err)
		}
		line := fmt.Sprintf("%d/%d ", binary.BigEndian.Uint64(key), binary.BigEndian.Uint64(key[9:]))
		if len(key) == 18 {
			line += "deleted " + string(kv.Key)
		} else {
			line += brief([]KeyValue{keyValueOf(&kv)})[0]
		}
		lines = append(lines, line)
	}
}

func keyValueOf(kv *mvccpb.KeyValue) KeyValue {
	return KeyValue{
		Key: string(kv.Key), Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease,
	}
}

// What etcd 3.7.3 has in its database after these commands, and after each compaction of it. Only the positions of
// versions whose neighbours were compacted differ.
func TestRowsAreEtcds(t *testing.T) {
	s := newStore(t)
	s.ok(&command.LeaseGrant{ID: 7, TTL: 10})
	s.put("a=1", "b=2", "a=3")
	s.delete("b")
	s.ok(&command.Txn{Success: []command.Command{
		&command.DeleteRange{Key: "a"}, &command.Put{Key: "c", Value: []byte("4")}, &command.Put{Key: "d", Lease: 7},
	}})
	s.put("c=5")
	same(t, "all", rowsOf(t, s.m.View()), []string{
		"2/0 a=1 c2 m2 v1", "3/0 b=2 c3 m3 v1", "4/0 a=3 c2 m4 v2", "5/0 deleted b", "6/0 deleted a", "6/1 c=4 c6 m6 v1", "6/2 d= c6 m6 v1 l7", "7/0 c=5 c6 m7 v2",
	})
	same(t, "size", NewRows(s.m.View()).Bytes(), int64(8*rowBytes+len("a1"+"b2"+"a3"+"b"+"a"+"c4"+"d"+"c5")))
	for _, step := range []struct {
		floor int64
		want  []string
	}{
		{4, []string{"3/0 b=2 c3 m3 v1", "4/0 a=3 c2 m4 v2", "5/0 deleted b", "6/0 deleted a", "6/1 c=4 c6 m6 v1", "6/2 d= c6 m6 v1 l7", "7/0 c=5 c6 m7 v2"}},
		{5, []string{"4/0 a=3 c2 m4 v2", "5/0 deleted b", "6/0 deleted a", "6/1 c=4 c6 m6 v1", "6/2 d= c6 m6 v1 l7", "7/0 c=5 c6 m7 v2"}},
		{6, []string{"6/0 deleted a", "6/1 c=4 c6 m6 v1", "6/2 d= c6 m6 v1 l7", "7/0 c=5 c6 m7 v2"}},
		{7, []string{"6/0 d= c6 m6 v1 l7", "7/0 c=5 c6 m7 v2"}},
	} {
		s.ok(&command.Compact{Revision: step.floor})
		same(t, fmt.Sprintf("compacted at %d", step.floor), rowsOf(t, s.m.View()), step.want)
		same(t, fmt.Sprintf("compacted at %d and loaded", step.floor), rowsOf(t, reload(t, s.m).View()), step.want)
	}
	s.put("/zk/x=1") // a revision without plain keys
	same(t, "a znode", rowsOf(t, s.m.View()), []string{"6/0 d= c6 m6 v1 l7", "7/0 c=5 c6 m7 v2", "8/0 deleted "})
	same(t, "nothing", rowsOf(t, New(1).View()), nil)
}

// Whatever was applied and compacted: reading the rows in order gives the keys at each revision that can be read.
func TestRowsGiveTheHistory(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		d := begin(t, command.Settings{TreePrefix: "/zk", TreeHistory: 20_000})
		d.run(60)
		checkRows(t, d.m.View())
	})
}

// checkRows plays the rows of a view.
func checkRows(t failer, v View) {
	t.Helper()
	rows, before := NewRows(v), []byte(nil)
	sum := crc32.Update(0, castagnoli, []byte("key"))
	now := map[string]KeyValue{}
	at := int64(0) // the revision of what is in now
	upTo := func(rev int64) {
		for ; at < rev; at++ {
			if at < max(v.CompactRevision(), 1) {
				continue
			}
			want, code := rangeAt(v, &command.Caller{}, &command.Range{Key: "\x00", End: "\x00", Revision: at})
			if code != OK {
				t.Fatalf("range at %d: %v", at, code)
			}
			got := map[string]KeyValue{}
			for _, kv := range want.KVs {
				got[kv.Key] = kv
			}
			if d := difference(got, now, cmpopts.EquateEmpty()); d != "" {
				t.Fatalf("revision %d (-range +rows):\n%s", at, d)
			}
		}
	}
	for {
		key, value, ok := rows.Next()
		if !ok {
			break
		}
		if bytes.Compare(before, key) >= 0 {
			t.Fatalf("row %x behind %x", key, before)
		}
		before = key
		sum = crc32.Update(crc32.Update(sum, castagnoli, key), castagnoli, value)
		upTo(int64(binary.BigEndian.Uint64(key)))
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			t.Fatalf("row %q: %v", key, err)
		}
		if len(key) == 18 {
			delete(now, string(kv.Key))
		} else {
			now[string(kv.Key)] = keyValueOf(&kv)
		}
	}
	upTo(v.Revision() + 1)
	if at > v.Revision()+1 {
		t.Fatalf("rows up to revision %d, beyond %d", at, v.Revision())
	}
	if h, _ := v.HashKV(0); v.CompactRevision() < 0 && rows.revision == rows.last && len(before) == 17 && h.Hash != sum {
		t.Fatalf("the rows have the hash %d, HashKV says %d", sum, h.Hash)
	}
}

// Rows are those of the view that they were collected from, whatever is written, compacted and freed between the steps
// and afterwards.
func TestRowsWhileApplying(t *testing.T) {
	s := newStore(t)
	for i := range 2 * stepKeys {
		s.put(fmt.Sprintf("k%04d=%d", i, i))
	}
	s.ok(&command.Compact{Revision: stepKeys})
	for i := range 2 * stepKeys {
		s.put(fmt.Sprintf("k%04d=%d", 2*i, i))
	}
	v := s.m.View()
	want := rowsOf(t, v)
	yields := 0
	change := func() {
		yields++
		s.put("k0001=later", fmt.Sprintf("new%d=1", yields))
		s.delete(fmt.Sprintf("k%04d", yields))
		s.ok(&command.Compact{Revision: s.m.View().Revision()})
	}
	v.Yield = change
	rows := NewRows(v)
	change()
	s.m.Reclaim(1<<20, s.m.View().Seq())
	n := 0
	for ; ; n++ {
		key, value, ok := rows.Next()
		if !ok {
			break
		}
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			t.Fatal(err)
		}
		line := fmt.Sprintf("%d/%d %s", binary.BigEndian.Uint64(key), binary.BigEndian.Uint64(key[9:]), brief([]KeyValue{keyValueOf(&kv)})[0])
		if line != want[n] {
			t.Fatalf("row %d is %s, want %s", n, line, want[n])
		}
	}
	if n != len(want) || yields < 4 {
		t.Errorf("%d rows and %d yields, want %d rows", n, yields, len(want))
	}
}
