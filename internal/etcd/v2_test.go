package etcd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd/v2"
)

func withV2(o *Options) { o.V2 = true }

// ask sends a request to the version 2 API. Blanks separate the fields of its form. It returns the JSON answer with
// sorted fields and without times.
func (r *running) ask(t *testing.T, method, path, form string) (int, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://okapi/v2"+path, strings.NewReader(strings.ReplaceAll(form, " ", "&")))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return answered(t, r.web(), request)
}

func answered(t *testing.T, web *http.Client, request *http.Request) (int, string) {
	t.Helper()
	resp, err := web.Do(request)
	if err != nil {
		t.Fatalf("%s %s: %v", request.Method, request.URL, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", request.Method, request.URL, err)
	}
	return resp.StatusCode, plain(string(body))
}

// plain returns JSON with sorted fields, without the times at which nodes expire.
func plain(body string) string {
	var parsed any
	if json.Unmarshal([]byte(body), &parsed) != nil {
		return strings.TrimSpace(body)
	}
	dropTimes(parsed)
	b, _ := json.Marshal(parsed)
	return strings.ReplaceAll(string(b), `"`, "")
}

func dropTimes(parsed any) {
	switch parsed := parsed.(type) {
	case map[string]any:
		delete(parsed, "expiration")
		for _, below := range parsed {
			dropTimes(below)
		}
	case []any:
		for _, below := range parsed {
			dropTimes(below)
		}
	}
}

// Each line of a script has a request and its answer. For etcd 2.3 the answers are in its Documentation/api.md.
// docs/v2.md lists where okapi differs.
func TestV2Keys(t *testing.T) {
	for name, script := range v2Scripts {
		t.Run(name, func(t *testing.T) {
			s := serve(t, withV2)
			for _, line := range script {
				status, body := s.ask(t, line.method, line.path, line.form)
				if diff := cmp.Diff(line.want, body); status != line.status || diff != "" {
					t.Errorf("%s %s %s: %d, want %d: -want +got:\n%s", line.method, line.path, line.form, status, line.status, diff)
				}
			}
		})
	}
}

type v2Line struct {
	method, path, form string
	status             int
	want               string
}

var v2Scripts = map[string][]v2Line{
	"files": {
		{"PUT", "/keys/message", "value=Hello", 201, `{action:set,node:{createdIndex:2,key:/message,modifiedIndex:2,value:Hello}}`},
		{"GET", "/keys/message", "", 200, `{action:get,node:{createdIndex:2,key:/message,modifiedIndex:2,value:Hello}}`},
		{"PUT", "/keys/message", "value=etcd", 200, `{action:set,node:{createdIndex:2,key:/message,modifiedIndex:3,value:etcd},prevNode:{createdIndex:2,key:/message,modifiedIndex:2,value:Hello}}`},
		{"DELETE", "/keys/message", "", 200, `{action:delete,node:{createdIndex:2,key:/message,modifiedIndex:4},prevNode:{createdIndex:2,key:/message,modifiedIndex:3,value:etcd}}`},
		{"GET", "/keys/message", "", 404, `{cause:/message,errorCode:100,index:4,message:Key not found}`},
		{"PUT", "/keys/empty", "", 201, `{action:set,node:{createdIndex:5,key:/empty,modifiedIndex:5,value:}}`},
		{"GET", "/keys/empty", "", 200, `{action:get,node:{createdIndex:5,key:/empty,modifiedIndex:5,value:}}`},
	},
	"directories": {
		{"PUT", "/keys/dir", "dir=true", 201, `{action:set,node:{createdIndex:2,dir:true,key:/dir,modifiedIndex:2}}`},
		{"GET", "/keys/dir", "", 200, `{action:get,node:{createdIndex:2,dir:true,key:/dir,modifiedIndex:2}}`},
		{"PUT", "/keys/dir", "dir=true", 403, `{cause:/dir,errorCode:102,index:2,message:Not a file}`},
		{"PUT", "/keys/dir", "value=x", 403, `{cause:/dir,errorCode:102,index:2,message:Not a file}`},
		{"PUT", "/keys/a/b/c", "value=1", 201, `{action:set,node:{createdIndex:3,key:/a/b/c,modifiedIndex:3,value:1}}`},
		{"PUT", "/keys/a/_hidden", "value=2", 201, `{action:set,node:{createdIndex:4,key:/a/_hidden,modifiedIndex:4,value:2}}`},
		{"GET", "/keys/", "", 200, `{action:get,node:{dir:true,nodes:[{createdIndex:3,dir:true,key:/a,modifiedIndex:3},{createdIndex:2,dir:true,key:/dir,modifiedIndex:2}]}}`},
		{"GET", "/keys/a?recursive=true&sorted=true", "", 200, `{action:get,node:{createdIndex:3,dir:true,key:/a,modifiedIndex:3,nodes:[{createdIndex:3,dir:true,key:/a/b,modifiedIndex:3,nodes:[{createdIndex:3,key:/a/b/c,modifiedIndex:3,value:1}]}]}}`},
		{"GET", "/keys/a/_hidden", "", 200, `{action:get,node:{createdIndex:4,key:/a/_hidden,modifiedIndex:4,value:2}}`},
		{"PUT", "/keys/a/b/c/d", "value=3", 400, `{cause:/a/b/c,errorCode:104,index:4,message:Not a directory}`},
		{"GET", "/keys/a/b/c/d", "", 400, `{cause:/a/b/c,errorCode:104,index:4,message:Not a directory}`},
		{"GET", "/keys/a/no/such", "", 404, `{cause:/a/no,errorCode:100,index:4,message:Key not found}`},
		{"DELETE", "/keys/a", "", 403, `{cause:/a,errorCode:102,index:4,message:Not a file}`},
		{"DELETE", "/keys/a?dir=true", "", 403, `{cause:/a,errorCode:108,index:4,message:Directory not empty}`},
		{"DELETE", "/keys/a/b/c", "", 200, `{action:delete,node:{createdIndex:3,key:/a/b/c,modifiedIndex:5},prevNode:{createdIndex:3,key:/a/b/c,modifiedIndex:3,value:1}}`},
		{"GET", "/keys/a/b", "", 200, `{action:get,node:{createdIndex:3,dir:true,key:/a/b,modifiedIndex:3}}`},
		{"DELETE", "/keys/a/b?dir=true", "", 200, `{action:delete,node:{createdIndex:3,dir:true,key:/a/b,modifiedIndex:6},prevNode:{createdIndex:3,dir:true,key:/a/b,modifiedIndex:3}}`},
		{"DELETE", "/keys/a?recursive=true", "", 200, `{action:delete,node:{createdIndex:3,dir:true,key:/a,modifiedIndex:7},prevNode:{createdIndex:3,dir:true,key:/a,modifiedIndex:3}}`},
		{"GET", "/keys", "", 200, `{action:get,node:{dir:true,nodes:[{createdIndex:2,dir:true,key:/dir,modifiedIndex:2}]}}`},
		{"DELETE", "/keys/?recursive=true", "", 400, `{cause:/,errorCode:107,index:7,message:Root is read only}`},
		{"PUT", "/keys/zookeeper/x", "value=1", 400, `{cause:/zookeeper/x,errorCode:107,index:7,message:Root is read only}`},
		{"PUT", "/keys/file", "value=1", 201, `{action:set,node:{createdIndex:8,key:/file,modifiedIndex:8,value:1}}`},
		{"PUT", "/keys/file", "dir=true", 200, `{action:set,node:{createdIndex:9,dir:true,key:/file,modifiedIndex:9},prevNode:{createdIndex:8,key:/file,modifiedIndex:8,value:1}}`},
	},
	"conditions": {
		{"PUT", "/keys/foo?prevExist=true", "value=one", 404, `{cause:/foo,errorCode:100,index:1,message:Key not found}`},
		{"PUT", "/keys/foo?prevExist=false", "value=one", 201, `{action:create,node:{createdIndex:2,key:/foo,modifiedIndex:2,value:one}}`},
		{"PUT", "/keys/foo?prevExist=false", "value=three", 412, `{cause:/foo,errorCode:105,index:2,message:Key already exists}`},
		{"PUT", "/keys/foo?prevValue=two", "value=three", 412, `{cause:[two != one],errorCode:101,index:2,message:Compare failed}`},
		{"PUT", "/keys/foo?prevValue=one", "value=two", 200, `{action:compareAndSwap,node:{createdIndex:2,key:/foo,modifiedIndex:3,value:two},prevNode:{createdIndex:2,key:/foo,modifiedIndex:2,value:one}}`},
		{"PUT", "/keys/foo?prevIndex=2", "value=x", 412, `{cause:[2 != 3],errorCode:101,index:3,message:Compare failed}`},
		{"PUT", "/keys/foo?prevIndex=2&prevValue=one", "value=x", 412, `{cause:[one != two] [2 != 3],errorCode:101,index:3,message:Compare failed}`},
		{"PUT", "/keys/foo?prevIndex=3&prevExist=true", "value=three", 200, `{action:compareAndSwap,node:{createdIndex:2,key:/foo,modifiedIndex:4,value:three},prevNode:{createdIndex:2,key:/foo,modifiedIndex:3,value:two}}`},
		{"PUT", "/keys/foo?prevExist=true", "value=", 200, `{action:update,node:{createdIndex:2,key:/foo,modifiedIndex:5,value:},prevNode:{createdIndex:2,key:/foo,modifiedIndex:4,value:three}}`},
		{"DELETE", "/keys/foo?prevIndex=1", "", 412, `{cause:[1 != 5],errorCode:101,index:5,message:Compare failed}`},
		{"DELETE", "/keys/foo?prevIndex=5", "", 200, `{action:compareAndDelete,node:{createdIndex:2,key:/foo,modifiedIndex:6},prevNode:{createdIndex:2,key:/foo,modifiedIndex:5,value:}}`},
		{"DELETE", "/keys/foo?prevValue=x", "", 404, `{cause:/foo,errorCode:100,index:6,message:Key not found}`},
		{"PUT", "/keys/dir", "dir=true", 201, `{action:set,node:{createdIndex:7,dir:true,key:/dir,modifiedIndex:7}}`},
		{"PUT", "/keys/dir?prevIndex=7", "value=x", 403, `{cause:/dir,errorCode:102,index:7,message:Not a file}`},
	},
	"in order": {
		{"POST", "/keys/queue", "value=Job1", 201, `{action:create,node:{createdIndex:2,key:/queue/00000000000000000002,modifiedIndex:2,value:Job1}}`},
		{"POST", "/keys/queue", "value=Job2", 201, `{action:create,node:{createdIndex:3,key:/queue/00000000000000000003,modifiedIndex:3,value:Job2}}`},
		{"GET", "/keys/queue?sorted=true", "", 200, `{action:get,node:{createdIndex:2,dir:true,key:/queue,modifiedIndex:2,nodes:[{createdIndex:2,key:/queue/00000000000000000002,modifiedIndex:2,value:Job1},{createdIndex:3,key:/queue/00000000000000000003,modifiedIndex:3,value:Job2}]}}`},
	},
	"bad forms": {
		{"PUT", "/keys/a?prevValue=", "value=x", 400, `{cause:\prevValue\ cannot be empty,errorCode:201,index:0,message:PrevValue is Required in POST form}`},
		{"PUT", "/keys/a", "ttl=x", 400, `{cause:invalid value for \ttl\,errorCode:202,index:0,message:The given TTL in POST form is not a number}`},
		{"PUT", "/keys/a", "prevIndex=x", 400, `{cause:invalid value for \prevIndex\,errorCode:203,index:0,message:The given index in POST form is not a number}`},
		{"PUT", "/keys/a", "dir=x", 400, `{cause:invalid value for \dir\,errorCode:209,index:0,message:Invalid field}`},
		{"PUT", "/keys/a", "wait=true", 400, `{cause:\wait\ can only be used with GET requests,errorCode:209,index:0,message:Invalid field}`},
		{"PUT", "/keys/a", "value=%zz", 400, `{cause:invalid URL escape \%zz\,errorCode:210,index:0,message:Invalid POST form}`},
		{"PUT", "/keys/a", "refresh=true ttl=5 value=x", 400, `{cause:A value was provided on a refresh,errorCode:211,index:0,message:Value provided on refresh}`},
		{"PUT", "/keys/a", "refresh=true", 400, `{cause:No TTL value set,errorCode:212,index:0,message:A TTL must be provided on refresh}`},
		{"PATCH", "/keys/a", "", 405, "Method Not Allowed"},
	},
	"TTLs": {
		{"PUT", "/keys/foo", "value=bar ttl=5", 201, `{action:set,node:{createdIndex:2,key:/foo,modifiedIndex:2,ttl:5,value:bar}}`},
		{"PUT", "/keys/foo", "value=baz ttl=5", 200, `{action:set,node:{createdIndex:2,key:/foo,modifiedIndex:3,ttl:5,value:baz},prevNode:{createdIndex:2,key:/foo,modifiedIndex:2,ttl:5,value:bar}}`},
		{"PUT", "/keys/foo", "ttl=5 refresh=true prevExist=true", 200, `{action:update,node:{createdIndex:2,key:/foo,modifiedIndex:3,ttl:5,value:baz},prevNode:{createdIndex:2,key:/foo,modifiedIndex:3,ttl:5,value:baz}}`},
		{"PUT", "/keys/foo", "ttl=9 refresh=true", 200, `{action:set,node:{createdIndex:4,key:/foo,modifiedIndex:4,ttl:9,value:baz},prevNode:{createdIndex:2,key:/foo,modifiedIndex:3,ttl:5,value:baz}}`},
		{"PUT", "/keys/foo", "value=bar ttl= prevExist=true", 200, `{action:update,node:{createdIndex:5,key:/foo,modifiedIndex:5,value:bar},prevNode:{createdIndex:4,key:/foo,modifiedIndex:4,ttl:9,value:baz}}`},
		{"PUT", "/keys/none", "ttl=9 refresh=true", 404, `{cause:/none,errorCode:100,index:5,message:Key not found}`},
	},
	"TTLs of directories": {
		{"PUT", "/keys/dir", "dir=true ttl=30", 201, `{action:set,node:{createdIndex:2,dir:true,key:/dir,modifiedIndex:2,ttl:30}}`},
		{"GET", "/keys/dir", "", 200, `{action:get,node:{createdIndex:2,dir:true,key:/dir,modifiedIndex:2,ttl:30}}`},
		{"PUT", "/keys/dir/sub/file", "value=1", 201, `{action:set,node:{createdIndex:3,key:/dir/sub/file,modifiedIndex:3,value:1}}`},
		{"PUT", "/keys/dir/sub/file", "value=2", 200, `{action:set,node:{createdIndex:3,key:/dir/sub/file,modifiedIndex:4,value:2},prevNode:{createdIndex:3,key:/dir/sub/file,modifiedIndex:3,value:1}}`},
		{"PUT", "/keys/dir", "dir=true ttl=30 prevExist=true", 200, `{action:update,node:{createdIndex:2,dir:true,key:/dir,modifiedIndex:2,ttl:30},prevNode:{createdIndex:2,dir:true,key:/dir,modifiedIndex:2,ttl:30}}`},
		{"DELETE", "/keys/dir?dir=true", "", 403, `{cause:/dir,errorCode:108,index:4,message:Directory not empty}`},
		{"DELETE", "/keys/dir?recursive=true", "", 200, `{action:delete,node:{createdIndex:2,dir:true,key:/dir,modifiedIndex:5},prevNode:{createdIndex:2,dir:true,key:/dir,modifiedIndex:2,ttl:30}}`},
		{"PUT", "/keys/late", "dir=true", 201, `{action:set,node:{createdIndex:6,dir:true,key:/late,modifiedIndex:6}}`},
		{"PUT", "/keys/late", "dir=true ttl=30 prevExist=true", 200, `{action:update,node:{createdIndex:7,dir:true,key:/late,modifiedIndex:7,ttl:30},prevNode:{createdIndex:6,dir:true,key:/late,modifiedIndex:6}}`},
		{"PUT", "/keys/late", "dir=true ttl=31 prevExist=true", 400, fixedTTL},
		{"PUT", "/keys/late", "dir=true ttl= prevExist=true", 400, fixedTTL},
		{"DELETE", "/keys/late?dir=true", "", 200, `{action:delete,node:{createdIndex:7,dir:true,key:/late,modifiedIndex:8},prevNode:{createdIndex:7,dir:true,key:/late,modifiedIndex:7,ttl:30}}`},
		{"GET", "/keys", "", 200, `{action:get,node:{dir:true}}`},
	},
}

// waiting starts a wait, and returns the lines of its answer.
func (r *running) waiting(t *testing.T, path string) (*http.Response, func() string) {
	t.Helper()
	resp, err := r.web().Get("http://okapi/v2/keys" + path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	lines := bufio.NewReader(resp.Body)
	return resp, func() string {
		t.Helper()
		line, err := lines.ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		return plain(line)
	}
}

func (r *running) must(t *testing.T, method, path, form string) {
	t.Helper()
	if status, body := r.ask(t, method, path, form); status >= 300 {
		t.Fatalf("%s %s: %d %s", method, path, status, body)
	}
}

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s: -want +got:\n%s", what, diff)
	}
}

