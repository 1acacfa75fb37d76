package etcd

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

func withGateway(o *Options) { o.Gateway = true }

// post sends a request to the gateway.
func post(t *testing.T, web *http.Client, url, body string) (status int, answer string) {
	t.Helper()
	resp, err := web.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	return resp.StatusCode, squeeze(string(b))
}

// The format of the answers is compared with etcd's in test/conformance.
func TestGateway(t *testing.T) {
	const key = `{"key":"aw=="}`
	s := serve(t, withGateway)
	for _, call := range []struct{ path, want string }{{"/v3/kv/put", `"revision":"2"`}, {"/v3beta/kv/range", `"kvs":[{"key":"aw=="`}} {
		if status, body := post(t, s.web(), "http://okapi"+call.path, key); status != http.StatusOK || !strings.Contains(strings.ReplaceAll(body, " ", ""), call.want) {
			t.Errorf("%s: %d %s, want %s", call.path, status, body, call.want)
		}
	}
	// Field names are those of the messages, and unknown fields are ignored.
	_, body := post(t, s.web(), "http://okapi/v3/kv/range", `{"key":"aw==","no_such":1}`)
	if !strings.Contains(strings.ReplaceAll(body, " ", ""), `"create_revision":"2"`) {
		t.Errorf("a range with an unknown name: %s", body)
	}
	if status, body := post(t, s.web(), "http://okapi/v3/kv/put", strings.Repeat(" ", 5<<20)); status != http.StatusTooManyRequests {
		t.Errorf("a request that is too large: %d %s", status, body)
	}
	if status, _ := post(t, serve(t, nil).web(), "http://okapi/v3/kv/range", key); status != http.StatusNotFound {
		t.Errorf("without a gateway: %d", status)
	}
}

// deadlines is an answer that stores the read deadline.
type deadlines struct {
	http.ResponseWriter
	read time.Time
}

func (d *deadlines) SetReadDeadline(by time.Time) error {
	d.read = by
	return nil
}

// endless is a body without an end. It counts what is read of it.
type endless struct{ read int }

func (e *endless) Read(b []byte) (int, error) {
	e.read += len(b)
	return len(b), nil
}

// A request that never ends is not read forever, and a complete one leaves no deadline behind.
func TestBodyIsBounded(t *testing.T) {
	d, body := &deadlines{}, &endless{}
	if _, err := receiveBody(http.NewResponseController(d), body, 1000); status.Code(err) != codes.ResourceExhausted || body.read < httpDropBytesMax || body.read > httpDropBytesMax+1<<20 {
		t.Errorf("an endless request: %v, after %d bytes", err, body.read)
	}
	if body, err := receiveBody(http.NewResponseController(d), strings.NewReader("all"), 3); err != nil || string(body) != "all" || !d.read.IsZero() {
		t.Errorf("a request: %q, %v; the next one has to come by %v", body, err, d.read)
	}
}

