package conformance

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/test/harness"
)

// post is a request to the JSON gateway. In its body, 'text' is replaced by the text in base64, as JSON has it, LEASE
// by the last granted lease, and TOKEN, also in headers, by the last token.
type post struct {
	path, body string
	// method is POST unless it is set.
	method string
	// headers are "name: value", one a line.
	headers string
	// lines is how many lines of the answer to read before the client closes the connection; 0 to read the whole
	// answer.
	lines int
}

// TestGateway sends the same requests to the JSON gateways of etcd and okapi, and compares the answers. A second etcd
// gets them too: if two etcds differ, the comparison is wrong.
func TestGateway(t *testing.T) {
	harness.RequireEtcd(t, tools)
	etcd, other, okapi := &poster{member: startEtcd(t)}, &poster{member: startEtcd(t)}, &poster{member: startOkapi(t)}
	posts := slices.Concat(keyPosts(), oddPosts(), txnPosts(), leasePosts(), watchPosts(), memberPosts(), queuePosts(), authPosts())
	for _, p := range posts {
		want := etcd.send(t, p)
		if diff := cmp.Diff(want, other.send(t, p)); diff != "" {
			t.Errorf("two etcds differ, %s %s:\n%s", p.path, p.body, diff)
		}
		if diff := cmp.Diff(want, okapi.send(t, p)); diff != "" {
			t.Errorf("%s %s: -etcd +okapi:\n%s", p.path, p.body, diff)
		}
	}
	t.Logf("%d requests", len(posts))
}

// TestGatewayClients runs what users of etcd3gw and Patroni do. Both come from pip.
func TestGatewayClients(t *testing.T) {
	harness.RequireEtcd(t, tools)
	packages := harness.RequirePackages(t, "gateway")
	both := []string{"etcd=" + startEtcd(t).Client, "okapi=" + startOkapi(t).Client}
	runScenarios(t, "etcd3gw and Patroni", both, "env", "PYTHONPATH="+packages, "python3", "clients/gateway_scenarios.py")
}

// poster sends requests to one server.
type poster struct {
	member       *harness.Member
	lease, token string
}

// reply is the answer of a server. The lines of the body are JSON in a standard form, with values that may differ
// replaced.
type reply struct {
	Status int
	Header http.Header
	Lines  []string
}

// send sends a request.
func (s *poster) send(t *testing.T, p post) reply {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), lineTimeout)
	defer cancel()
	named := strings.NewReplacer("LEASE", s.lease, "TOKEN", s.token)
	body := quoted.ReplaceAllStringFunc(named.Replace(p.body), func(text string) string {
		return `"` + base64.StdEncoding.EncodeToString([]byte(strings.Trim(text, "'"))) + `"`
	})
	if p.method == "" {
		p.method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, p.method, "http://"+s.member.Client+p.path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for header := range strings.Lines(p.headers) {
		name, value, _ := strings.Cut(strings.TrimSpace(header), ": ")
		request.Header.Set(name, named.Replace(value))
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		t.Fatalf("%s %s: %v", p.path, p.body, err)
	}
	defer response.Body.Close()
	out := reply{Status: response.StatusCode, Header: response.Header}
	for _, name := range others {
		out.Header.Del(name)
	}
	for reader := bufio.NewReader(response.Body); p.lines == 0 || len(out.Lines) < p.lines; {
		line, err := reader.ReadString('\n')
		if line != "" {
			out.Lines = append(out.Lines, s.mask(line))
		}
		if err != nil {
			if err != io.EOF {
				t.Errorf("%s %s: %v after %q", p.path, p.body, err, out.Lines)
			}
			break
		}
	}
	return out
}

// others are the headers that are not compared: the time, the length (protojson adds spaces at random), and one that
// only etcd has.
var others = []string{"Date", "Content-Length", "Grpc-Metadata-Content-Type"}

var quoted = regexp.MustCompile(`'[^']*'`)