// A wait gets the first event from an index on, for a node or for everything below it. A stream gets all events.
func TestV2Wait(t *testing.T) {
	s := serve(t, withV2)
	head, next := s.waiting(t, "/foo?wait=true")
	if index := head.Header.Get("X-Etcd-Index"); index != "1" || head.StatusCode != http.StatusOK {
		t.Errorf("the answer begins with %d at %q", head.StatusCode, index)
	}
	_, all := s.waiting(t, "/?wait=true&recursive=true&stream=true")
	s.must(t, "PUT", "/keys/foo-bar", "value=0")
	s.must(t, "PUT", "/keys/foo", "value=1")
	expect(t, "the wait", next(), `{action:set,node:{createdIndex:3,key:/foo,modifiedIndex:3,value:1}}`)
	expect(t, "its end", next(), "")
	s.must(t, "PUT", "/keys/foo", "value=2")
	_, next = s.waiting(t, "/foo?wait=true&waitIndex=4")
	changed := `{action:set,node:{createdIndex:3,key:/foo,modifiedIndex:4,value:2},prevNode:{createdIndex:3,key:/foo,modifiedIndex:3,value:1}}`
	expect(t, "a wait for the past", next(), changed)
	s.must(t, "PUT", "/keys/dir/sub/file", "value=3")
	s.must(t, "PUT", "/keys/dir/_hidden", "value=4")
	s.must(t, "DELETE", "/keys/dir?recursive=true", "")
	s.must(t, "PUT", "/keys/foo", "value=5 ttl=60")
	for _, want := range []string{
		`{action:set,node:{createdIndex:2,key:/foo-bar,modifiedIndex:2,value:0}}`,
		`{action:set,node:{createdIndex:3,key:/foo,modifiedIndex:3,value:1}}`,
		changed,
		`{action:set,node:{createdIndex:5,key:/dir/sub/file,modifiedIndex:5,value:3}}`,
		`{action:delete,node:{createdIndex:5,dir:true,key:/dir,modifiedIndex:7},prevNode:{createdIndex:5,dir:true,key:/dir,modifiedIndex:5}}`,
		`{action:set,node:{createdIndex:8,key:/foo,modifiedIndex:8,ttl:60,value:5},prevNode:{createdIndex:3,key:/foo,modifiedIndex:4,value:2}}`,
	} {
		expect(t, "the stream", all(), want)
	}
}

