package quorum

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

func reader(b []byte) *bufio.Reader { return bufio.NewReader(bytes.NewReader(b)) }

// TestPackets: each packet is read as it was written, and is refused if it ends anywhere before its end.
func TestPackets(t *testing.T) {
	// cmp alone takes seconds for megabytes.
	sameBytes := cmp.Comparer(func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) })
	for _, p := range []Packet{
		{Type: TypeObserverInfo, Zxid: 5 << 32, Data: []byte{1, 2, 3}},
		{Type: TypePing, Zxid: -1},
		{Type: TypeRequest, Zxid: math.MaxInt64, Data: []byte{}, Identities: []Identity{{"ip", "10.0.0.1"}, {"digest", "ann:x="}}},
		{Type: TypeInform, Zxid: 1, Data: bytes.Repeat([]byte("x"), 2<<20)},
	} {
		b := p.Append(nil)
		got, err := readPacket(reader(b))
		if diff := cmp.Diff(p, got, sameBytes); diff != "" || err != nil {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
		for cut := 1; cut < min(len(b), 200); cut++ {
			if _, err := readPacket(reader(b[:cut])); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Fatalf("a packet of type %d without its end from byte %d on: %v", p.Type, cut, err)
			}
		}
	}
	if _, err := readPacket(reader(nil)); !errors.Is(err, io.EOF) {
		t.Errorf("nothing: %v", err)
	}
}

// TestFixedBytes: a packet has these bytes, field by field, as in ZooKeeper's QuorumPacket.
func TestFixedBytes(t *testing.T) {
	want := []byte{
		0, 0, 0, 16, // observer info
		0, 0, 0, 5, 0, 0, 0, 0, // epoch 5
		0, 0, 0, 2, 7, 8, // data
		0, 0, 0, 1, 0, 0, 0, 2, 'i', 'p', 0, 0, 0, 1, 'x', // identities
	}
	p := Packet{Type: TypeObserverInfo, Zxid: 5 << 32, Data: []byte{7, 8}, Identities: []Identity{{"ip", "x"}}}
	if got := p.Append(nil); !bytes.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestWrongLengths: a wrong length is refused, and takes no memory.
func TestWrongLengths(t *testing.T) {
	whole := (&Packet{Type: TypeInform, Data: []byte("abc")}).Append(nil)
	for _, at := range []int{12, 19} {
		for _, n := range []int32{-2, math.MinInt32, dataMax, dataMax + 1, math.MaxInt32} {
			b := bytes.Clone(whole)
			binary.BigEndian.PutUint32(b[at:], uint32(n))
			allocated := testing.AllocsPerRun(1, func() {
				if _, err := readPacket(reader(b)); err == nil && (n > 0 || at == 12) {
					t.Errorf("length %d at byte %d was accepted", n, at)
				}
			})
			if allocated > 100 {
				t.Errorf("length %d at byte %d: %v allocations", n, at, allocated)
			}
		}
	}
}

// someSnapshot has two sessions, one access list, and the nodes / and /a.
func someSnapshot() []byte {
	b := jute.AppendInt32(nil, 2)
	for id := range int64(2) {
		b = jute.AppendInt32(jute.AppendInt64(b, id+7), 4000)
	}
	b = jute.AppendACLs(jute.AppendInt64(jute.AppendInt32(b, 1), 1), []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}})
	for _, path := range []string{"", "/a"} {
		b = append(jute.AppendBytes(jute.AppendString(b, path), []byte("data")), make([]byte, nodeBytes)...)
	}
	return jute.AppendString(b, "/")
}

// TestSnapshot: a snapshot is copied to its end, and no further. It is refused if it ends anywhere before.
func TestSnapshot(t *testing.T) {
	want := someSnapshot()
	sent := jute.AppendString(bytes.Clone(want), snapshotEnd)
	in := reader(append(bytes.Clone(sent), 42))
	var got bytes.Buffer
	if err := copySnapshot(&got, in); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("%v, %d bytes of %d", err, got.Len(), len(want))
	}
	if next, err := in.ReadByte(); next != 42 {
		t.Errorf("the byte after the snapshot is %d, %v", next, err)
	}
	for cut := range sent {
		if err := copySnapshot(io.Discard, reader(sent[:cut])); err == nil {
			t.Fatalf("a snapshot without its end from byte %d on was accepted", cut)
		}
	}
}

// leader is the other end of an observer's connection.
type leader struct {
	t *testing.T
	net.Conn
	in *bufio.Reader
}

func (l *leader) send(packets ...Packet) {
	for i := range packets {
		if _, err := l.Write(packets[i].Append(nil)); err != nil {
			l.t.Error(err)
		}
	}
}

func (l *leader) expect(kind PacketType, zxid int64) Packet {
	p, err := readPacket(l.in)
	if err != nil || p.Type != kind || p.Zxid != zxid {
		l.t.Errorf("the leader got %+v, %v; want type %d and zxid %#x", p, err, kind, zxid)
	}
	return p
}

// TestObserver: an observer joins as a server without a vote. It answers nothing before it has joined, because the
// leader would end the connection.
func TestObserver(t *testing.T) {
	here, there := net.Pipe()
	l := &leader{t, there, bufio.NewReader(there)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		info := l.expect(TypeObserverInfo, 0)
		if want := jute.AppendInt64(jute.AppendInt32(jute.AppendInt64(nil, 99), 0x10000), 0); !bytes.Equal(info.Data, want) {
			t.Errorf("the observer info has %v, want %v", info.Data, want)
		}
		l.send(Packet{Type: TypeLeaderInfo, Zxid: 3 << 32})
		l.expect(TypeAckEpoch, 17)
		l.send(Packet{Type: TypeDiff, Zxid: 18}, Packet{Type: TypeProposal, Zxid: 18, Data: []byte("18")}, Packet{Type: TypeCommit, Zxid: 18},
			Packet{Type: TypePing, Zxid: 18}, Packet{Type: TypeNewLeader, Zxid: 3 << 32})
		l.expect(TypeAck, 3<<32)
		l.send(Packet{Type: TypeUpToDate, Zxid: -1}, Packet{Type: TypeInformAndActivate, Zxid: 19, Data: []byte("leader 1config")}, Packet{Type: TypePing, Zxid: 19})
		l.expect(TypePing, 19)
		l.send(Packet{Type: TypeCommit, Zxid: 20})
	}()
	o, err := Observe(here, 99, 17, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []Event{{TypeInform, 18, []byte("18")}, {TypeNewLeader, 18, nil}, {TypeUpToDate, -1, nil}, {TypeInform, 19, []byte("config")}, {TypePing, 19, nil}} {
		got, err := o.Next()
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Fatalf("%v (-want +got):\n%s", err, diff)
		}
	}
	if err := o.AnswerPing(19, nil); err != nil {
		t.Error(err)
	}
	if _, err := o.Next(); !errors.Is(err, ErrPacket) {
		t.Errorf("a commit that was not proposed: %v", err)
	}
	<-done
}
