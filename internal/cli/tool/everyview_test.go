package tool

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	commands "github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// viewBegin is the time of the first item in backupOfAllKinds. The others follow, one a minute.
const viewBegin = 1_700_000_000_000

// backupOfAllKinds writes a backup with items of all kinds, and a history with times and users. It returns the name of
// the file.
func backupOfAllKinds(t *testing.T) string {
	t.Helper()
	open := []commands.ACL{{Perms: commands.PermAll, Scheme: "world", ID: "anyone"}}
	ann := commands.Caller{Protocol: commands.Etcd, User: "ann", Identities: []commands.Identity{{Scheme: "ip", ID: "10.0.0.7"}}}
	session := commands.Caller{Protocol: commands.ZooKeeper, Session: 0x51, Generation: 1}
	m, index, now := state.New(1), uint64(0), int64(viewBegin)
	do := func(who commands.Caller, all ...commands.Command) {
		for _, c := range all {
			index, who.Sequence = index+1, who.Sequence+1
			var out state.Output
			m.Apply(&state.Entry{Index: index, Term: 1, Batch: commands.Batch{Time: now, Proposals: []commands.Proposal{{Caller: who, Command: c}}}}, &out, nil)
			if r := out.Results[0]; r.Code != state.OK {
				t.Fatalf("%T%+v: %v %s", c, c, r.Code, r.Detail)
			}
			now += time.Minute.Milliseconds()
		}
	}
	do(commands.Caller{},
		&commands.Bootstrap{Settings: commands.Settings{TreePrefix: "/zk", TreeHistory: 86_400_000, ExtendedTypes: true}}, &commands.SetLevel{Level: commands.LevelEdits},
		&commands.OpenSession{ID: 0x51, Timeout: 4000}, &commands.LeaseGrant{ID: 0xe1, TTL: 9})
	do(ann,
		&commands.Create{Path: "/app", Data: []byte("colour=red\nsize=3\n"), ACL: append(open, commands.ACL{Perms: commands.PermCreate | commands.PermDelete, Scheme: "ip", ID: "10.0.0.0/8"}), TTL: commands.NoTTL},
		&commands.Create{Path: "/app/box", Flags: commands.FlagContainer, ACL: open, TTL: commands.NoTTL},
		&commands.Create{Path: "/app/soon", Data: []byte("noon"), Flags: commands.FlagTTL, ACL: open, TTL: 90_000},
		&commands.Put{Key: "/zk/made/by/a/put", Value: []byte("<1>\x1b[31m")},
		&commands.Put{Key: "bin", Value: []byte("\xff red")}, &commands.Put{Key: "dir/a", Value: []byte("1")}, &commands.Put{Key: "dir/sub/b", Value: []byte("22"), Lease: 0xe1},
		&commands.SetData{Path: "/app", Data: []byte("colour=blue\nsize=3\n"), Version: 0}, &commands.SetACL{Path: "/app/soon", ACL: open, Version: 0},
		&commands.Txn{Success: []commands.Command{&commands.Put{Key: "dir/a", Value: []byte("333")}, &commands.Put{Key: "dir/new", Value: []byte("4444")}}},
		&commands.DeleteRange{Key: "bin"})
	do(session, &commands.Create{Path: "/app/live", Data: []byte("host:1"), Flags: commands.FlagEphemeral, ACL: open, TTL: commands.NoTTL})
	var file bytes.Buffer
	if err := apply.WriteBackup(&file, apply.NewStore(m, nil, 1)); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "monday.backup")
	if err := os.WriteFile(name, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// everyView has command lines that read this backup.
const everyView = `
get /app
get /app --rev 2
get /app --at 2023-11-14T22:20:00Z
get /app -o json
get /app/soon -o yaml
get key:dir/sub/b -o jsonl
get key:bin --rev 5 -o jsonl
get /gone
stat /app
stat /app/box
stat /app/soon
stat /app/live
stat /made
stat key:dir/a
stat key:dir/sub/b
stat key:dir/a -o json
ls
ls /app -l
ls key:dir/ -l
ls /app -r --limit 2
ls /app --after /app/live
ls /app --after /app/live -o json
ls key:none -o json
ls key:none -o yaml
ls key: -r -o yaml --limit 1
ls /gone
find / --kind ephemeral,ttl
find / --kind container --limit 1 -o jsonl
find / --larger 6
find / --larger 1k
find / --larger 1G
find / --owner 0x51
find key: --owner e1
find / --name s*
find / --name s* --limit 1
grep COLOUR /app
grep -i COLOUR /app
grep -n size=[0-9] /
grep -c = /app
grep -l = /app
grep 1 / --limit 1
grep 1 / -o jsonl
grep red /app --rev 2
du
du -s
du /app -a
du / -d 0 -a --sort --limit 4
du / --limit 1
du key: -d 2 -o jsonl
tree
tree / -L 1
tree key:
tree /app -o jsonl
export /app
export /app -r
export key:dir/ -r
export key:dir/a --rev 7
log /app
log /app/soon
log /app -r
log /app -r -n 2
log /app -r -n 0 --values
log key: -r --values
log key:dir/a -n 1 -o jsonl
log key:gone
put /a 1
__complete get /ap
__complete get /app/
__complete ls k
__complete ls key:
__complete ls key:dir/n
__complete get x
`

// TestEveryView compares the output of all commands that read data with testdata/views.txt, in each format, and their
// exit statuses.
func TestEveryView(t *testing.T) {
	t.Parallel()
	var clock []string // The output has local times.
	for i := range 30 {
		at := time.UnixMilli(viewBegin + int64(i)*time.Minute.Milliseconds())
		clock = append(clock, at.Local().Format(time.DateTime), at.UTC().Format(time.DateTime))
	}
	universal, backup, program := strings.NewReplacer(clock...), backupOfAllKinds(t), withBackups(t)
	var out strings.Builder
	for line := range strings.SplitSeq(strings.TrimSpace(everyView), "\n") {
		var shown, errs strings.Builder
		args := strings.Fields(line)
		switch args[0] {
		case "put":
		case "__complete": // The last word is the one to complete.
			args = slices.Insert(args, len(args)-1, "--from", backup)
		default:
			args = append(args, "--from", backup)
		}
		err := streams{out: &shown, errs: &errs}.okapi(program, "unix:///none", args...)
		fmt.Fprintf(&out, "$ okapi %s\n%s", line, universal.Replace(shown.String()))
		if !strings.HasSuffix(shown.String(), "\n") && shown.Len() > 0 {
			out.WriteString("(no line end)\n")
		}
		if errs.Len() > 0 {
			out.WriteString("(beside it) " + errs.String())
		}
		if status := (exitError{status: 1}); err != nil {
			errors.As(err, &status)
			fmt.Fprintf(&out, "(status %d) %v\n", status.status, err)
		}
	}
	goldenfile.Compare(t, "testdata/views.txt", out.String(), "Accept it only if no script breaks.")
}