// curl -F sends a form in parts.
func TestV2FormInParts(t *testing.T) {
	s := serve(t, withV2)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	if err := errors.Join(form.WriteField("value", "a&b"), form.Close()); err != nil {
		t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://okapi/v2/keys/a", &body)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", form.FormDataContentType())
	status, got := answered(t, s.web(), request)
	if want := `{action:set,node:{createdIndex:2,key:/a,modifiedIndex:2,value:a\u0026b}}`; status != http.StatusCreated || got != want {
		t.Errorf("%d %s, want %s", status, got, want)
	}
}

// What one API writes, the others show at once, as the same node.
func TestV2AcrossServers(t *testing.T) {
	s := serve(t, withV2)
	s.apply(t, &command.SetLevel{Level: command.LevelNewest})
	_, next := s.waiting(t, "/app?wait=true&recursive=true&stream=true")
	zk := func(c command.Command) {
		t.Helper()
		s.replica.set(func() {
			if res := s.replica.applyAs(command.Caller{Session: 7}, c); res.Code != state.OK {
				t.Errorf("%T: %v", c, res.Code)
			}
		})
	}
	open := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	create := func(path, data string, flags int32) command.Command {
		return &command.Create{Path: path, Data: []byte(data), ACL: open, Flags: flags, TTL: command.NoTTL}
	}
	zk(&command.OpenSession{ID: 7, Timeout: 10_000})
	zk(create("/app", "", command.FlagPersistent))
	zk(create("/app/host", "up", command.FlagEphemeral))
	if _, err := s.kv.Put(t.Context(), &pb.PutRequest{Key: []byte("/zk/app/key"), Value: []byte("1")}); err != nil {
		t.Fatal(err)
	}
	s.must(t, "PUT", "/keys/app/host", "value=busy")
	_, body := s.ask(t, "GET", "/keys/app?sorted=true", "")
	expect(t, "the list", body, `{action:get,node:{createdIndex:2,dir:true,key:/app,modifiedIndex:2,nodes:[`+
		`{createdIndex:3,key:/app/host,modifiedIndex:5,ttl:10,value:busy},{createdIndex:4,key:/app/key,modifiedIndex:4,value:1}]}}`)
	zk(&command.SetData{Path: "/app/key", Data: []byte("2"), Version: 0})
	s.replica.set(func() {
		l, _ := s.replica.machine.View().Lease(7)
		s.replica.applyAs(command.Caller{}, &command.Expire{ID: 7, Generation: l.Generation, Term: s.replica.status.Term})
	})
	for _, want := range []string{
		`{action:set,node:{createdIndex:2,dir:true,key:/app,modifiedIndex:2}}`,
		`{action:set,node:{createdIndex:3,key:/app/host,modifiedIndex:3,value:up}}`,
		`{action:set,node:{createdIndex:4,key:/app/key,modifiedIndex:4,value:1}}`,
		`{action:set,node:{createdIndex:3,key:/app/host,modifiedIndex:5,value:busy},prevNode:{createdIndex:3,key:/app/host,modifiedIndex:3,value:up}}`,
		`{action:set,node:{createdIndex:4,key:/app/key,modifiedIndex:6,value:2},prevNode:{createdIndex:4,key:/app/key,modifiedIndex:4,value:1}}`,
		`{action:expire,node:{createdIndex:3,key:/app/host,modifiedIndex:7},prevNode:{createdIndex:3,key:/app/host,modifiedIndex:5,value:busy}}`,
	} {
		expect(t, "the wait", strings.Replace(next(), "ttl:10,", "", 1), want)
	}
}

// between is a replica where another client writes between the read and the write of the next request.
type between struct {
	*fakeReplica
	others []command.Command
}

func (b *between) Propose(ctx context.Context, c command.Caller, cmd command.Command) (state.Result, error) {
	if _, writes := cmd.(*command.Txn); writes {
		b.set(func() {
			for _, other := range b.others {
				b.applyAs(command.Caller{}, other)
			}
			b.others = nil
		})
	}
	return b.fakeReplica.Propose(ctx, c, cmd)
}

// A write only succeeds if the node is unchanged. If it has changed, the request is decided again, even if value and
// version are the same as before.
func TestV2AmongOthers(t *testing.T) {
	anyone := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	put := func(key, value string) command.Command {
		return &command.Put{Key: "/zk" + key, Value: []byte(value)}
	}
	for _, c := range []struct {
		name               string
		before             []command.Command
		others             []command.Command
		method, path, form string
		status             int
		want               string
	}{
		{
			"made anew", []command.Command{put("/a", "1")},
			[]command.Command{&command.Delete{Path: "/a", Version: -1}, &command.Create{Path: "/a", Data: []byte("1"), ACL: anyone, TTL: command.NoTTL}},
			"PUT", "/keys/a?prevIndex=2", "value=2", 412, `{cause:[2 != 4],errorCode:101,index:4,message:Compare failed}`,
		},
		{
			"made anew, and deleted here", []command.Command{put("/a", "1")},
			[]command.Command{&command.Delete{Path: "/a", Version: -1}, &command.Create{Path: "/a", Data: []byte("1"), ACL: anyone, TTL: command.NoTTL}},
			"DELETE", "/keys/a?prevIndex=2", "", 412, `{cause:[2 != 4],errorCode:101,index:4,message:Compare failed}`,
		},
		{
			"made by another", nil, []command.Command{put("/a", "1")},
			"PUT", "/keys/a?prevExist=false", "value=2", 412, `{cause:/a,errorCode:105,index:2,message:Key already exists}`,
		},
		{
			"a directory that has got data", nil, []command.Command{put("/a", "1")},
			"PUT", "/keys/a/b", "value=2", 400, `{cause:/a,errorCode:104,index:2,message:Not a directory}`,
		},
		{
			"a directory that is gone", []command.Command{put("/a/b", "1")}, []command.Command{&command.DeleteRange{Key: "/zk/a", End: "/zk/b"}},
			"PUT", "/keys/a/c", "value=2", 201, `{action:set,node:{createdIndex:4,key:/a/c,modifiedIndex:4,value:2}}`,
		},
		{
			"a file with a new child", []command.Command{put("/a", "1")}, []command.Command{put("/a/b", "1")},
			"DELETE", "/keys/a", "", 403, `{cause:/a,errorCode:102,index:3,message:Not a file}`,
		},
		{
			"an in-order key of another", []command.Command{put("/q/0000000007", "of ZooKeeper")}, []command.Command{put("/q/00000000000000000009", "1")},
			"POST", "/keys/q", "value=2", 201, `{action:create,node:{createdIndex:4,key:/q/00000000000000000010,modifiedIndex:4,value:2}}`,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			racing := &between{others: c.others}
			s := serve(t, func(o *Options) {
				racing.fakeReplica = o.Replica.(*fakeReplica)
				o.V2, o.Replica = true, racing
			})
			for _, cmd := range c.before {
				s.apply(t, cmd)
			}
			status, body := s.ask(t, c.method, c.path, c.form)
			if expect(t, c.path, body, c.want); status != c.status {
				t.Errorf("%d, want %d", status, c.status)
			}
		})
	}
}

