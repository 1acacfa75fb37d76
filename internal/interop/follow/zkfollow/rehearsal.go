package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/parallel"
)

// namedClientsMax is how many clients of each server a rehearsal names.
const namedClientsMax = 5

// verifyWaitMax is how long a rehearsal waits for a comparison, which then goes on without it.
const verifyWaitMax = 20 * time.Second

// What the four-letter words conf, mntr and cons tell. A ZooKeeper answers them only if its whitelist has them.
var (
	securePort    = regexp.MustCompile(`(?m)^secureClientPort=[1-9]`)
	localSessions = regexp.MustCompile(`(?m)^zk_local_sessions\s+[1-9]`)
	clientSession = regexp.MustCompile(`/([\da-f.:\[\]]+)\[\d+\]\(.*?sid=(0x[\da-f]+)`)
)

// Rehearse makes the checks of a cutover that change no data. The error says why a cutover would be refused.
func (f *Follower) Rehearse(ctx context.Context) (r follow.Rehearsal, err error) {
	now := f.o.following()
	if err := cmp.Or(f.o.Records.Rejection(), f.checkCopy(now)); err != nil {
		return r, err
	}
	soon, cancel := context.WithTimeout(ctx, verifyWaitMax)
	defer cancel()
	unverified := f.verify(soon)
	if errors.Is(unverified, follow.ErrMismatch) {
		return r, unverified
	}
	hasStopped := !ReadsFiles(f.o.servers(now)) && f.Status().Server == "" && f.checkClosed(ctx, now) == nil
	if hasStopped { // Clients wait for the cutover, and no server would answer.
		r = f.describe(f.o.listed())
	} else {
		r = f.rehearse(ctx, f.o.listed(), f.otherQuorumPorts(now))
	}
	counts := f.Status().Server != "" && !ReadsFiles(now.Servers) && !now.TakesOver
	f.o.Member.Read(func(v state.View) { counts = counts && v.Level() >= command.LevelCopies })
	if counts {
		elsewhere := f.countSessions(ctx)
		r.Warn(elsewhere != nil, "A cutover is refused while the ZooKeeper runs, because %v.", elsewhere)
	}
	r.Warn(len(f.o.listed()) == 0 && !ReadsFiles(now.Servers),
		"This ZooKeeper does not list its servers, so okapi sees only its leader: stop all of them before the cutover.")
	if where := foldersOf(f.o.servers(now)); where != nil {
		if _, err := f.syncSingle(ctx, where); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			r.Warn(true, "A cutover is refused, because %v.", unknownEnd(err))
		}
		last, apart := f.lastReport(), f.checkLogged(f.copiedZxid())
		r.Warn(!last.answered, "A cutover is refused until okapi has seen the ZooKeeper run at %s.", where.clients)
		r.Warn(!last.hasPeers && f.readsFormerPeer(), "A cutover is refused, because %v.", errLeftEnsemble)
		r.Warn(last.hasPeers, "A cutover is refused, because %v.", errHasPeers)
		r.Warn(apart != nil, "A cutover is refused, because %v.", apart)
		r.Warn(last.zxid > f.copiedZxid(), "A cutover is refused until okapi has zxid %#x: see okapi follow status.", last.zxid)
		r.Warn(last.silences > 0, "The ZooKeeper does not answer srvr, so okapi cannot check that it still writes to %s.", where.DataDir)
	} else if hasStopped {
		incomplete := f.checkEnd()
		r.Warn(incomplete != nil, "A cutover is refused, because %v.", incomplete)
	} else {
		r.Warn(f.Status().Server == "", "A cutover is refused until okapi is connected to the ZooKeeper's leader: see okapi follow status.")
		r.Warn(unverified != nil, "The copy is not verified, because %v. A cutover is refused until it is, so do not stop the ZooKeeper yet.", unverified)
	}
	higher := f.higherCounters()
	r.Warn(higher != "", "The ZooKeeper can repeat sequence numbers: it was restored, or is a restarted 3.5. After a cutover, okapi's counters apply: %s.", higher)
	record := f.o.Records.Load()
	since := record.DiffersSince(now)
	r.Warn(since != 0, "Some znodes differ from those of the ZooKeeper, since zxid %#x.", since)
	return r, nil
}

// otherQuorumPorts returns where okapi looks for a leader, except the one that it follows.
func (f *Follower) otherQuorumPorts(now *state.Following) []string {
	servers, leader := f.o.servers(now), f.Status().Server
	if ReadsFiles(servers) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(candidates(servers, f.o.listed())), func(server string) bool { return server == leader })
}

// rehearse asks the servers of an ensemble. It needs no copy. A cutover from the stopped ensemble needs an answer from
// each election port, and from each of quorumPorts.
func (f *Follower) rehearse(ctx context.Context, listed []listedServer, quorumPorts []string) follow.Rehearsal {
	r := f.describe(listed)
	addresses := slices.Concat(electionAddresses(listed), quorumPorts)
	dialed := f.dialAll(ctx, addresses)
	for _, address := range addresses {
		r.Warn(dialed[address] != nil && !isGone(dialed[address]), "Do not stop the ZooKeeper: okapi cannot confirm that while %s does not answer. "+
			"Open that port, start its machine, or remove the server from the ensemble and from okapi's flags.", address)
	}
	inUse := refuseClients(f.countListed(ctx, listed))
	r.Warn(inUse != nil && len(listed) > 0, "A cutover is refused while the ZooKeeper runs, because %v.", inUse)
	ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
	defer cancel()
	for _, s := range listed {
		conf, err := f.askWord(ctx, s.clientAddress(), "conf")
		if err != nil {
			continue // It has stopped, or inUse names it.
		}
		metrics, _ := f.askWord(ctx, s.clientAddress(), "mntr")
		connections, _ := f.askWord(ctx, s.clientAddress(), "cons")
		var clients []string
		for _, found := range clientSession.FindAllStringSubmatch(connections, namedClientsMax) {
			clients = append(clients, found[1]+" (session "+found[2]+")")
		}
		if strings.Contains(conf, "tickTime=") {
			r.Conf = conf
		}
		r.UsesTLS = r.UsesTLS || securePort.MatchString(conf)
		r.Warn(len(clients) > 0, "The clients of server.%d include %s.", s.number, strings.Join(clients, ", "))
		r.Warn(localSessions.MatchString(metrics), "The ZooKeeper has local sessions. They expire when their clients move.")
		listens := slices.ContainsFunc(s.elections, func(address string) bool { return dialed[address] == nil })
		r.Warn(!listens, "okapi cannot reach the election port %s, which a rollback needs.", s.elections[0])
	}
	return r
}

// describe returns what is known of an ensemble without asking its servers.
func (f *Follower) describe(listed []listedServer) follow.Rehearsal {
	r := follow.Rehearsal{Voters: len(voters(listed)), ClientAddresses: clientAddresses(listed, nil), PeersUseTLS: f.o.StartTLS != nil}
	r.Warn(r.PeersUseTLS || f.o.Login != nil, "For a rollback, the old servers must follow okapi without TLS and SASL.")
	return r
}

// dialAll returns the error of a connection to each address. A silent one does not hold up the others.
func (f *Follower) dialAll(ctx context.Context, addresses []string) map[string]error {
	errs := make([]error, len(addresses))
	parallel.Run(len(addresses), func(i int) { errs[i] = f.probe(ctx, addresses[i]) })
	byAddress := map[string]error{}
	for i, address := range addresses {
		byAddress[address] = errs[i]
	}
	return byAddress
}