// mask puts a line into its standard form, and remembers leases and tokens.
func (s *poster) mask(line string) string {
	var parsed any
	decoder := json.NewDecoder(strings.NewReader(line))
	decoder.UseNumber()
	if decoder.Decode(&parsed) != nil {
		return line
	}
	if answer, ok := parsed.(map[string]any); ok {
		if token, ok := answer["token"].(string); ok {
			s.token = token
		}
		if lease, ok := answer["ID"].(string); ok {
			s.lease = lease
		}
	}
	text, err := json.Marshal(masked(parsed))
	if err != nil {
		return line
	}
	return strings.NewReplacer(s.member.Client, "<client>", s.member.Peer, "<peer>", `"`+s.member.Name+`"`, `"<name>"`,
		"stream terminated by RST_STREAM with error code: CANCEL", "context deadline exceeded", // etcd says either
		"proto:\u00a0", "proto: ", // package proto uses one or the other, depending on the program
	).Replace(string(text))
}

// changing are the fields whose values differ between two etcds: ids, terms, hashes, sizes and times.
var changing = []string{
	"cluster_id", "member_id", "raft_term", "ID", "lease", "leader", "token", "hash", "version", "storageVersion",
	"dbSize", "dbSizeInUse", "dbSizeQuota", "raftIndex", "raftAppliedIndex", "raftTerm",
}

// masked replaces values that may differ. Versions of keys, which are also numbers, are kept.
func masked(v any) any {
	switch v := v.(type) {
	case map[string]any:
		_, ofKey := v["mod_revision"]
		_, ofLease := v["grantedTTL"] // in that case the TTL is the remaining time
		for name, value := range v {
			if slices.Contains(changing, name) && !(ofKey && name == "version") || ofLease && name == "TTL" {
				v[name] = "<" + name + ">"
				continue
			}
			v[name] = masked(value)
		}
	case []any:
		for i := range v {
			v[i] = masked(v[i])
		}
	}
	return v
}

// at returns a request with each body to one path.
func at(path string, bodies ...string) []post {
	var out []post
	for _, body := range bodies {
		out = append(out, post{path: path, body: body})
	}
	return out
}

func keyPosts() []post {
	return slices.Concat(
		at("/v3/kv/put", `{"key":'a',"value":'1'}`, `{"key":'a',"value":'2',"prev_kv":true}`, `{"key":'b',"value":'3',"prevKv":true}`, `{"key":'c'}`,
			`{"key":'b',"ignore_value":true}`, `{"key":'b',"ignoreValue":true,"value":'x'}`, `{"key":'none',"ignore_value":true}`,
			`{"key":'e',"value":'`+strings.Repeat("x", 1600<<10)+`'}`, `{"key":'e',"value":'`+strings.Repeat("x", 2200<<10)+`'}`,
			`{"key":'d',"lease":"123"}`, `{"key":'d',"lease":123}`, `{"value":'1'}`, ``),
		at("/v3/kv/range", `{"key":'a'}`, `{"key":'none'}`, `{"key":'a',"range_end":'z'}`, `{"key":'a',"rangeEnd":'z',"limit":"2"}`, `{"key":'a',"range_end":'z',"limit":2}`,
			`{"key":"AA==","range_end":"AA=="}`, `{"key":"AA","range_end":"AA"}`, `{"key":'a',"range_end":'z',"count_only":true}`, `{"key":'a',"range_end":'z',"keysOnly":true}`,
			`{"key":'a',"range_end":'z',"sort_order":"DESCEND","sort_target":"MOD"}`, `{"key":'a',"range_end":'z',"sort_order":2,"sort_target":3}`,
			`{"key":'a',"range_end":'z',"sort_order":"SIDEWAYS"}`, `{"key":'a',"range_end":'z',"sort_order":7}`, `{"key":'a',"revision":2}`, `{"key":'a',"revision":"1000"}`,
			`{"key":'a',"serializable":true}`, `{"key":'a',"min_mod_revision":"3"}`, `{}`),
		at("/v3/kv/deleterange", `{"key":'none'}`, `{"key":'b',"prev_kv":true}`, `{"key":'c'}`, `{}`),
		at("/v3/kv/compaction", `{"revision":"3"}`, `{"revision":"3"}`, `{"revision":"1000"}`, `{"revision":"4","physical":true}`),
		at("/v3/kv/range", `{"key":'a',"revision":"2"}`),
	)
}