// leaseEnder is a replica where all leases end before the first txn.
type leaseEnder struct {
	*fakeReplica
	ended bool
}

func (l *leaseEnder) Propose(ctx context.Context, c command.Caller, cmd command.Command) (state.Result, error) {
	if _, writes := cmd.(*command.Txn); writes && !l.ended {
		l.ended = true
		l.set(func() {
			for _, lease := range l.machine.View().Leases() {
				l.applyAs(command.Caller{}, &command.LeaseRevoke{ID: lease.ID})
			}
		})
	}
	return l.fakeReplica.Propose(ctx, c, cmd)
}

// A file whose new lease ends before the file is written gets another lease.
func TestV2LeaseEndsBeforeTheWrite(t *testing.T) {
	for _, form := range []string{"value=1 ttl=60", "dir=true ttl=60"} {
		ending := &leaseEnder{}
		s := serve(t, func(o *Options) {
			ending.fakeReplica = o.Replica.(*fakeReplica)
			o.V2, o.Replica = true, ending
		})
		s.must(t, "PUT", "/keys/a", form)
		if proposals, _ := s.replica.counts(); !ending.ended || proposals > 6 {
			t.Errorf("%s: %d proposals", form, proposals)
		}
	}
}

// failingTxns is a replica that answers each txn with an error. It applies the txn if the error allows that.
type failingTxns struct {
	*fakeReplica
	err error
}