// A client that gRPC identifies by its certificate would be anonymous here. It gets an error that says so.
func TestGatewayRefusesCertificates(t *testing.T) {
	server, client := secrets(t)
	secure := bufconn.Listen(1 << 16)
	s := serve(t, func(o *Options) {
		o.Gateway, o.TLS, o.Secure = true, server, []net.Listener{secure}
		o.Authenticator = auth.NewAuthenticator(auth.Options{Replica: o.Maintenance.(*fakeReplica), Clock: clock.Real{}, TokenTTL: time.Minute, Certificates: true})
	})
	ask := func(want int, text string) {
		t.Helper()
		if status, body := post(t, secureWeb(secure, client), "https://okapi/v3/kv/range", `{"key":"aw=="}`); status != want || !strings.Contains(body, text) {
			t.Errorf("%d %s, want %d %s", status, body, want, text)
		}
	}
	ask(http.StatusOK, "header")
	s.apply(t, &command.ChangeUser{Name: "root"})
	s.apply(t, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"})
	s.apply(t, &command.SetAuth{Enabled: true})
	ask(http.StatusBadRequest, "CommonName")
	// With a login, it is clear who the client is.
	if status, body := post(t, secureWeb(secure, client), "https://okapi/v3/auth/authenticate", `{"name":"root","password":"x"}`); strings.Contains(body, "CommonName") {
		t.Errorf("a login: %d %s", status, body)
	}
}

// watchByHTTP creates a watch, and returns the stream of its responses.
func (r *running) watchByHTTP(t *testing.T) (io.Closer, *bufio.Reader) {
	t.Helper()
	resp, err := r.web().Post("http://okapi/v3/watch", "application/json", strings.NewReader(`{"create_request":{"key":"aw=="}}`))
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(resp.Body)
	if line, err := lines.ReadString('\n'); err != nil || !strings.Contains(line, "created") {
		t.Errorf("the first line is %q, %v", line, err)
	}
	return resp.Body, lines
}

// A watch may be silent for longer than any request may take, and large events come in one piece. It ends with its
// client, and with the server.
func TestGatewayWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, withGateway)
		body, lines := s.watchByHTTP(t)
		time.Sleep(time.Hour) // of the bubble
		const size = 1 << 20
		if _, err := s.kv.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
		if line, err := lines.ReadString('\n'); err != nil || len(line) < size {
			t.Errorf("the second line has %d bytes, %v", len(line), err)
		}
		body.Close()
		synctest.Wait()
		s.replica.set(func() {
			if n := len(s.replica.feeds); n != 0 {
				t.Errorf("the client is gone, and %d subscribe to changes for it", n)
			}
		})
		body, lines = s.watchByHTTP(t)
		defer body.Close()
		start := time.Now()
		s.end()
		rest, err := io.ReadAll(lines)
		if err != nil || time.Since(start) >= 5*time.Second {
			t.Errorf("the server ended after %v, and the watch with %q, %v", time.Since(start), rest, err)
		}
	})
}

// The gateway accepts as JSON what gRPC accepts, although JSON names each field.
func TestGatewayTakesTheLargestTxn(t *testing.T) {
	const most = 3000
	full := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{
		Key: []byte("a"), RangeEnd: []byte("b"), Limit: 1, Revision: 1, SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_CREATE,
		Serializable: true, KeysOnly: true, MinModRevision: 1, MaxModRevision: 1, MinCreateRevision: 1, MaxCreateRevision: 1,
	}}}
	compare := &pb.Compare{Key: []byte("a"), Result: pb.Compare_NOT_EQUAL, Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 1}}
	txn := &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{compare}, most), Success: slices.Repeat(ops(full), most), Failure: slices.Repeat(ops(full), most)}
	body, err := protojson.MarshalOptions{Multiline: true, UseProtoNames: true}.Marshal(txn)
	if err != nil {
		t.Fatal(err)
	}
	if takes := bodyBytes(Options{MaxRequestBytes: proto.Size(txn), MaxTxnOps: most}); takes < int64(len(body)) {
		t.Errorf("the gateway takes %d bytes, the txn has %d", takes, len(body))
	}
}

// A request without a body is complete at once. Its answer may take as long as any other.
func TestGatewaySnapshotTakesItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, withGateway)
		s.replica.set(func() { s.replica.backup = make([]byte, 1<<20) })
		resp, err := s.web().Post("http://okapi/v3/maintenance/snapshot", "application/json", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		start, size := time.Now(), int64(0)
		for err == nil {
			var n int64
			n, err = io.CopyN(io.Discard, resp.Body, 200<<10)
			size += n
			time.Sleep(time.Minute) // of the bubble
		}
		if !errors.Is(err, io.EOF) || size < 4<<20/3 {
			t.Errorf("after %v the snapshot ended with %v, at %d bytes of JSON", time.Since(start), err, size)
		}
	})
}

// slowBody is an endless request body that sends a piece at intervals.
type slowBody struct{ every time.Duration }

func (b slowBody) Read(p []byte) (int, error) {
	time.Sleep(b.every) // of the bubble
	return len(p), nil
}

// TestGatewayEndsSlowRequests checks that the time for a whole request is limited, however many pieces it has.
func TestGatewayEndsSlowRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := serve(t, withGateway), time.Now()
		answer, err := s.web().Post("http://okapi/v3/kv/range", "application/json", slowBody{10 * time.Second})
		if err == nil {
			answer.Body.Close()
		}
		if took := time.Since(start); took > httpBodyTimeout+10*time.Second {
			t.Errorf("a request that never ends was read for %v", took)
		}
		time.Sleep(time.Minute) // so that the client notices
	})
}