// oddPosts are invalid and unusual requests.
func oddPosts() []post {
	return slices.Concat(
		at("/v3/kv/range", `null`, `[]`, `7`, `"a"`, `{`, `nonsense`, `{"key":'a'} and more`, `{"key":'a'}{"key":'b'}`, `{"key":'a',"unknown":[1,{"x":null}]}`, `{"key":"*"}`, `{"key":5}`,
			`{"key":"-_-_"}`, `{"key":"+/+/"}`, `{"key":null}`, `{"key":'a',"key":'b'}`, `{"key":'a',"limit":"x"}`, `{"key":'a',"limit":1.5}`, `{"key":'a',"limit":1e1}`,
			`{"key":'a',"limit":"99999999999999999999"}`, `{"key":'a',"limit":""}`, `{"key":'a',"serializable":"true"}`, strings.Repeat(`[`, 11000)),
		at("/v3/nothing", `{}`), at("/v3/", `{}`), at("/v3", `{}`), at("/v3/kv/range/", `{"key":'a'}`), at("/v3beta/kv/range", `{"key":'a'}`), at("/v3alpha/kv/range", `{"key":'a'}`),
		at("/v3/kv/range?key=x", `{"key":'a'}`),
		[]post{
			{path: "/version", method: "GET"}, {path: "/health", method: "GET"}, {path: "/v2/keys", method: "GET"},
			{path: "/v3/kv/range", method: "GET"}, {path: "/v3/kv/range", method: "PUT", body: `{"key":'a'}`}, {path: "/v3/kv/range", method: "HEAD"}, {path: "/v3/watch", method: "GET"},
			{path: "/v3/kv/range", method: "OPTIONS", headers: "Origin: http://a"}, {path: "/health", method: "OPTIONS"}, {path: "/health", method: "GET", headers: "Origin: http://a"},
			{path: "/v3/kv/range", body: `{"key":'a'}`, headers: "Content-Type: application/x-www-form-urlencoded"},
			{path: "/v3/kv/range", body: `{"key":'a'}`, headers: "Content-Type: application/x-www-form-urlencoded\nX-HTTP-Method-Override: GET"},
			{path: "/v3/kv/range", body: `{"key":'a'}`, headers: "Content-Type: text/plain\nAccept: text/plain"},
			{path: "/v3/kv/range", body: `{"key":'a'}`, headers: "TE: trailers"},
			{path: "/v3/kv/range", body: `{"key":'a'}`, headers: "Grpc-Timeout: nonsense"}, {path: "/v3/kv/range", body: `{"key":'a'}`, headers: "Grpc-Timeout: 10S"},
			{path: "/v3/kv/range", body: `{"key":'a'}`, headers: "Grpc-Metadata-Hasleader: true\nGrpc-Metadata-Client-Api-Version: 3.7.0"},
			{path: "/v3/kv/range", body: `{"key":'a'}`, headers: "Authorization: nobody's"},
		},
	)
}

func txnPosts() []post {
	return at("/v3/kv/txn",
		`{}`,
		`{"compare":[{"key":'a',"target":"VALUE","result":"EQUAL","value":'2'}],"success":[{"request_put":{"key":'a',"value":'3'}},{"request_range":{"key":'a'}}],"failure":[]}`,
		`{"compare":[{"key":'a',"target":"CREATE","createRevision":"0"}],"success":[{"requestPut":{"key":'a',"value":'4'}}],"failure":[{"requestRange":{"key":'a'}},{"requestDeleteRange":{"key":'none',"prevKv":true}}]}`,
		`{"compare":[{"key":'a',"target":3,"result":1,"value":'0'}],"success":[{"request_delete_range":{"key":'a',"prev_kv":true}}]}`,
		`{"compare":[{"target":"CREATE","key":'a',"create_revision":"0"}],"success":[{"request_put":{"key":'a',"value":'5'}}],"failure":[{"request_txn":{"compare":[{"target":"VERSION","key":'a',"result":"GREATER","version":"7"}],"failure":[{"request_range":{"key":'a'}}]}}]}`,
		`{"compare":[{"target":"CREATE","key":'a',"create_revision":"0"}],"failure":[{"request_txn":{"compare":[{"target":"VERSION","key":'a',"result":"GREATER","version":"7"}],"failure":[{"request_range":{"key":'a'}}]}}]}`,
		`{"success":[{"request_put":{"key":'a'}},{"request_put":{"key":'a'}}]}`,
		`{"success":[{"request_put":{"key":'a'},"request_range":{"key":'a'}}]}`,
		`{"success":[{"request_put":{"key":'a',"lease":"77"}}]}`,
		`{"success":[`+strings.TrimSuffix(strings.Repeat(`{"request_range":{"key":'a'}},`, 129), ",")+`]}`,
		`{"success":[{}]}`,
	)
}