func (f failingTxns) Propose(ctx context.Context, c command.Caller, cmd command.Command) (state.Result, error) {
	if _, isTxn := cmd.(*command.Txn); !isTxn {
		return f.fakeReplica.Propose(ctx, c, cmd)
	}
	if command.OutcomeOf(f.err).MayHaveTakenEffect() {
		_, _ = f.fakeReplica.Propose(ctx, c, cmd)
	}
	return state.Result{}, f.err
}

func TestV2KeepsTheLeaseAfterAnUnknownOutcome(t *testing.T) {
	for err, want := range map[error]int{context.Canceled: 1, command.TimedOut: 1, command.Unknown: 1, command.TooLarge: 0, command.Overloaded: 0} {
		for _, form := range []string{"value=1 ttl=60", "dir=true ttl=60"} {
			s := serve(t, func(o *Options) { o.V2, o.Replica = true, failingTxns{o.Replica.(*fakeReplica), err} })
			s.ask(t, "PUT", "/keys/a", form)
			status, _ := s.ask(t, "GET", "/keys/a", "")
			s.replica.set(func() {
				if leases := len(s.replica.machine.View().Leases()); leases != want || (status == http.StatusOK) != (want == 1) {
					t.Errorf("%s, %v: status %d and %d leases, want %d nodes and leases", form, err, status, leases, want)
				}
			})
		}
	}
}

