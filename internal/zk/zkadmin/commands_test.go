package zkadmin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// member is a Member that consists of a machine and the answers to words; it is also a Tree.
type member struct {
	t        *testing.T
	words    map[string]string
	ensemble Ensemble
	machine  *state.Machine
	index    uint64

	restored string
	who      command.Caller
	noFile   bool // there is no snapshot, and none can be made
}

func newMember(t *testing.T) *member {
	m := &member{t: t, ensemble: Ensemble{Serves: true, Zxid: 0x100000002}, machine: state.New(1)}
	m.must(&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", TreeHistory: 600_000}})
	m.must(&command.OpenSession{ID: 7, Timeout: 10_000})
	m.words = map[string]string{
		"conf": "clientPort=2181\ndataDir=/d\ntickTime=2000\nserverId=1\n", "dirs": "datadir_size: 3\nlogdir_size: 4\n", "crst": "Connection stats reset.\n", "srst": "Server stats reset.\n",
		"mntr": "zk_version\t3.9.4-a, built on\nzk_server_state\tleader\nzk_avg_latency\t0.5\nzk_packets_sent\t7\nzk_znode_count\t5\nzk_num_alive_connections\t2\n",
		"envi": "Environment:\nzookeeper.version=3.9\nhost.name=h\nos.version=6\nos.name=Linux\n", "gtmk": "306", "isro": "ro", "stmk": "7", "hash": "100000080: 5\n100000101: -7\n",
		"cons0": " /10.0.0.7:40112[1](queued=1,recved=12,sent=11,sid=0xffffffffffffffff,lop=GETD,est=5,to=30000,lcxid=0xb,lzxid=0x10,lresp=6,llat=0,minlat=1,avglat=2,maxlat=3)\n" +
			" /10.0.0.7:40113[0](queued=0,recved=1,sent=0)\n\n",
		"cons1": " /[0:0:0:0:0:0:0:1]:5[5](queued=0,recved=1,sent=0)\n\n",
		"wchs":  "2 connections watching 3 paths\nTotal watches:4\n", "wchc": "0x7\n\t/a\n\t/b\n0x8\n\t/a\n\n", "wchp": "/a\n\t0x7\n\t0x8\n/b\n\t0x7\n\n",
	}
	return m
}

func (m *member) must(c command.Command) {
	m.t.Helper()
	m.as(command.Caller{}, c)
}

func (m *member) as(who command.Caller, c command.Command) {
	m.t.Helper()
	m.index++
	var out state.Output
	m.machine.Apply(&state.Entry{Index: m.index, Term: 1, Batch: command.Batch{Time: 1, Proposals: []command.Proposal{{Caller: who, Command: c}}}}, &out, nil)
	if r := out.Results[0]; r.Code != state.OK {
		m.t.Fatalf("%T: %v %s", c, r.Code, r.Detail)
	}
}

func (m *member) WriteWord(_ context.Context, word string, send func(piece []byte) error) error {
	text, known := m.words[word]
	if name := word[:4]; !known && name == "stmk" {
		text, known = m.words[name], true
	}
	if !known {
		return errors.New("no such word: " + word)
	}
	half := len(text) / 2 // a line comes in two pieces
	return errors.Join(send([]byte(text[:half])), send([]byte(text[half:])))
}

func (m *member) Read(fn func(v state.View)) { fn(m.machine.View()) }
func (m *member) Ensemble() Ensemble         { return m.ensemble }
func (m *member) Expiries(context.Context) (map[int64]int64, error) {
	return map[int64]int64{7: 99}, nil
}
func (m *member) LastSnapshot() (zxid int64, written time.Time) {
	if m.noFile {
		return 0, time.Time{}
	}
	return 0x1f, time.Unix(5, 0)
}
func (m *member) Save(context.Context) (*Snapshot, error) {
	if m.noFile {
		return nil, errors.New("no space")
	}
	return &Snapshot{io.NopCloser(strings.NewReader("ZKSN")), 4, 0x1f}, nil
}

func (m *member) Restore(_ context.Context, who command.Caller, from io.Reader) (*Restored, error) {
	b, err := io.ReadAll(from)
	if m.restored, m.who = string(b), who; m.restored != "ZKSN" {
		err = errors.New("it is no snapshot")
	}
	return &Restored{Zxid: 0x20, Created: 3}, err
}

// server returns a server that allows everything.
func (m *member) server() *Server {
	return New(Options{Member: m, Tree: m, Path: "/commands", IdleTimeout: time.Minute, Config: "clientPort=1\nssl.keyStore.password = abc\n# a password\n", Digests: auth.Digests{Super: auth.Digests{}.Identity("super:pw").ID}})
}

// ask sends a request from this machine.
func (s *Server) ask(t *testing.T, method, path, body string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost:8080"+path, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:5"
	for i := 0; i < len(headers); i += 2 {
		if headers[i] == "from" {
			r.RemoteAddr = headers[i+1]
		} else if headers[i] == "Host" {
			r.Host = headers[i+1]
		} else {
			r.Header.Set(headers[i], headers[i+1])
		}
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

// TestCommands: names and fields are those of ZooKeeper's AdminServer. test/conformance compares the answers with those
// of a real one.
func TestCommands(t *testing.T) {
	m := newMember(t)
	m.as(command.Caller{Protocol: command.ZooKeeper, Session: 7, Generation: 1, Sequence: 1}, &command.Create{
		Path: "/e", Flags: command.FlagEphemeral, TTL: command.NoTTL, ACL: []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}},
	})
	s := m.server()
	for path, want := range map[string]string{
		"ruok": `"command":"ruok"`, "isro": `"read_only":true,"command":"is_read_only"`,
		"config":           `"client_port":2181,"data_dir":"/d","tick_time":2000,"server_id":1,"command":"configuration"`,
		"mntr":             `"version":"3.9.4-a, built on","server_state":"leader","avg_latency":0.5,"packets_sent":7,"znode_count":5,"num_alive_connections":2,"command":"monitor"`,
		"env":              `"zookeeper.version":"3.9","host.name":"h","os.version":"6","os.name":"Linux","command":"environment"`,
		"sysp":             `"os.name":"Linux","os.version":"6","command":"system_properties"`,
		"gtmk":             `"tracemask":306,"command":"get_trace_mask"`,
		"stmk?traceMask=7": `"tracemask":7,"command":"set_trace_mask"`,
		"hash":             `"digests":[{"zxid":4294967424,"digest":5,"digest_version":1},{"zxid":4294967553,"digest":-7,"digest_version":1}],"command":"hash"`,
		"icfg":             `"initial_configuration":"clientPort=1\nssl.keyStore.password = ***\n# a password\n","command":"initial_configuration"`,
		"lsnp":             `"zxid":"1f","timestamp":5,"command":"last_snapshot"`,
		"wchs":             `"num_connections":2,"num_paths":3,"num_total_watches":4,"command":"watch_summary"`,
		"wchc":             `"session_id_to_watched_paths":{"7":["/a","/b"],"8":["/a"]},"command":"watches"`,
		"wchp":             `"path_to_session_ids":{"/a":[7,8],"/b":[7]},"command":"watches_by_path"`,
		"voting_view":      `"current_config":{},"command":"voting_view"`, "zabstate": `"voting":false,"zabstate":"","command":"zabstate"`,
		"dump": `"expiry_time_to_session_ids":{"99":[7]},"session_id_to_ephemeral_paths":{"7":["/e"]},"command":"dump"`,
		"cons": `"connections":[{"remote_socket_address":"10.0.0.7:40112","interest_ops":1,"outstanding_requests":1,"packets_received":12,"packets_sent":11,` +
			`"session_id":-1,"last_operation":"GETD","established":5,"session_timeout":30000,"last_cxid":11,"last_zxid":16,"last_response_time":6,"last_latency":0,"min_latency":1,"avg_latency":2,"max_latency":3},` +
			`{"remote_socket_address":"10.0.0.7:40113","interest_ops":0,"outstanding_requests":0,"packets_received":1,"packets_sent":0,` +
			`"session_id":0,"last_operation":"NA","established":0,"session_timeout":0,"last_cxid":-1,"last_zxid":0,"last_response_time":0,"last_latency":0,"min_latency":0,"avg_latency":0,"max_latency":0}],` +
			`"secure_connections":[{"remote_socket_address":"[0:0:0:0:0:0:0:1]:5","interest_ops":5,"outstanding_requests":0,"packets_received":1,"packets_sent":0,` +
			`"session_id":0,"last_operation":"NA","established":0,"session_timeout":0,"last_cxid":-1,"last_zxid":0,"last_response_time":0,"last_latency":0,"min_latency":0,"avg_latency":0,"max_latency":0}],"command":"connections"`,
	} {
		w := s.ask(t, "GET", "/commands/"+path, "")
		var compact bytes.Buffer
		if err := json.Compact(&compact, w.Body.Bytes()); err != nil {
			t.Errorf("%s: %v: %s", path, err, w.Body)
		}
		if diff := cmp.Diff("{"+want+`,"error":null}`, compact.String()); diff != "" || w.Code != 200 || w.Header().Get("Content-Type") != "application/json" {
			t.Errorf("%s: status %d, %s", path, w.Code, diff)
		}
	}
	if kind := s.ask(t, "GET", "/commands", "").Header().Get("Content-Type"); kind != "text/html; charset=utf-8" {
		t.Errorf("the list has the type %q", kind)
	}
	if list := s.ask(t, "GET", "/commands", "").Body.String(); strings.Count(list, "<a href=") != 28 || !strings.Contains(list, `<a href="/commands/monitor">monitor</a>`) {
		t.Errorf("the list is %s", list)
	}
	if text := s.ask(t, "GET", "/commands/isro", "").Body.String(); text != "{\n  \"read_only\" : true,\n  \"command\" : \"is_read_only\",\n  \"error\" : null\n}" {
		t.Errorf("not as ZooKeeper prints it: %s", text)
	}
}

// TestFailures: errors are reported as by ZooKeeper.
func TestFailures(t *testing.T) {
	m := newMember(t)
	s := m.server()
	for _, c := range []struct {
		method, path string
		status       int
		want         string
	}{
		{"GET", "/commands/nosuch", 200, `"error" : "Unknown command: nosuch"`},
		{"GET", "/commands/ruok/", 200, `"error" : "Unknown command: ruok/"`},
		{"GET", "/commands/leader", 200, `"error" : "server is not initialized"`},
		{"GET", "/commands/stmk", 200, `"error" : "setTraceMask requires long traceMask argument"`},
		{"GET", "/commands/stmk?traceMask=x", 200, `"error" : "setTraceMask requires long traceMask argument, got x"`},
		{"PUT", "/commands/ruok", 405, ""}, {"POST", "/commands/ruok", 405, "wants another method: GET"},
		{"GET", "/", 404, ""}, {"GET", "/commandsx", 404, ""}, {"HEAD", "/commands/ruok", 200, ""},
	} {
		if w := s.ask(t, c.method, c.path, ""); w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s %s: status %d, %s", c.method, c.path, w.Code, w.Body)
		}
	}
	if allow := s.ask(t, "PUT", "/commands/ruok", "").Header().Get("Allow"); allow != "GET, HEAD, POST" {
		t.Errorf("it allows %q", allow)
	}
	delete(m.words, "dirs")
	delete(m.words, "isro")
	for path, want := range map[string]string{"dirs": "no such word: dirs", "srvr": "no such word: dirs", "isro": "no such word: isro"} { // the first error
		if w := s.ask(t, "GET", "/commands/"+path, ""); w.Code != 200 || !strings.Contains(w.Body.String(), `"error" : "`+want+`"`) {
			t.Errorf("%s: status %d, %s, want %s", path, w.Code, w.Body, want)
		}
	}
	m.ensemble.Serves = false
	for path, serves := range map[string]bool{"ruok": false, "conf": false, "dump": false, "env": true, "gtmk": true, "sysp": true} {
		w := s.ask(t, "GET", "/commands/"+path, "")
		if refused := strings.Contains(w.Body.String(), `"error" : "This ZooKeeper instance is not currently serving requests"`); refused == serves || w.Code != 200 {
			t.Errorf("%s while nobody is served: status %d, %s", path, w.Code, w.Body)
		}
	}
	for path, method := range map[string]string{"snapshot": "GET", "restore": "POST"} {
		if w := s.ask(t, method, "/commands/"+path, ""); w.Code != 503 {
			t.Errorf("%s while nobody is served: status %d, %s, want 503", path, w.Code, w.Body)
		}
	}
}