func leasePosts() []post {
	return slices.Concat(
		at("/v3/lease/grant", `{"TTL":"1000"}`, `{"TTL":1000,"ID":"777"}`, `{"TTL":1000,"ID":"777"}`, `{"TTL":"10000000000"}`, `{"ttl":5}`),
		at("/v3/kv/put", `{"key":'l/a',"lease":"777"}`),
		at("/v3/lease/keepalive", `{"ID":"777"}`, `{"ID":"777"}{"ID":"778"}
			{"ID":777}`, `{"ID":"778"}`, `{"ID":"777"} nonsense`, ``, `{}`),
		at("/v3/lease/timetolive", `{"ID":"777"}`, `{"ID":"778"}`), at("/v3/kv/lease/timetolive", `{"ID":"777","keys":true}`),
		at("/v3/kv/put", `{"key":'l/b',"lease":777}`),
		at("/v3/lease/revoke", `{"ID":"778"}`), at("/v3/kv/lease/revoke", `{"ID":"777"}`, `{"ID":"777"}`),
		at("/v3/kv/range", `{"key":'l/',"range_end":'l0'}`), at("/v3/kv/lease/revoke", `{"ID":"LEASE"}`), at("/v3/lease/grant", `{"TTL":"100"}`),
		at("/v3/lease/leases", `{}`), at("/v3/kv/lease/leases", ``), at("/v3/lease/revoke", `{"ID":"LEASE"}`),
	)
}

func watchPosts() []post {
	const path = "/v3/watch"
	return slices.Concat(
		at("/v3/kv/put", `{"key":'w/a',"value":'1'}`, `{"key":'w/b',"value":'2'}`, `{"key":'w/a',"value":'3'}`), at("/v3/kv/deleterange", `{"key":'w/a'}`),
		[]post{
			{path: path, body: `{"create_request":{"key":'w/a',"start_revision":"12"}}`, lines: 2},
			{path: path, body: `{"createRequest":{"key":'w/',"rangeEnd":'w0',"startRevision":12,"prevKv":true}}`, lines: 2},
			{path: path, body: `{"create_request":{"key":'w/',"range_end":'w0',"start_revision":"12","filters":["NOPUT"]}}`, lines: 2},
			{path: path, body: `{"create_request":{"key":'w/',"watch_id":"7"}}{"create_request":{"key":'w/',"watch_id":"7"}}{"cancel_request":{"watch_id":"7"}}`, lines: 3},
			{path: path, body: `{"create_request":{"key":'w/',"start_revision":"1"}}`, lines: 2},
			{path: path, body: `{"create_request":{"key":'w/',"start_revision":"-1"}}`, lines: 1},
			{path: path, body: `{"create_request":{"key":'x',"range_end":'w'}}`, lines: 1},
			{path: "/v3beta/watch", body: `{"create_request":{}}`, lines: 1},
			{path: path, body: `{"create_request":{"key":'w/'}} nonsense`, lines: 1},
			{path: path, body: `{"create_request":{"key":'w/'}}`, headers: "Grpc-Timeout: 300m", lines: 2},
			{path: path, body: `nonsense`, headers: "Grpc-Timeout: 300m"},
			{path: path, headers: "Grpc-Timeout: 300m"},
		},
	)
}

func memberPosts() []post {
	return slices.Concat(
		at("/v3/cluster/member/list", `{}`, `{"linearizable":true}`, ``), at("/v3/cluster/member/add", `{"peerURLs":["nonsense"]}`, `{}`),
		at("/v3/cluster/member/remove", `{"ID":"5"}`), at("/v3/cluster/member/update", `{"ID":"5","peerURLs":["http://127.0.0.1:1"]}`), at("/v3/cluster/member/promote", `{"ID":"5"}`),
		at("/v3/maintenance/status", `{}`), at("/v3/maintenance/alarm", `{}`, `{"action":"ACTIVATE","memberID":"5","alarm":"NOSPACE"}`, `{"action":"GET","alarm":"CORRUPT"}`, `{"action":"DEACTIVATE","memberID":"5","alarm":1}`),
		at("/v3/maintenance/hash", `{}`), at("/v3/maintenance/hashkv", `{}`, `{"revision":"1000"}`), at("/v3/maintenance/defragment", `{}`),
		at("/v3/maintenance/transfer-leadership", `{"targetID":"5"}`),
	)
}