// Leases that files no longer need are revoked, but not those with other keys.
func TestV2Leases(t *testing.T) {
	s := serve(t, withV2)
	s.grant(t, 5, 60)
	for _, key := range []string{"/zk/foreign", "plain"} {
		if _, err := s.kv.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Lease: 5}); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range []struct{ method, path, form string }{
		{"PUT", "/a", "value=1 ttl=60"}, {"PUT", "/a", "value=1 ttl=60"}, {"PUT", "/a", "value=1 ttl=70"}, {"PUT", "/a", "value=1"}, {"PUT", "/a", "value=1 ttl=60"}, {"DELETE", "/a", ""},
		{"PUT", "/b", "value=1 ttl=60"}, {"PUT", "/foreign", "value=1"}, {"DELETE", "/foreign", ""},
	} {
		s.must(t, r.method, "/keys"+r.path, r.form)
	}
	s.replica.set(func() {
		v := s.replica.machine.View()
		if leases := v.Leases(); len(leases) != 2 || len(v.LeaseKeys(5)) != 1 {
			t.Errorf("the leases are %v, want that of /b and 5, which has a plain key", leases)
		}
	})
}

// A wait may last longer than any request. It ends with its client, and with the server.
func TestV2WaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, withV2)
		head, next := s.waiting(t, "/a?wait=true&stream=true")
		time.Sleep(time.Hour) // of the bubble
		s.must(t, "PUT", "/keys/a", "value=1")
		expect(t, "the stream", next(), `{action:set,node:{createdIndex:2,key:/a,modifiedIndex:2,value:1}}`)
		head.Body.Close()
		synctest.Wait()
		s.replica.set(func() {
			if n := len(s.replica.feeds); n != 0 {
				t.Errorf("the client is gone, and %d subscribe to changes for it", n)
			}
		})
		_, next = s.waiting(t, "/a?wait=true")
		time.Sleep(time.Hour)
		start := time.Now()
		s.end()
		if expect(t, "the end", next(), ""); time.Since(start) >= 5*time.Second {
			t.Errorf("the server ended after %v", time.Since(start))
		}
	})
}

