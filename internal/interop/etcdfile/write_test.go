package etcdfile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.etcd.io/bbolt"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// machine returns a machine after these commands of an etcd client.
func machine(t testing.TB, commands ...command.Command) *state.Machine {
	t.Helper()
	m := state.NewCluster(1, []state.Member{
		{ID: 0xabc, Name: "n1", PeerURLs: []string{"http://p1:2380"}, ClientURLs: []string{"http://c1:2379"}},
		{ID: 0xdef, PeerURLs: []string{"http://p2:2380"}, Role: command.Observer},
	})
	var out state.Output
	commands = append([]command.Command{&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk"}}}, commands...)
	for i, c := range commands {
		m.Apply(&state.Entry{Index: uint64(i + 1), Term: 2, Batch: command.Batch{
			Proposals: []command.Proposal{{Caller: command.Caller{Protocol: command.Etcd}, Command: c}},
		}}, &out, nil)
		if code := out.Results[0].Code; code != state.OK {
			t.Fatalf("%T: %v", c, code)
		}
	}
	return m
}

// contents writes the database of a machine and reads it with bbolt, bucket by bucket.
func contents(t *testing.T, m *state.Machine) map[string][]string {
	t.Helper()
	folder := t.TempDir()
	f, err := Collect(m.View()).Write(t.Context(), Place{Folder: folder})
	if err != nil {
		t.Fatal(err)
	}
	if names, err := os.ReadDir(folder); err != nil || len(names) > 0 {
		t.Errorf("the file has a name: %v, %v", names, err)
	}
	var file bytes.Buffer
	if n, err := f.WriteTo(&file); err != nil || n != f.Size() || n != int64(file.Len()) || n%512 != 0 {
		t.Errorf("%d bytes written, %d there, size %d, %v", n, file.Len(), f.Size(), err)
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	name := filepath.Join(folder, "db")
	if err := os.WriteFile(name, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return readAll(t, name)
}

func readAll(t *testing.T, name string) map[string][]string {
	t.Helper()
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	all := map[string][]string{}
	err = db.View(func(tx *bbolt.Tx) error {
		for err := range tx.Check() {
			t.Error(err)
		}
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			all[string(name)] = nil
			return b.ForEach(func(k, v []byte) error {
				all[string(name)] = append(all[string(name)], fmt.Sprintf("%q=%q", k, v))
				return nil
			})
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestWrite(t *testing.T) {
	got := contents(t, machine(t,
		&command.LeaseGrant{ID: 7, TTL: 300}, &command.LeaseGrant{ID: -2, TTL: 1},
		&command.OpenSession{ID: 8, Timeout: 1000},
		&command.Put{Key: "a", Value: []byte("1"), Lease: 7}, &command.Put{Key: "/zk/b"}, &command.Compact{Revision: 3},
		&command.Alarm{Action: command.AlarmActivate, Member: 0xabc, Alarm: command.AlarmNoSpace},
	))
	want := map[string][]string{
		"key": {
			`"\x00\x00\x00\x00\x00\x00\x00\x02_\x00\x00\x00\x00\x00\x00\x00\x00"="\n\x01a\x10\x02\x18\x02 \x01*\x0110\a"`,
			`"\x00\x00\x00\x00\x00\x00\x00\x03_\x00\x00\x00\x00\x00\x00\x00\x00t"=""`,
		},
		"meta": {
			`"consistent_index"="\x00\x00\x00\x00\x00\x00\x00\b"`,
			`"finishedCompactRev"="\x00\x00\x00\x00\x00\x00\x00\x03_\x00\x00\x00\x00\x00\x00\x00\x00"`,
			`"okapiZxid"="\x00\x00\x00\x01\x00\x00\x00\x03"`,
			`"scheduledCompactRev"="\x00\x00\x00\x00\x00\x00\x00\x03_\x00\x00\x00\x00\x00\x00\x00\x00"`,
			`"storageVersion"="3.6.0"`,
			`"term"="\x00\x00\x00\x00\x00\x00\x00\x02"`,
		},
		"lease": {
			`"\x00\x00\x00\x00\x00\x00\x00\a"="\b\a\x10\xac\x02"`,
			`"\xff\xff\xff\xff\xff\xff\xff\xfe"="\b\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01\x10\x01"`,
		},
		"alarm": {`"\b\xbc\x15\x10\x01"=""`},
		"members": {
			`"abc"="{\"id\":2748,\"peerURLs\":[\"http://p1:2380\"],\"name\":\"n1\",\"clientURLs\":[\"http://c1:2379\"]}"`,
			`"def"="{\"id\":3567,\"peerURLs\":[\"http://p2:2380\"],\"isLearner\":true}"`,
		},
		"members_removed": nil, "cluster": nil, "auth": nil, "authUsers": nil, "authRoles": nil,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestWriteMuch checks that a database that is written in several batches has all of its keys.
func TestWriteMuch(t *testing.T) {
	effort.Slow(t)
	var puts []command.Command
	for i := range 3000 {
		puts = append(puts, &command.Put{Key: fmt.Sprintf("%04d", i), Value: make([]byte, 4000)})
	}
	if got := contents(t, machine(t, puts...)); len(got["key"]) != len(puts) {
		t.Errorf("%d keys, want %d", len(got["key"]), len(puts))
	}
}

// TestWriteLongNames checks that a role with a name that is too long for etcd does not keep the others from being
// saved.
func TestWriteLongNames(t *testing.T) {
	got := contents(t, machine(t,
		&command.ChangeRole{Action: command.AddRole, Name: strings.Repeat("x", bbolt.MaxKeySize+1)}, &command.ChangeRole{Action: command.AddRole, Name: "y"},
	))
	if len(got[bucketRoles]) != 1 || !strings.HasPrefix(got[bucketRoles][0], `"y"=`) {
		t.Errorf("roles are %q, want y alone", got[bucketRoles])
	}
}

// TestWriteRefused checks that no file is left if there is too little space or the context has ended.
func TestWriteRefused(t *testing.T) {
	m, folder := machine(t, &command.Put{Key: "a"}), t.TempDir()
	_, err := Collect(m.View()).Write(t.Context(), Place{Folder: folder, Reserve: math.MaxInt64 / 2})
	if !vfs.IsNoSpace(err) || !strings.Contains(err.Error(), folder) {
		t.Errorf("without room: %v", err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Collect(m.View()).Write(gone, Place{Folder: folder}); !errors.Is(err, context.Canceled) {
		t.Errorf("not wanted: %v", err)
	}
	if names, err := os.ReadDir(folder); err != nil || len(names) > 0 {
		t.Errorf("left behind: %v, %v", names, err)
	}
	if _, err := Collect(m.View()).Write(t.Context(), Place{Folder: folder + "/none"}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no folder: %v", err)
	}
}

// save writes the database of a machine to a file with a hash at its end, like etcdctl.
func save(t *testing.T, m *state.Machine) string {
	t.Helper()
	return saveContent(t, Collect(m.View()))
}

func saveContent(t *testing.T, c *Content) string {
	t.Helper()
	f, err := c.Write(t.Context(), Place{Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var file bytes.Buffer
	if _, err := f.WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(file.Bytes())
	name := filepath.Join(t.TempDir(), "file.db")
	if err := os.WriteFile(name, append(file.Bytes(), sum[:]...), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestRead checks that reading a file returns what was written to it.
func TestRead(t *testing.T) {
	m := machine(t,
		&command.LeaseGrant{ID: 7, TTL: 300}, &command.LeaseGrant{ID: -2, TTL: 1}, &command.OpenSession{ID: 8, Timeout: 1000},
		&command.Put{Key: "a", Value: []byte("1"), Lease: 7}, &command.Put{Key: "b"}, &command.DeleteRange{Key: "b"},
		&command.Compact{Revision: 4}, &command.Put{Key: "a", IgnoreValue: true}, &command.Put{Key: "/zk/b"},
	)
	restored, err := Read(save(t, m), 1, false)
	if err != nil {
		t.Fatal(err)
	}
	got, want := contents(t, restored), contents(t, m)
	for _, bucket := range []string{bucketKey, bucketLease} {
		if diff := cmp.Diff(want[bucket], got[bucket]); diff != "" {
			t.Errorf("%s (-written +read):\n%s", bucket, diff)
		}
	}
	v := restored.View()
	if v.Revision() != 6 || v.CompactRevision() != 4 || v.Zxid() != m.View().Zxid() {
		t.Errorf("revision %d, compacted at %d, zxid %x", v.Revision(), v.CompactRevision(), v.Zxid())
	}
	if keys := v.LeaseKeys(7); len(keys) != 0 {
		t.Errorf("lease 7 has %q, but the newest put took the key off", keys)
	}
}

// TestUsersComeBack checks that users, passwords and roles are the same after a restore.
func TestUsersComeBack(t *testing.T) {
	use := &command.ChangeRole{Action: command.GrantPermission, Name: "app", Key: "/app/", End: "/app0", Use: command.UseReadWrite}
	m := machine(t,
		&command.ChangeUser{Action: command.AddUser, Name: "root", PasswordHash: "hash"},
		&command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
		&command.ChangeRole{Action: command.AddRole, Name: "app"}, use,
		&command.ChangeUser{Action: command.AddUser, Name: "ann", NoPassword: true},
		&command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: "app"},
		&command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{1}},
	)
	file := save(t, m)
	restored, err := Read(file, 1, false)
	if err != nil {
		t.Fatal(err)
	}
	got, want := restored.View().Auth(), m.View().Auth()
	unlike := cmpopts.IgnoreFields(state.User{}, "Since")
	if diff := cmp.Diff(want.Users, got.Users, unlike); diff != "" || !got.Enabled || got.Revision != want.Revision {
		t.Errorf("enabled %t, revision %d; users (-saved +restored):\n%s", got.Enabled, got.Revision, diff)
	}
	if diff := cmp.Diff(want.Roles, got.Roles, cmpopts.IgnoreUnexported(state.Role{})); diff != "" {
		t.Errorf("roles (-saved +restored):\n%s", diff)
	}
	ask := func(user, key string) state.Code {
		return restored.View().MayWatch(&command.Caller{Protocol: command.Etcd, User: user, AuthRevision: math.MaxUint64}, key, "")
	}
	if in, out, nobody := ask("ann", "/app/a"), ask("ann", "/b"), ask("", "/app/a"); in != state.OK || out != state.PermissionDenied || nobody == state.OK {
		t.Errorf("ann reads her keys: %v; others: %v; nobody in particular reads them: %v", in, out, nobody)
	}
}

// TestTokenKey checks that all members that begin with the same data have the same token key, and that the key depends
// on the data. A file of etcd has no key.
func TestTokenKey(t *testing.T) {
	m := machine(t,
		&command.ChangeUser{Action: command.AddUser, Name: "root", NoPassword: true},
		&command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
		&command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{1}},
	)
	keys := map[[command.TokenKeySize]byte]string{{}: "none", m.View().Auth().TokenKey: "that of the old cluster"}
	for _, c := range []struct {
		what string
		drop string
		more string
	}{
		{"a file of okapi", "", ""},
		{"a file of etcd", metaTokenKey, ""},
		{"a file of etcd", metaTokenKey, bucketMeta}, // of another member of the same cluster
		{"one of another etcd", metaTokenKey, bucketLease},
	} {
		content := Collect(m.View())
		content.small = slices.DeleteFunc(content.small, func(e entry) bool { return string(e.key) == c.drop })
		if c.more != "" {
			content.add(c.more, number(7), message(7, 60))
		}
		file := saveContent(t, content)
		for seed := range uint64(2) {
			restored, err := Read(file, seed, false)
			if err != nil {
				t.Fatal(err)
			}
			key := restored.View().Auth().TokenKey
			if known := keys[key]; known != "" && known != c.what || known == "" && (seed > 0 || c.more == bucketMeta) {
				t.Errorf("%s, member %d: the key is %x (%s)", c.what, seed, key, known)
			}
			keys[key] = c.what
		}
	}
}

// TestReadWhileCompacted checks that members that were stopped during a compaction begin with the same data, however
// much each of them had already removed.
func TestReadWhileCompacted(t *testing.T) {
	const at = 7
	history := []command.Command{
		&command.Put{Key: "a", Value: []byte("1")}, &command.Put{Key: "b"}, &command.Put{Key: "c"}, &command.DeleteRange{Key: "b"}, &command.Put{Key: "a", Value: []byte("2")},
		&command.DeleteRange{Key: "c"}, &command.Put{Key: "a", Value: []byte("3")}, &command.Put{Key: "b"},
	}
	users := []command.Command{
		&command.ChangeUser{Action: command.AddUser, Name: "root", NoPassword: true}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"}, &command.SetAuth{Enabled: true},
	}
	file := func(m *state.Machine) string {
		content := Collect(m.View())
		content.small = slices.DeleteFunc(content.small, func(e entry) bool { return string(e.key) == metaTokenKey || string(e.key) == metaZxid })
		return saveContent(t, content)
	}
	digest := func(name string) uint64 {
		m, err := Read(name, 1, true)
		if err != nil {
			t.Fatal(err)
		}
		return m.Digest()
	}
	whole := file(machine(t, slices.Concat(history, []command.Command{&command.Compact{Revision: at}}, users)...))
	stay, want := readAll(t, whole)[bucketKey], digest(whole)
	for removed := range 6 { // after each removed row, and once after all of them
		name := file(machine(t, slices.Concat(history, users)...))
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(name, info.Size()-sha256.Size); err != nil {
			t.Fatal(err)
		}
		db, err := bbolt.Open(name, 0o600, nil)
		if err != nil {
			t.Fatal(err)
		}
		left := removed
		err = db.Update(func(tx *bbolt.Tx) error {
			rows := tx.Bucket([]byte(bucketKey)).Cursor()
			for k, v := rows.First(); k != nil && left > 0; k, v = rows.Next() {
				if !slices.Contains(stay, fmt.Sprintf("%q=%q", k, v)) {
					left--
					if err := rows.Delete(); err != nil {
						return err
					}
				}
			}
			return tx.Bucket([]byte(bucketMeta)).Put([]byte(metaScheduled), revision(at))
		})
		if err := errors.Join(err, db.Close()); err != nil {
			t.Fatal(err)
		}
		if got := digest(name); got != want || removed == 5 && left == 0 {
			t.Errorf("with %d rows removed, and %d left to look for, the digest is %x, want %x", removed, left, got, want)
		}
	}
}

// TestReadWithoutDeletion checks a deletion at the very revision of a compaction. An etcd before 3.5.16 removes it when
// it finishes the compaction. Members must begin with the same state whether they had finished or not, and a watch from
// that revision must get an error.
func TestReadWithoutDeletion(t *testing.T) {
	const at = 5 // the revision of the deletion of b, and of the compaction
	history := []command.Command{&command.Put{Key: "a"}, &command.Put{Key: "b"}, &command.Put{Key: "b"}, &command.DeleteRange{Key: "b"}, &command.Put{Key: "a"}, &command.Put{Key: "c"}}
	for _, end := range []int{4, 6} { // the deletion is the last change, or it is not
		var want uint64
		for i, c := range []struct {
			name     string
			finished bool
			removed  []int64
		}{
			{"etcd 3.5.16 has finished", true, []int64{3, 4}},
			{"etcd 3.5.15 has finished", true, []int64{3, 4, 5}},
			{"it has not begun", false, nil},
			{"etcd 3.5.16 has begun", false, []int64{3}},
			{"etcd 3.5.15 has removed the deletion and not finished", false, []int64{3, 4, 5}},
		} {
			content := Collect(machine(t, history[:end]...).View())
			content.small = slices.DeleteFunc(content.small, func(e entry) bool {
				return slices.Contains([]string{metaTokenKey, metaZxid, metaVersion}, string(e.key))
			})
			name := saveContent(t, content)
			changeDatabase(t, name, func(tx *bbolt.Tx) error {
				rows, meta := tx.Bucket([]byte(bucketKey)), tx.Bucket([]byte(bucketMeta))
				for k, _ := rows.Cursor().First(); k != nil; k, _ = rows.Cursor().Seek(append(slices.Clone(k), 0)) {
					if slices.Contains(c.removed, int64(binary.BigEndian.Uint64(k))) {
						if err := rows.Delete(slices.Clone(k)); err != nil {
							return err
						}
					}
				}
				if c.finished {
					return errors.Join(meta.Put([]byte(metaFinished), revision(at)), meta.Put([]byte(metaScheduled), revision(at)))
				}
				return meta.Put([]byte(metaScheduled), revision(at))
			})
			m, err := Read(name, 1, true)
			if err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				want = m.Digest()
			}
			if v := m.View(); m.Digest() != want || v.Revision() != int64(end+1) || v.CompactRevision() != min(at+1, int64(end+1)) {
				t.Errorf("%d changes, %s: digest %x, want %x; revision %d, compacted at %d", end, c.name, m.Digest(), want, v.Revision(), v.CompactRevision())
			}
		}
	}
}

// changeDatabase changes a saved database like an etcd that uses it: there is no hash at its end afterwards.
func changeDatabase(t *testing.T, name string, fn func(tx *bbolt.Tx) error) {
	t.Helper()
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(name, info.Size()-sha256.Size); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(name, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Update(fn), db.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestReadRefuses checks that a file that differs from what was saved is refused.
func TestReadRefuses(t *testing.T) {
	name := save(t, machine(t, &command.Put{Key: "a"}))
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(whole)
	flipped[len(whole)/2] ^= 1
	bare := whole[:len(whole)-sha256.Size]
	noise := bytes.Repeat([]byte("noise..."), 1024)
	empty := filepath.Join(t.TempDir(), "empty")
	if db, err := bbolt.Open(empty, 0o600, nil); err != nil || db.Close() != nil {
		t.Fatal(err)
	}
	foreign, err := os.ReadFile(empty)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what     string
		file     []byte
		unhashed bool
		want     error
	}{
		{"whole", whole, false, nil},
		{"whole, unhashed ones too", whole, true, nil},
		{"a flipped bit", flipped, false, errHash},
		{"a flipped bit, unhashed ones too", flipped, true, errHash},
		{"cut", whole[:len(whole)-512], false, errHash},
		{"without hash", bare, false, ErrNoHash},
		{"without hash, as allowed", bare, true, nil},
		{"without hash, and cut", bare[:len(bare)-512], true, errCut},
		{"without hash, and cut in the middle", bare[:len(bare)/1024*512], true, errCut},
		{"empty", nil, true, errContent},
		{"noise", noise, true, errContent},
		{"a database of somebody else", foreign, true, errContent},
	} {
		if err := os.WriteFile(name, c.file, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(name, 1, c.unhashed); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.what, err, c.want)
		}
	}
	if _, err := Read(name+".none", 1, true); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
}

// TestReadInUse checks that Read refuses a database that an etcd has open.
func TestReadInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := filepath.Join(t.TempDir(), "db")
		db, err := bbolt.Open(name, 0o600, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		if _, err := Read(name, 1, true); !errors.Is(err, errInUse) || errors.Is(err, errContent) {
			t.Errorf("%v, want %v", err, errInUse)
		}
	})
}

// TestReadDamaged damages a database without a hash in many places. It must be read or refused, and must never crash
// bbolt. The same is true for a damaged database with a correct hash, which etcd makes when it saves a damaged file.
func TestReadDamaged(t *testing.T) {
	effort.Slow(t)
	var made []command.Command
	for i := range 400 { // a few pages, one of which continues in others
		made = append(made, &command.Put{Key: fmt.Sprintf("%04d", i), Value: make([]byte, 100+i/399*10_000)}, &command.LeaseGrant{ID: int64(i + 1), TTL: 60})
	}
	name := save(t, machine(t, made...))
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	whole = whole[:len(whole)-sha256.Size]
	page, counts := os.Getpagesize(), make(map[bool]int)
	for seed := range effort.Seeds(300, 10_000) {
		r := rand.New(rand.NewPCG(seed, 0))
		file := bytes.Clone(whole)
		at := r.IntN(len(file)/page) * page // mostly in headers and elements
		for range 1 + r.IntN(3) {
			i := at + r.IntN(page)>>r.IntN(8)
			switch r.IntN(3) {
			case 0:
				file[i] ^= 1 << r.IntN(8)
			case 1:
				file[i] = byte(r.Uint32())
			case 2:
				copy(file[at:at+page], file[r.IntN(len(file)/page)*page:]) // one page replaced by another one
			}
		}
		hashed := r.IntN(2) == 0
		if hashed {
			sum := sha256.Sum256(file)
			file = append(file, sum[:]...)
		}
		if err := os.WriteFile(name, file, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Read(name, 1, !hashed)
		if err != nil && !errors.Is(err, errDamaged) && !errors.Is(err, errContent) {
			t.Fatalf("seed %d: %v", seed, err)
		}
		counts[err == nil]++
	}
	if counts[true] == 0 || counts[false] == 0 {
		t.Errorf("%d were read and %d refused: the test damages too little or too much", counts[true], counts[false])
	}
}
