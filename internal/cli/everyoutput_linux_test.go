package cli

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/terminaltest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// hostile changes the title and the colour of a terminal, moves the cursor, turns the direction of the text, and is
// partly no text.
const hostile = "evil\x1b]0;title\x07\x1b[35m\r\x1b[9A\u202e\u009b2J\x7f"

// ownCodes are the codes that okapi itself sends: colours, and those for progress and for a new screen.
var ownCodes = regexp.MustCompile("\x1b\\[(0|1|31|32|33|90)m|\rworking for|\r?\x1b\\[K|\x1b\\[H\x1b\\[2J|\r\n")

// everyLine has a command line for each command. Empty ones are not run: they need no cluster, run a server, or take
// the whole screen.
var everyLine = map[string]string{
	"get": "get /a", "ls": "ls /a -l", "tree": "tree /", "find": "find /", "grep": "grep x /", "du": "du /", "stat": "stat /a", "rights": "rights /a", "watch": "watch /a --timeout 1s",
	"put": "put /a 1", "create": "create /a 1", "edit": "edit /a", "rm": "rm -r /a", "mv": "mv /a /b", "cp": "cp -r /a /b", "export": "export /a -r", "import": "import FILE",
	"log": "log / --values", "diff": "diff / --from 5", "restore": "restore /a --before 5", "forget": "forget /a --timeout 2s", "status": "status", "doctor": "doctor", "top": "top -n 1 --interval 1ms", "bench": "bench put --time 1ms --warm-up 1ms --requests 1 --timeout 1s",
	"context": "context", "context use": "context use x\x1b[35m", "context set": "context set x\x1b[35m", "context remove": "context remove x\x1b[35m",
	"events": "events", "sessions": "sessions", "leases": "leases", "locks": "locks", "services": "services", "console": "console --no-browser --timeout 1s", "lock": "lock /a --timeout 1s -- true", "elect": "elect /a --timeout 1s -- true",
	"user add": "user add x\x1b[35m:y", "user delete": "user delete x\x1b[35m", "user get": "user get x", "user list": "user list", "user passwd": "user passwd x\x1b[35m",
	"user grant-role": "user grant-role x\x1b[35m y", "user revoke-role": "user revoke-role x\x1b[35m y",
	"role add": "role add x\x1b[35m", "role delete": "role delete x\x1b[35m", "role get": "role get x", "role list": "role list", "role grant-permission": "role grant-permission x\x1b[35m read y",
	"role revoke-permission": "role revoke-permission x\x1b[35m y", "auth enable": "auth enable", "auth disable": "auth disable", "auth status": "auth status", "alarm list": "alarm list", "alarm disarm": "alarm disarm", "compact": "compact 5", "defrag": "defrag",
	"member list": "member list", "member add": "member add x --peer-urls http://h:1", "member update": "member update 3 --peer-urls http://h:1", "member remove": "member remove 3", "member promote": "member promote 3 --timeout 1s",
	"member demote": "member demote 3", "member replace": "member replace 3 n2 --peer-urls http://h:1", "member move-leader": "member move-leader 3 --timeout 1s",
	"snapshot save": "snapshot save FILE.new", "snapshot status": "snapshot status FILE", "follow status": "follow status", "follow finish": "follow finish --timeout 1s", "follow back": "follow back --timeout 1s", "follow undo": "follow undo --timeout 1s", "follow forget": "follow forget", "follow resume": "follow resume",
	"health": "health", "follow finish zookeeper": "follow finish zookeeper --timeout 1s", "follow finish etcd": "follow finish etcd --timeout 1s", "follow undo zookeeper": "follow undo zookeeper --timeout 1s",
	"follow undo etcd": "follow undo etcd --timeout 1s", "follow resume etcd": "follow resume etcd", "follow resume zookeeper": "follow resume zookeeper",
	"browse": "", "bootstrap": "", "completion": "", "container": "", "etcd": "", "follow check": "", "follow etcd": "", "follow zookeeper": "", "gateway": "", "grpc-proxy": "", "repair": "", "serve": "",
	"context list": "context list", "backup save": "backup save FILE.other", "backup status": "backup status FILE", "backup export": "", "backup restore": "",
	"backup key": "", "backup list": "", "backup verify": "", "snapshot export": "", "snapshot restore": "", "version": "", "zkServer.sh": "", "zookeeper": "",
}