// An index whose history is gone gets error 401. A wait for a future index waits.
func TestV2WaitIndex(t *testing.T) {
	s := serve(t, withV2)
	s.must(t, "PUT", "/keys/a", "value=1")
	_, next := s.waiting(t, "/a?wait=true&waitIndex=4")
	s.must(t, "PUT", "/keys/a", "value=2")
	s.must(t, "PUT", "/keys/a", "value=3")
	expect(t, "the wait", next(), `{action:set,node:{createdIndex:2,key:/a,modifiedIndex:4,value:3},prevNode:{createdIndex:2,key:/a,modifiedIndex:3,value:2}}`)
	// in ms; each command takes one
	s.replica.set(func() { s.replica.restart(&command.Settings{TreePrefix: "/zk", TreeHistory: 3}) })
	for range 10 {
		s.must(t, "PUT", "/keys/a", "value=1")
	}
	status, body := s.ask(t, "GET", "/keys/a?wait=true&waitIndex=2", "")
	want := regexp.MustCompile(`^{cause:the requested history has been cleared \[\d+/2\],errorCode:401,index:11,message:The event in requested index is outdated and cleared}$`)
	if status != http.StatusBadRequest || !want.MatchString(body) {
		t.Errorf("an old index: %d %s", status, body)
	}
}

