package zkdifferential

import (
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// pairs returns an ensemble of two ZooKeepers and one of two okapis, which serve reads without a quorum.
func pairs(t *testing.T) map[string]*harness.Cluster {
	real := harness.NewEnsemble(t, harness.RequireJars(t), 2, append(slices.Clone(harness.LikeOkapi), "-Dreadonlymode.enabled=true")...)
	for _, m := range real.Members {
		// A ZooKeeper without a quorum opens only local sessions.
		harness.Configure(m, "localSessionsEnabled=true", "localSessionsUpgradingEnabled=true")
	}
	own := harness.NewCluster(t, tools, 2, append(slices.Clone(harness.LikeZooKeeper), "--zookeeper-readonly-mode")...)
	return map[string]*harness.Cluster{"zookeeper": real, "okapi": own}
}

// waitReadsOnly waits until a server serves only reads.
func waitReadsOnly(t *testing.T, m *harness.Member) {
	t.Helper()
	waittest.Eventually(t, "isro", func() string {
		if got, err := m.FourLetters("isro"); err != nil || got != "ro" {
			return "the answer is not ro yet: " + got
		}
		return ""
	})
}

// TestReadOnlyMode checks that a server without a quorum serves clients that accept that. They can read, and must move
// when the quorum is back.
func TestReadOnlyMode(t *testing.T) {
	for name, c := range pairs(t) {
		t.Run(name, func(t *testing.T) {
			c.Start()
			k := &kit{T: t, okapi: name == "okapi", member: c.Members[0]}
			k.control = k.open()
			k.control.do(request{op: opCreate, path: "/n", acl: openACL, data: []byte("x")}, request{op: opCreate, path: "/shut", acl: onlyOwner},
				request{op: opCreate, path: "/e", flags: 1, acl: openACL}, request{op: opSync, path: "/"})
			global, password := k.control.session, k.control.password
			c.Members[1].Kill()
			waitReadsOnly(t, k.member)
			srvr, _ := k.member.FourLetters("srvr")
			if lines := strings.Split(srvr, "\n"); lines[1] != "READ-ONLY mode; serving only read-only clients" || lines[8] != "Mode: read-only" {
				t.Errorf("srvr says %q", lines)
			}
			s := &seat{&client{address: k.member.ZooKeeper}, k}
			connect := func(what string, session int64, password []byte, st step, want ...string) {
				t.Helper()
				if got := s.connect(session, append([]byte(nil), password...), &st); !slices.Equal(got, want) {
					t.Errorf("%s: got %q, want %q", what, got, want)
				}
			}
			const granted, gone = "connect timeout:10000 session:true 16 bytes, zero: false readOnly:", "connect timeout:0 session:false 16 bytes, zero: true readOnly:"
			reading, none := step{timeout: 10_000, reads: true}, make([]byte, 16)
			connect("a client that wants to write", 0, none, step{timeout: 10_000}, "end")
			connect("an old client", 0, none, step{timeout: 10_000, plain: true}, "end")
			connect("a session of the ensemble", global, password, reading, "end")
			connect("a client that reads", 0, none, reading, granted+"1")
			s.readsAlone()
			s.drop()
			connect("the same again", s.session, s.password, reading, granted+"1")
			s.want(request{op: opClose}, "closeSession 0", "end")
			connect("one that is closed", s.session, s.password, reading, gone+"1", "end")
			connect("another one", 0, none, reading, granted+"1")

			c.Start()
			if frame, err := s.read(); err == nil {
				t.Errorf("got %x with the quorum back, want the end", frame)
			}
			s.drop()
			connect("its session, with the quorum back", s.session, s.password, reading, gone+"0", "end")
			connect("the session of the ensemble", global, password, reading, granted+"0")
			s.drop()

			c.Kill()
			k.member.Start()
			waitReadsOnly(t, k.member)
			connect("a client of a server that has begun alone", 0, none, reading, granted+"1")
			s.readsAlone()
		})
	}
}

// readsAlone checks that the server answers reads, as access lists permit, and refuses everything else.
func (s *seat) readsAlone() {
	s.k.Helper()
	const stat = " version:0 cversion:0 aversion:0 ephemeralOwner:false"
	s.want(request{op: opExists, path: "/n", watch: true}, "exists 0"+stat+" dataLength:1 numChildren:0")
	s.want(request{op: opGetData, path: "/shut"}, "getData -102")
	s.want(asOwner, "auth 0")
	s.want(request{op: opGetData, path: "/shut"}, "getData 0 null"+stat+" dataLength:0 numChildren:0")
	s.want(request{op: opSetWatches, since: momentZero, again: [5][]string{{"/n"}}}, `event 3 "/n"`, "setWatches 0")
	s.want(request{op: opMultiRead, ops: []request{{op: opGetData, path: "/none"}}}, "multiRead 0 type -1 done 0 err -101 -101 type -1 done 1 err -1")
	s.want(request{op: opGetEphemerals, path: "/"}, "getEphemerals 0 0 []")
	for _, r := range []request{
		{op: opCreate, path: "/x", acl: openACL}, {op: opCreate2, path: "/x", cut: 4}, {op: opCreateContainer, path: "/x", acl: openACL}, {op: opCreateTTL, path: "/x", acl: openACL},
		{op: opDelete, path: "/n"}, {op: opSetData, path: "/n"}, {op: opSetACL, path: "/n"}, {op: opMulti}, {op: opSync, path: "/"},
	} {
		s.want(r, opNames[r.op]+" -119")
	}
}