// TestEnsemble: a member of several shows the others.
func TestEnsemble(t *testing.T) {
	m := newMember(t)
	m.ensemble = Ensemble{Serves: true, Zxid: 0x300000002, Self: 1, Leader: 1, Servers: []Peer{
		{Number: 1, Votes: true, Addresses: []string{"10.0.0.1:2888"}, Client: "10.0.0.1:2181"}, {Number: 2, Votes: true, Addresses: []string{"b:2888", "c:2888"}, IsFollower: true},
		{Number: 3, Addresses: []string{"d:2888"}, IsFollower: true, Since: time.UnixMilli(5), Sent: 6, Received: 7},
	}}
	s := m.server()
	address := `{"empty":false,"all_addresses":["10.0.0.1:2888"],"wildcard_addresses":["0.0.0.0:2888"],"all_ports":[2888],"all_host_strings":["10.0.0.1"],"one":"10.0.0.1:2888"}`
	for path, want := range map[string]string{
		"lead": `"is_leader":true,"leader_id":1,"leader_ip":"10.0.0.1"`,
		"obsr": `"synced_observers":1,"observers":[{"remote_socket_address":"/d:2888","sid":3,"established":5,"queued_packets_size":0,"bytes_received":7,"bytes_sent":6}]`,
		"voting_view": `"current_config":{"1":{"server_addresses":["10.0.0.1:2888"],"election_addresses":["10.0.0.1:2888"],"client_address":"10.0.0.1:2181","learner_type":"participant"},` +
			`"2":{"server_addresses":["b:2888","c:2888"],"election_addresses":["b:2888","c:2888"],"client_address":"","learner_type":"participant"}}`,
		"zabstate": `"myid":1,"is_leader":true,"quorum_address":` + address + `,"election_address":` + address + `,"client_address":"10.0.0.1:2181","voting":true,"last_zxid":"0x300000002","zab_epoch":3,"zab_counter":2,"zabstate":"broadcast"`,
	} {
		w := s.ask(t, "GET", "/commands/"+path, "")
		var compact bytes.Buffer
		_ = json.Compact(&compact, w.Body.Bytes())
		if !strings.HasPrefix(compact.String(), "{"+want+`,"command"`) {
			t.Errorf("%s: %s", path, cmp.Diff("{"+want, compact.String()))
		}
	}
}