// If znodes are not keys, this API cannot work, and its answers say so.
func TestV2WithoutTree(t *testing.T) {
	s := serve(t, withV2)
	s.replica.set(func() { s.replica.restart(&command.Settings{}) })
	for _, path := range []string{"/keys/a", "/keys/a?wait=true"} {
		if status, body := s.ask(t, "GET", path, ""); status != http.StatusInternalServerError || !strings.Contains(body, "--tree-prefix") {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
}

// TestV2ErrorsOfOtherServices checks which error of the version 2 API stands for an error of another service.
func TestV2ErrorsOfOtherServices(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{rpctypes.ErrGRPCNoLeader, "301 etcdserver: no leader 7"}, {rpctypes.ErrGRPCLeaderChanged, "301 etcdserver: leader changed 7"}, {rpctypes.ErrGRPCRequestTooLarge, "210 etcdserver: request is too large 7"},
		{rpctypes.ErrGRPCEmptyKey, "209 etcdserver: key is not provided 7"}, {rpctypes.ErrGRPCLeaseExist, "209 etcdserver: lease already exists 7"}, {rpctypes.ErrGRPCTimeout, "300 etcdserver: request timed out 7"},
		{rpctypes.ErrGRPCPermissionDenied, "110 Insufficient credentials 0"}, {rpctypes.ErrGRPCUserEmpty, "110 Insufficient credentials 0"}, {rpctypes.ErrGRPCUserNotFound, "110 Insufficient credentials 0"},
		{rpctypes.ErrGRPCInvalidAuthToken, "110 Insufficient credentials 0"}, {rpctypes.ErrGRPCAuthFailed, "110 Insufficient credentials 0"}, {errNoPassword, "110 Insufficient credentials 0"},
		{fmt.Errorf("write: %w", v2.NewError(v2.NotFile, "/a", 5)), "102 /a 5"}, {errors.New("disk on fire"), "300 disk on fire 7"},
	} {
		e := v2Error(c.err, 7)
		if got := fmt.Sprint(e.Code, " ", e.Cause, " ", e.Index); got != c.want {
			t.Errorf("%v: %s, want %s", c.err, got, c.want)
		}
	}
}

// TestV2LeaseIDsThatAreTaken checks that a file with a TTL gets another lease if the drawn id is in use.
func TestV2LeaseIDsThatAreTaken(t *testing.T) {
	s := serve(t, func(o *Options) {
		withV2(o)
		o.Random = bytes.NewReader([]byte{0, 0, 0, 1, 0, 0, 0, 2})
	})
	s.grant(t, fileLeases|1, 60)
	s.must(t, "PUT", "/keys/a", "value=1 ttl=60")
	s.replica.set(func() {
		if keys := s.replica.machine.View().LeaseKeys(fileLeases | 2); len(keys) != 1 {
			t.Errorf("the second lease has the keys %v", keys)
		}
	})
}

const fixedTTL = `{cause:/late: okapi: the TTL of a directory cannot be raised or removed,errorCode:209,index:7,message:Invalid field}`