// TestEveryOutputIsSafe runs all commands at a terminal, with a cluster whose names, values, users and errors have
// escape codes and binary. None of that may reach the terminal.
func TestEveryOutputIsSafe(t *testing.T) {
	effort.Slow(t)
	if line := os.Getenv("OKAPI_TEST_LINE"); line != "" {
		os.Exit(Main(strings.Split(line, "|"), os.Stdout, os.Stderr, Program{OpenBackup: server.OpenBackup}))
	}
	file := filepath.Join(t.TempDir(), "app.jsonl")
	if err := os.WriteFile(file, []byte(`{"name":"/a","value":"`+strings.Trim(fmt.Sprintf("%q", "x\u202e"), `"`)+`"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	var lines []string
	eachCommand(Command(Program{}, nil), func(path string) {
		line, known := everyLine[path]
		if !known {
			t.Errorf("okapi %s is not tested: add it to everyLine", path)
		}
		if line != "" {
			lines = append(lines, strings.ReplaceAll(line, "FILE", file))
		}
	})
	var all sync.WaitGroup
	var hostiles atomic.Int32
	slots := make(chan struct{}, 16)
	for mode := range 4 {
		member := httptest.NewServer(hostileMember(mode))
		defer member.Close()
		for i, line := range lines {
			// Each line needs a process. So a slice has each line in mode 2, and in one of the other modes.
			if !effort.Long() && mode != 2 && mode != []int{0, 1, 3}[(i+effort.Offset(3))%3] {
				continue
			}
			all.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				shown := atTerminal(t, member.URL, line)
				if strings.Contains(shown, "evil") {
					hostiles.Add(1)
				}
				if plain := ownCodes.ReplaceAllString(shown, ""); terminal.Safe(strings.NewReplacer("\n", "", "\t", "").Replace(plain)) != strings.NewReplacer("\n", "", "\t", "").Replace(plain) {
					t.Errorf("mode %d, okapi %s: the terminal gets %q", mode, line, shown)
				}
			})
		}
	}
	all.Wait()
	t.Logf("%d outputs show what the cluster has sent", hostiles.Load())
	if shown := hostiles.Load(); shown < effort.Pick[int32](50, 100) {
		t.Errorf("only %d outputs show what the cluster has sent", shown)
	}
}

// eachCommand calls fn with the names of each command that does something by itself.
func eachCommand(root *cobra.Command, fn func(path string)) {
	for _, c := range root.Commands() {
		if c.Hidden || !c.Runnable() { // It only says which command of okapi does the same, or is a topic of the help.
			continue
		}
		if _, path, _ := strings.Cut(c.CommandPath(), " "); !c.HasSubCommands() || path == "context" {
			fn(path)
		}
		eachCommand(c, fn)
	}
}

// TestEveryTableFits: at a terminal with 80 columns, no line of a table is longer, whatever the cluster has in it.
func TestEveryTableFits(t *testing.T) {
	const width = 80 // A pseudo-terminal has no size, and then okapi takes this one.
	file := filepath.Join(t.TempDir(), "app.jsonl")
	if err := os.WriteFile(file, []byte(`{"name":"/`+strings.Repeat("long", 50)+`","value":"x"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for mode := 2; mode < 4; mode++ {
		member := httptest.NewServer(hostileMember(mode))
		defer member.Close()
		for _, line := range []string{
			"ls /a -l", "du /", "stat /a", "log / --values", "diff / --from 5 --stat", "import " + file + " --dry-run", "sessions", "leases", "locks", "services", "status", "top -n 1 --interval 1ms", "context",
			"user list", "role list", "role get x", "alarm list", "member list",
		} {
			shown, _, _ := strings.Cut(ownCodes.ReplaceAllString(resultsAtTerminal(t, member.URL, line), "\n"), "What needs attention") // Sentences follow.
			if !strings.Contains(shown, "\n") {
				t.Errorf("okapi %s shows no table: %s", line, shown)
			}
			for one := range strings.Lines(shown) {
				if got := ansi.StringWidth(strings.TrimSpace(one)); got > width {
					t.Errorf("okapi %s has a line of %d columns: %s", line, got, one)
				}
			}
		}
	}
}

// resultsAtTerminal runs a command line in this process, and returns the results that a terminal gets.
func resultsAtTerminal(t *testing.T, endpoint, line string) string {
	t.Setenv("OKAPI_ENDPOINTS", endpoint)
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	person, program := terminaltest.Open(t)
	var shown bytes.Buffer
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = shown.ReadFrom(person) }) // It ends with an error, because the other end is closed.
	Main(strings.Fields(line), program, io.Discard, Program{OpenBackup: server.OpenBackup})
	program.Close()
	reading.Wait()
	return shown.String()
}

// atTerminal runs a command line in a process of its own, whose terminal answers all questions with y. It returns what
// the terminal gets.
func atTerminal(t *testing.T, endpoint, line string) string {
	person, program := terminaltest.Open(t)
	ctx, stop := context.WithTimeout(t.Context(), waittest.Deadline)
	defer stop()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestEveryOutputIsSafe$")
	cmd.Env = append(os.Environ(), "OKAPI_TEST_LINE="+strings.ReplaceAll(line, " ", "|"), "OKAPI_ENDPOINTS="+endpoint, "TERM=xterm", "NO_COLOR=", "VISUAL=true", "XDG_CONFIG_HOME="+t.TempDir())
	cmd.Stdin, cmd.Stdout, cmd.Stderr = program, program, program
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	ended, read := make(chan struct{}), make(chan struct{})
	go func() { // The keys are typed again and again, because a question for a password drops earlier ones.
		for _, err := person.WriteString("y\r"); err == nil; _, err = person.WriteString("y\r") {
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ended:
				return
			}
		}
	}()
	var shown bytes.Buffer
	go func() {
		defer close(read)
		_, _ = shown.ReadFrom(person) // It ends with an error, because the other end is closed.
	}()
	_ = cmd.Run() // Many commands are refused.
	close(ended)
	program.Close()
	<-read
	if ctx.Err() != nil {
		t.Errorf("okapi %s does not end", line)
	}
	return shown.String()
}