func queuePosts() []post {
	return slices.Concat(
		at("/v3/lease/grant", `{"TTL":1000,"ID":"777"}`),
		at("/v3/lock/lock", `{"name":'m',"lease":"777"}`, `{"name":'m',"lease":777}`, `{"name":'m',"lease":"5"}`), at("/v3/lock/unlock", `{"key":'m/309'}`, `{"key":'m/309'}`, `{}`),
		at("/v3/election/leader", `{"name":'n'}`), at("/v3/election/campaign", `{"name":'n',"lease":"777","value":'x'}`), at("/v3/election/leader", `{"name":'n'}`),
		[]post{{path: "/v3/election/observe", body: `{"name":'n'}`, lines: 1}},
		at("/v3/election/proclaim", `{}`, `{"leader":{"name":'n',"key":'n/309',"rev":"1","lease":"777"},"value":'y'}`),
		at("/v3/election/resign", `{}`, `{"leader":{"name":'n',"key":'n/309',"rev":"1","lease":"777"}}`), at("/v3/lease/revoke", `{"ID":"777"}`),
	)
}

func authPosts() []post {
	as := func(token string, posts []post) []post {
		for i := range posts {
			posts[i].headers = "Authorization: " + token
		}
		return posts
	}
	return slices.Concat(
		at("/v3/auth/status", `{}`), at("/v3/auth/authenticate", `{"name":"root","password":"x"}`), at("/v3/auth/enable", `{}`),
		at("/v3/auth/user/add", `{"name":"root","password":"secret"}`, `{"name":"root"}`, `{"name":"ann","password":"secret"}`, `{"name":""}`), at("/v3/auth/role/add", `{"name":"root"}`, `{"name":"reader"}`),
		at("/v3/auth/role/grant", `{"name":"reader","perm":{"permType":"READ","key":'a',"range_end":'c'}}`), at("/v3/auth/role/get", `{"role":"reader"}`, `{"role":"none"}`),
		at("/v3/auth/user/grant", `{"user":"root","role":"root"}`, `{"user":"ann","role":"reader"}`, `{"user":"ann","role":"none"}`), at("/v3/auth/user/get", `{"name":"ann"}`),
		at("/v3/auth/enable", `{}`), at("/v3/kv/range", `{"key":'a'}`), at("/v3/kv/put", `{"key":'a'}`), at("/v3/auth/user/list", `{}`),
		at("/v3/auth/authenticate", `{"name":"ann","password":"wrong"}`, `{"name":"ann","password":"secret"}`),
		as("TOKEN", at("/v3/kv/range", `{"key":'a'}`, `{"key":'x'}`)), as("Bearer TOKEN", at("/v3/kv/range", `{"key":'a'}`)), as("Basic TOKEN", at("/v3/kv/range", `{"key":'a'}`)),
		as("TOKEN", at("/v3/kv/put", `{"key":'a'}`)), as("TOKEN", at("/v3/auth/user/list", `{}`)), as("TOKEN", at("/v3/auth/disable", `{}`)), as("nonsense", at("/v3/maintenance/status", `{}`)),
		[]post{{path: "/v3/watch", body: `{"create_request":{"key":'a'}}`, lines: 1}, {path: "/v3/watch", body: `{"create_request":{"key":'x'}}`, headers: "Authorization: TOKEN", lines: 1}},
		at("/v3/maintenance/snapshot", `{}`), at("/v3/lease/keepalive", `{"ID":"1"}`),
		at("/v3/auth/authenticate", `{"name":"root","password":"secret"}`), as("TOKEN", at("/v3/auth/user/list", `{}`)), as("TOKEN", at("/v3/auth/role/list", `{}`)),
		as("TOKEN", at("/v3/auth/role/revoke", `{"role":"reader","key":'a',"range_end":'c'}`)), as("TOKEN", at("/v3/auth/user/revoke", `{"name":"ann","role":"reader"}`)),
		as("TOKEN", at("/v3/auth/user/changepw", `{"name":"ann","password":"other"}`)), as("TOKEN", at("/v3/auth/user/delete", `{"name":"ann"}`)), as("TOKEN", at("/v3/auth/role/delete", `{"role":"reader"}`)),
		as("TOKEN", at("/v3/auth/disable", `{}`)),
	)
}
