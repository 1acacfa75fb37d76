package transport

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

func TestAskToJoin(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.Join = func(name string, urls []string) JoinResponse {
			switch {
			case name == "n3":
				return JoinResponse{Status: JoinTaken, Member: 33, Text: "n3"}
			case slices.Equal(urls, []string{"http://n4:1"}):
				return JoinResponse{Status: JoinExpected, Member: 44}
			}
			return JoinResponse{Status: JoinUnknown, Text: fmt.Sprintf("no member has %v", urls)}
		}
	})
	silent := start(t, 3, listen(t, "127.0.0.1:0"), nil)
	for _, c := range []struct {
		name, url, address string
		want               JoinResponse
	}{
		{"", "http://n4:1", "http://" + b.address, JoinResponse{JoinExpected, testCluster, 44, "", []byte{}}},
		{"n4", "http://n5:1", b.address, JoinResponse{JoinUnknown, testCluster, 0, "no member has [http://n5:1]", []byte{}}},
		{"n3", "http://n3:1", b.address, JoinResponse{JoinTaken, testCluster, 33, "n3", []byte{}}},
		{"n3", "http://n3:1", silent.address, JoinResponse{JoinUnsure, testCluster, 0, "", []byte{}}},
	} {
		got, err := AskToJoin(t.Context(), c.address, JoinRequest{Name: c.name, URLs: []string{c.url}, DialTimeout: waittest.Deadline, Timeout: waittest.Deadline})
		if d := cmp.Diff(c.want, got); d != "" || err != nil {
			t.Errorf("%s at %s: %v\n%s", c.name, c.url, err, d)
		}
	}
}

// A member without data answers requests to join. It refuses a link from a member that takes it for the former one at
// its address.
func TestWaits(t *testing.T) {
	expected := make(chan uint64, 1)
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.Expected = func(member uint64) { expected <- member }
		o.JoinRequestsOnly, o.Join = true, func(string, []string) JoinResponse { return JoinResponse{Status: JoinFounding} }
	})
	if r, err := AskToJoin(t.Context(), b.address, JoinRequest{DialTimeout: waittest.Deadline, Timeout: waittest.Deadline}); err != nil || r.Status != JoinFounding {
		t.Errorf("a question: %+v, %v", r, err)
	}
	conn, err := net.Dial("tcp", b.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	h := hello{versionOldest: versionOldest, versionNewest: versionNewest, cluster: testCluster, from: 1, to: 2, kind: linkFrames}
	if _, err := conn.Write(h.encode("")); err != nil {
		t.Fatal(err)
	}
	if a, err := readAnswer(conn); err == nil {
		t.Errorf("a link: %+v", a)
	}
	if as := await(t, expected, "the id under which the cluster has it"); as != 2 {
		t.Errorf("the cluster has it as member %d, want 2", as)
	}
}

// A member with version 2 of the protocol gets answers that it understands, and its answers are understood.
func TestJoinResponseInVersion2(t *testing.T) {
	for _, c := range []struct{ said, heard JoinResponse }{
		{JoinResponse{Status: JoinExpected, Member: 7}, JoinResponse{Status: JoinExpected, Member: 7}},
		{JoinResponse{Status: JoinTaken, Member: 7, Text: "n7"}, JoinResponse{Status: JoinExpected, Member: 7}},
		{JoinResponse{Status: JoinUnknown, Text: "no member"}, JoinResponse{Status: JoinUnknown, Text: "no member"}},
		{JoinResponse{Status: JoinFounding}, JoinResponse{Status: JoinUnsure, Text: unsureText}},
		{JoinResponse{Status: JoinUnsure}, JoinResponse{Status: JoinUnsure, Text: unsureText}},
		{JoinResponse{Status: JoinFoundingAccepted, Member: 7}, JoinResponse{Status: JoinUnsure, Text: unsureText}},
	} {
		got, err := decodeJoinResponse(c.said.encode(2), 2)
		if d := cmp.Diff(c.heard, got); d != "" || err != nil {
			t.Errorf("%+v: %v\n%s", c.said, err, d)
		}
	}
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.Join = func(name string, urls []string) JoinResponse {
			return JoinResponse{Status: JoinExpected, Member: 44}
		}
	})
	conn, a := rawDial(t, b, hello{versionOldest: 1, versionNewest: 2, kind: linkJoin})
	frame, err := readFrame(bufio.NewReader(conn), 512)
	if a.version != 2 || err != nil || !slices.Equal(frame, []byte{0, 0, 0, 0, 0, 0, 0, 0, 44}) {
		t.Errorf("version %d, frame %x, %v", a.version, frame, err)
	}
}