// hostileMember answers each request with values of the right type, of which every text is hostile. In mode 0 it
// refuses everything, and in mode 1 it is no member at all.
func hostileMember(mode int) http.HandlerFunc {
	types := map[string][]any{
		"item": {api.Item{}}, "items": {api.Item{}}, "usage": {api.Usage{}}, "grep": {api.Match{}}, "log": {api.Change{}}, "watch": {api.Change{}}, "diff": {api.Difference{}},
		"sessions": {api.Session{}}, "leases": {api.Lease{}}, "locks": {api.Lock{}}, "services": {api.Service{}}, "members": {api.Members{}}, "status": {api.Status{}}, "traffic": {api.Traffic{}}, "edit": {api.EditResult{}},
		"restore": {api.JobLine{}}, "remove": {api.JobLine{}}, "copy": {api.JobLine{}}, "move": {api.JobLine{}}, "lock": {api.LockPosition{}}, "follow": {api.Following{}},
		"timeline": {api.Timeline{}},
	}
	return func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimPrefix(r.URL.Path, "/okapi/v1/")
		out := json.NewEncoder(w)
		switch all, known := types[path]; {
		case mode == 0:
			w.WriteHeader(http.StatusConflict)
			_ = out.Encode(api.Problem{Error: hostile, Code: hostile}) // The command notices what is missing.
		case mode == 1:
			http.Error(w, hostile, http.StatusServiceUnavailable)
		case known:
			for _, one := range all {
				value := reflect.New(reflect.TypeOf(one)).Elem()
				fill(value, mode == 2)
				if r.FormValue("member") == api.AllMembers {
					text, _ := json.Marshal(value.Interface())
					value = reflect.ValueOf([]api.MemberAnswer{{Name: hostile, Values: []json.RawMessage{text}}, {Name: hostile, Error: hostile}})
				}
				_ = out.Encode(value.Interface())
			}
		default: // etcd's API, or a request of a newer okapi
			encoded := base64.StdEncoding.EncodeToString([]byte(hostile))
			_ = out.Encode(map[string]any{"users": []string{hostile}, "roles": []string{hostile}, "perm": []any{map[string]any{"permType": hostile, "key": encoded, "range_end": encoded}},
				"alarms": []any{map[string]any{"memberID": "1", "alarm": hostile}}, "version": hostile})
		}
	}
}

// fill sets all fields of a value. truth is what the Booleans say.
func fill(v reflect.Value, truth bool) {
	switch value := v.Addr().Interface().(type) {
	case *api.Name:
		*value = api.Name{Path: "/" + hostile}
		return
	case *api.Value:
		if *value = api.ValueOf([]byte(hostile)); truth {
			*value = api.ValueOf([]byte(hostile + "\xff\x00"))
		}
		return
	case *time.Time:
		*value = time.Now()
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(hostile)
	case reflect.Bool:
		v.SetBool(truth)
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(3)
	case reflect.Uint32, reflect.Uint64:
		v.SetUint(3)
	case reflect.Float64:
		v.SetFloat(3)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), truth)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), truth)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, truth)
		fill(value, truth)
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fill(v.Field(i), truth)
			}
		}
	}
}
