package cluster

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

var sampleAcceptor = Acceptor{
	Derived: 1, Self: FounderDirectory{2, 3}, Promised: Ballot{5, 6}, Accepted: Ballot{4, 7}, Value: FoundingValue{Cluster: 8, Founders: []FounderDirectory{{2, 3}, {9, 10}}}, Agreed: true,
}

// The state of a founder survives the disk and a message unchanged.
func TestAcceptorIsKept(t *testing.T) {
	for _, a := range []Acceptor{{}, sampleAcceptor} {
		if got, err := DecodeAcceptor(a.Encode()); err != nil || !cmp.Equal(got, a) {
			t.Errorf("%+v comes back as %+v, %v", a, got, err)
		}
		d := Directory{FS: vfs.NewMem(1), Path: "/data"}
		if err := errors.Join(vfs.MakeFolder(d.FS, d.Path), d.SaveAcceptor(a)); err != nil {
			t.Fatal(err)
		}
		if got, err := d.LoadAcceptor(); err != nil || !cmp.Equal(got, a) {
			t.Errorf("%+v is kept as %+v, %v", a, got, err)
		}
		if _, err := d.Load(); !errors.Is(err, ErrNoIdentity) {
			t.Errorf("a directory with nothing else is %v", err)
		}
	}
	p := Proposal{Derived: 1, Step: StepAccept, Ballot: Ballot{2, 3}, Value: sampleAcceptor.Value}
	if got, err := DecodeProposal(p.Encode()); err != nil || !cmp.Equal(got, p) {
		t.Errorf("%+v comes back as %+v, %v", p, got, err)
	}
	for _, b := range [][]byte{nil, {1}, make([]byte, 8*4), make([]byte, 8*10)} {
		if _, err := DecodeProposal(b); err == nil {
			t.Errorf("%d bytes are a proposal", len(b))
		}
		if _, err := DecodeAcceptor(b); err == nil {
			t.Errorf("%d bytes are a state", len(b))
		}
	}
}

// The messages have these bytes in every release.
func TestProposalBytes(t *testing.T) {
	p := Proposal{Derived: 1, Step: StepLearn, Ballot: Ballot{2, 3}, Value: FoundingValue{Cluster: 4, Founders: []FounderDirectory{{5, 6}}}}
	want := ""
	for _, n := range []string{"\x01", "\x03", "\x02", "\x03", "\x04", "\x05", "\x06"} {
		want += "\x00\x00\x00\x00\x00\x00\x00" + n
	}
	if got := string(p.Encode()); got != want {
		t.Errorf("%x, want %x", got, want)
	}
}

// A founder keeps to what others may have agreed on. It draws another founding only if that one can never have a
// majority.
func TestAcceptedValueIsKept(t *testing.T) {
	const fresh = 99
	voters := []uint64{1, 2, 3}
	p := Proposal{Derived: 7, Step: StepPrepare, Ballot: Ballot{9, 1}}
	promise := func(member, directory uint64, accepted *FoundingValue) Acceptor {
		a := Acceptor{Derived: 7, Self: FounderDirectory{member, directory}, Promised: p.Ballot}
		if accepted != nil {
			a.Accepted, a.Value = Ballot{1, 1}, *accepted
		}
		return a
	}
	former := &FoundingValue{Cluster: 50, Founders: []FounderDirectory{{1, 10}, {2, 20}}}
	began := func(member, directory uint64) Acceptor {
		return Acceptor{Derived: 7, Self: FounderDirectory{member, directory}, Value: *former, Agreed: true}
	}
	for _, c := range []struct {
		name     string
		promises []Acceptor
		want     uint64 // 0: none
	}{
		{"nobody has accepted anything", []Acceptor{promise(1, 10, nil), promise(2, 20, nil)}, fresh},
		{"there is no majority", []Acceptor{promise(1, 10, nil)}, 0},
		{"observers are no majority", []Acceptor{promise(1, 10, nil), promise(8, 80, nil)}, 0},
		{"one has accepted", []Acceptor{promise(1, 10, former), promise(3, 30, nil)}, 50},
		{"one has lost its disk, and the other may have data", []Acceptor{promise(2, 21, nil), promise(3, 30, former)}, 50},
		{"all are here, and one has lost its disk", []Acceptor{promise(1, 10, former), promise(2, 21, nil), promise(3, 30, nil)}, fresh},
		{"one has begun, and one has lost its disk", []Acceptor{promise(1, 11, former), began(2, 20), promise(3, 30, nil)}, fresh},
		{"one has begun, and one is yet to begin", []Acceptor{promise(1, 10, former), began(2, 20), promise(3, 30, nil)}, 50},
		{"all are here with their disks", []Acceptor{promise(1, 10, former), promise(2, 20, nil), promise(3, 30, nil)}, 50},
	} {
		next, ok := p.Accept(voters, c.promises, fresh)
		want := Proposal{Derived: 7, Step: StepAccept, Ballot: p.Ballot, Value: *former}
		switch c.want {
		case 0:
			want = p
		case fresh: // All that have promised begin together.
			want.Value = FoundingValue{Cluster: fresh}
			for _, a := range c.promises {
				if !a.Agreed {
					want.Value.Founders = append(want.Value.Founders, a.Self)
				}
			}
		}
		if diff := cmp.Diff(want, next); ok != (c.want != 0) || diff != "" {
			t.Errorf("%s: %v, proposal (-want +got):\n%s", c.name, ok, diff)
		}
	}
}

// A member knows the directories with which the others founded its cluster before they first connect.
func TestExpectFounders(t *testing.T) {
	d := Directory{FS: vfs.NewMem(1), Path: "/data"}
	if err := vfs.MakeFolder(d.FS, d.Path); err != nil {
		t.Fatal(err)
	}
	r, err := d.OpenPeerDirectories()
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Expect([]FounderDirectory{{1, 10}}); err != nil {
		t.Fatal(err)
	}
	if err := r.Check(1, 11, 1<<randomBits); !errors.Is(err, ErrOldDirectory) {
		t.Errorf("another directory: %v", err)
	}
	if err := errors.Join(r.Check(1, 10, 1<<randomBits), r.Expect([]FounderDirectory{{1, 10}}), r.Check(1, 10, 1<<randomBits)); err != nil {
		t.Errorf("its directory: %v", err)
	}
	if err := r.Check(1, 10, 0); !errors.Is(err, ErrOldDirectory) {
		t.Errorf("it is forgotten how often that one was started: %v", err)
	}
}