// TestJoinResponsesOfAllVersions has what a member without data gets in each version of the protocol, and how it reads
// that. Members that do not know a status get one that they know.
func TestJoinResponsesOfAllVersions(t *testing.T) {
	const id = "00000000000000ab"
	unsure := hex.EncodeToString([]byte(unsureText))
	for _, c := range []struct {
		r     JoinResponse
		bytes [5]string // by version
		reads [5]JoinStatus
	}{
		{JoinResponse{Status: JoinExpected, Member: 0xab}, [5]string{"", "00" + id, "00" + id, "00" + id, "00" + id}, [5]JoinStatus{}},
		{JoinResponse{Status: JoinUnknown, Text: "no"}, [5]string{"", "016e6f", "016e6f", "0100000000000000006e6f", "0100000000000000006e6f"}, [5]JoinStatus{0, 1, 1, 1, 1}},
		{JoinResponse{Status: JoinTaken, Member: 0xab, Text: "n1"}, [5]string{"", "00" + id, "00" + id, "02" + id + "6e31", "02" + id + "6e31"}, [5]JoinStatus{0, 0, 0, 2, 2}},
		{JoinResponse{Status: JoinFounding, Member: 0xab}, [5]string{"", "01" + unsure, "01" + unsure, "03" + id, "03" + id}, [5]JoinStatus{0, 4, 4, 3, 3}},
		{JoinResponse{Status: JoinUnsure}, [5]string{"", "01" + unsure, "01" + unsure, "040000000000000000", "040000000000000000"}, [5]JoinStatus{0, 4, 4, 4, 4}},
		{JoinResponse{Status: JoinFoundingAccepted, Member: 0xab, Text: "x"}, [5]string{"", "01" + unsure, "01" + unsure, "040000000000000000", "05" + id + "78"}, [5]JoinStatus{0, 4, 4, 4, 5}},
	} {
		for version := uint16(versionOldest); version <= versionNewest; version++ {
			b := c.r.encode(version)
			if got := hex.EncodeToString(b); got != c.bytes[min(version, versionFounding)] {
				t.Errorf("%+v in version %d is %s, want %s", c.r, version, got, c.bytes[min(version, versionFounding)])
			}
			if got, err := decodeJoinResponse(b, version); err != nil || got.Status != c.reads[min(version, versionFounding)] {
				t.Errorf("%+v in version %d is read as %+v, %v, want status %d", c.r, version, got, err, c.reads[min(version, versionFounding)])
			}
		}
	}
}

func TestJoinResponsesThatMakeNoSense(t *testing.T) {
	for _, b := range [][]byte{nil, {0}, {0, 0, 0, 0, 0, 0, 0, 0, 0}, {6, 0, 0, 0, 0, 0, 0, 0, 1}} {
		for version := uint16(1); version <= versionNewest; version++ {
			if r, err := decodeJoinResponse(b, version); err == nil {
				t.Errorf("%x in version %d is %+v", b, version, r)
			}
		}
	}
}

// Founders send messages with their requests to join. Members with version 3 do not get these messages, and wait until
// the others have founded the cluster.
func TestFoundingMessages(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.Join = func(string, []string) JoinResponse {
			return JoinResponse{Status: JoinFoundingAccepted, Member: 7}
		}
		o.Founding = func(message []byte) []byte { return append(message, '!') }
	})
	r, err := AskToJoin(t.Context(), b.address, JoinRequest{Founding: []byte("a"), DialTimeout: waittest.Deadline, Timeout: waittest.Deadline})
	if err != nil || string(r.Founding) != "a!" || r.Status != JoinFoundingAccepted {
		t.Errorf("%+v, %v", r, err)
	}
	conn, a := rawDial(t, b, hello{versionOldest: 1, versionNewest: 3, kind: linkJoin})
	if err := writeFrameNow(conn, []byte{0}); err != nil {
		t.Fatal(err)
	}
	frame, err := readFrame(bufio.NewReader(conn), 512)
	if want := []byte{byte(JoinUnsure), 0, 0, 0, 0, 0, 0, 0, 0}; a.version != 3 || err != nil || !slices.Equal(frame, want) {
		t.Errorf("version %d, frame %x, %v", a.version, frame, err)
	}
}

// TestAskingWhoDoesNotAnswer: a member that accepts a connection and says nothing is silent. One that refuses the
// request says why. Neither is the member that is looked for.
func TestAskingWhoDoesNotAnswer(t *testing.T) {
	refuses := listen(t, "127.0.0.1:0")
	defer refuses.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for range 2 {
			conn, err := refuses.Accept()
			if err != nil {
				t.Error(err)
				return
			}
			_, _, _ = decodeHelloFrom(conn)
			said := answer{verdict: refusedVersion, cluster: testCluster, member: 2}
			_, _ = conn.Write(said.encode())
			_ = conn.Close()
		}
	}()
	a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) { o.HandshakeTimeout = 50 * time.Millisecond })
	var refused *RefusedError
	_, silentErr := AskToJoin(t.Context(), silent(t), JoinRequest{DialTimeout: waittest.Deadline, Timeout: 50 * time.Millisecond})
	_, refusedErr := AskToJoin(t.Context(), refuses.Addr().String(), JoinRequest{DialTimeout: waittest.Deadline, Timeout: waittest.Deadline})
	if !errors.Is(silentErr, ErrSilent) || errors.Is(refusedErr, ErrSilent) || !errors.As(refusedErr, &refused) || refused.reason != refusedVersion || refused.member != 2 {
		t.Errorf("a silent one: %v; one that refuses: %v", silentErr, refusedErr)
	}
	for name, address := range map[string]string{"a silent one": silent(t), "one that refuses": refuses.Addr().String(), "another member": a.address} {
		if _, is := a.acceptor.identify(t.Context(), address, 2); is {
			t.Errorf("%s is taken for member 2", name)
		}
	}
	if incarnation, is := a.acceptor.identify(t.Context(), a.address, 1); !is || incarnation != a.incarnation {
		t.Errorf("the member itself: %d, %v", incarnation, is)
	}
	<-ended
}
