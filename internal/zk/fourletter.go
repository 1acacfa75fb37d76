package zk

import (
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Four-letter words are ZooKeeper's commands for operators (org.apache.zookeeper.server.command). A connection begins
// with one instead of the length of a frame, gets an answer in plain text and is closed.
//
// An answer may be large: a line for each of ten thousand connections, or for each of a million watches. So it is made
// in pieces, and a piece is sent before the next one is made. The data is read in steps, so an answer does not show a
// single moment. The number of large answers at a time is bounded, and so is the time that a client may take.

// word is a four-letter word that ZooKeeper knows.
type word struct {
	// answer writes the answer. A word without it is never answered: ZooKeeper no longer has it.
	answer func(*wordReply)
	// unserved says that a member answers the word even while it does not serve.
	unserved bool
	// large says that the answer may be large.
	large bool
	// argument is the number of bytes that follow the word.
	argument int
}

// words are all four-letter words. Any other four bytes are the length of a frame.
var words = map[string]word{
	"ruok": {answer: (*wordReply).ruok, unserved: true},
	"isro": {answer: (*wordReply).isro, unserved: true},
	"srvr": {answer: (*wordReply).srvr},
	"srst": {answer: (*wordReply).srst},
	"mntr": {answer: (*wordReply).mntr},
	"conf": {answer: (*wordReply).conf},
	"envi": {answer: (*wordReply).envi, unserved: true},
	"dirs": {answer: (*wordReply).dirs},

	"stat": {answer: (*wordReply).stat, large: true},
	"cons": {answer: (*wordReply).cons, large: true},
	"crst": {answer: (*wordReply).crst, large: true},
	"dump": {answer: (*wordReply).dump, large: true},
	"wchs": {answer: (*wordReply).wchs},
	"wchc": {answer: (*wordReply).wchc, large: true},
	"wchp": {answer: (*wordReply).wchp, large: true},

	"gtmk": {answer: (*wordReply).gtmk, unserved: true},
	"stmk": {answer: (*wordReply).stmk, unserved: true, argument: traceMaskBytes},
	"hash": {answer: (*wordReply).hash},
	"lead": {},
}

// AllWords stands for every word in a whitelist.
const AllWords = "*"

// wordAlways is answered whatever the whitelist says, because ZooKeeper's own scripts need it.
const wordAlways = "srvr"

// DefaultWords returns the words that are answered by default: srvr, as in ZooKeeper, and two that probes and all kinds
// of clients send. These two show nothing of the data.
func DefaultWords() []string { return []string{wordAlways, "ruok", "isro"} }

// KnowsWord reports whether a four-letter word, or AllWords, may stand in a whitelist.
func KnowsWord(name string) bool {
	_, known := words[name]
	return known || name == AllWords
}

// whitelist turns names into a set of words.
func whitelist(names []string) map[string]bool {
	set := map[string]bool{wordAlways: true}
	for _, name := range names {
		invariant.Assert(KnowsWord(name), "a whitelist has known words", name)
		set[name] = true
	}
	return set
}

// isWord reports whether the first bytes of a connection are a word.
func isWord(first []byte) bool {
	_, known := words[string(first)]
	return known
}

// allows reports whether a word is answered.
func (s *services) allows(name string) bool {
	return words[name].answer != nil && (s.words[name] || s.words[AllWords])
}

// notServing is the answer of a member that does not serve yet, or has no leader.
const notServing = "This ZooKeeper instance is not currently serving requests\n"

// notAllowed follows a word that is not in the whitelist.
const notAllowed = " is not executed because it is not in the whitelist.\n"

// AnswerBeforeStart returns the answer of a member that has no Server yet, because it waits for its cluster. first are
// the first four bytes of a connection, and allowed is the whitelist. A client that sends no word gets no answer.
func AnswerBeforeStart(first string, allowed []string) string {
	switch s := (services{words: whitelist(allowed)}); {
	case !isWord([]byte(first)):
		return ""
	case !s.allows(first):
		return first + notAllowed
	case first == "ruok":
		return "imok"
	case first == "isro":
		return "null"
	}
	return notServing
}

const (
	// largeAnswers is the number of large answers that may be made at a time. It is one because making them takes a
	// processor, and a small machine cannot spare more.
	largeAnswers = 1
	// answerPieceBytes is the size of the pieces in which an answer is made and sent.
	answerPieceBytes = 32 << 10
	// answerTime is how long a client may take for its answer, and how long it waits for its turn.
	answerTime = time.Minute
)

// wordReply is the answer to one word while it is made and sent.
type wordReply struct {
	srv *services
	// argument is what followed the word.
	argument []byte
	buf      []byte
	// send sends a piece. It must not keep it.
	send func(piece []byte) error
	// err is why nothing more can be sent.
	err error
}

// printf adds text to the answer.
func (a *wordReply) printf(format string, args ...any) {
	if a.err == nil {
		a.buf = fmt.Appendf(a.buf, format, args...)
		a.flush(answerPieceBytes)
	}
}

// failed reports whether the client is gone, so that the rest is not needed.
func (a *wordReply) failed() bool { return a.err != nil }

// flush sends the buffered text if it has at least the given number of bytes.
func (a *wordReply) flush(least int) {
	if a.err == nil && len(a.buf) >= least {
		a.err = a.send(a.buf)
		a.buf = a.buf[:0]
	}
}

// answerWord answers the word that the connection began with. The reader calls it before there is a session, so no
// other goroutine sends anything. It returns an error if the argument of the word has not come.
func (l *socketConn) answerWord(name string) error {
	l.countWord()
	until := l.srv.clock.Now().Add(answerTime)
	a := &wordReply{srv: l.srv, send: func(piece []byte) error { return l.sendPiece(piece, until) }}
	if l.srv.allows(name) {
		all := len(name) + words[name].argument
		for l.input.peek(all) == nil {
			if err := l.fill(); err != nil {
				return l.endOfInput(err)
			}
		}
		a.argument = l.input.peek(all)[len(name):]
	} else if words[name].answer != nil {
		l.srv.refuse(l.conn, telemetry.NotWhitelisted, name+" is not in --zookeeper-4lw-whitelist")
	}
	if a.run(name, l.closed) {
		a.flush(1)
	}
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.conn.finish(errAnswered)
	return nil
}

// countWord counts the word among the requests.
func (l *socketConn) countWord() {
	l.srv.stats.received.Add(1)
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.conn.stats.received++
	l.fourLetter = true
}

// sendPiece sends a part of an answer. The client has to take it before until.
func (l *socketConn) sendPiece(piece []byte, until time.Time) error {
	now := l.srv.clock.Now()
	left := until.Sub(now)
	if left <= 0 {
		return errSlowAnswer
	}
	if err := send(l.socket, piece, now.Add(min(left, l.srv.limits.handshake))); err != nil {
		return err
	}
	l.srv.stats.sent.Add(1)
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.conn.stats.sent++
	return nil
}

// run writes the answer to a word. A large one waits for its turn. It returns false if the turn did not come in time,
// or the connection was closed before.
func (a *wordReply) run(name string, closed <-chan struct{}) bool {
	switch {
	case !a.srv.allows(name):
		a.printf("%s", name+notAllowed)
		return true
	case !a.srv.answers(name):
		a.printf(notServing)
		return true
	}
	return a.runAllowed(name, closed)
}

// answers reports whether the member can answer a word now.
func (s *services) answers(name string) bool { return words[name].unserved || s.serving.serves() }

// runAllowed is run for a word that may be answered now.
func (a *wordReply) runAllowed(name string, closed <-chan struct{}) bool {
	w, s := words[name], a.srv
	if !w.large {
		w.answer(a)
		return true
	}
	timer := s.clock.NewTimer(answerTime)
	defer timer.Stop()
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
		w.answer(a)
		return true
	case <-timer.C():
	case <-closed:
	}
	return false
}

// connections returns the open connections, the oldest first.
func (a *wordReply) connections() []*socketConn {
	conns := a.srv.conns()
	slices.SortFunc(conns, func(x, y *socketConn) int { return int(x.number - y.number) })
	return conns
}