// TestUnknownEnsemble: a member may not know itself, or the address of the leader, yet.
func TestUnknownEnsemble(t *testing.T) {
	m := newMember(t)
	m.ensemble = Ensemble{Serves: true, Self: 9, Leader: 1, Servers: []Peer{{Number: 1, Votes: true}, {Number: 2, IsFollower: true, Since: time.UnixMilli(5)}}}
	for path, want := range map[string]string{
		"lead": `"is_leader":false,"leader_id":1,"leader_ip":"","command":"leader"`, "zabstate": `"voting":false,"zabstate":"","command":"zabstate"`,
		"obsr": `"synced_observers":1,"observers":[{"remote_socket_address":"/","sid":2,"established":5,"queued_packets_size":0,"bytes_received":0,"bytes_sent":0}],"command":"observers"`,
	} {
		var compact bytes.Buffer
		_ = json.Compact(&compact, m.server().ask(t, "GET", "/commands/"+path, "").Body.Bytes())
		if diff := cmp.Diff("{"+want+`,"error":null}`, compact.String()); diff != "" {
			t.Errorf("%s: %s", path, diff)
		}
	}
}

// TestRun serves a port until its context ends.
func TestRun(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- newMember(t).server().Run(ctx, l) }()
	answer, err := http.Get("http://" + l.Addr().String() + "/commands/connections")
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(answer.Body)
	if answer.Body.Close(); err != nil || !json.Valid(text) || answer.StatusCode != http.StatusOK {
		t.Errorf("%s: %s, %v", answer.Status, text, err)
	}
	if end(); <-ended != nil {
		t.Error("it ends with an error")
	}
}

// TestPaths: the default path is served beside the one that the operator has chosen.
func TestPaths(t *testing.T) {
	s := newMember(t).server()
	s.Path = "/com"
	for path, want := range map[string]int{"/com/ruok": 200, "/com": 200, "/commands/ruok": 200, "/commands": 200, "/co": 404, "/comx/ruok": 404, "/commandsx": 404} {
		w := httptest.NewRecorder()
		if s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil)); w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
}
