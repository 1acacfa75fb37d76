// Package zkadmin is ZooKeeper's AdminServer: commands over HTTP for operators
// (org.apache.zookeeper.server.admin.JettyAdminServer, Commands).
//
// Most commands are four-letter words with longer names. Their answers are those of the words, as JSON. The package
// asks the member through the interface Member, and makes and restores snapshots through Tree.
package zkadmin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Member is what this package needs of the member.
type Member interface {
	// WriteWord sends the answer to a four-letter word piece by piece. send does not keep a piece. The word's argument
	// follows its four letters.
	WriteWord(ctx context.Context, word string, send func(piece []byte) error) error
	// Read calls fn with the newest view. fn must not block. While it walks through the view, the member can go on
	// between steps.
	Read(fn func(v state.View))
	// Ensemble returns the members of the cluster.
	Ensemble() Ensemble
	// Expiries returns when each session expires if its client stays silent, in milliseconds since the epoch.
	Expiries(ctx context.Context) (map[int64]int64, error)
	// LastSnapshot returns the zxid of the newest snapshot on the disk, and when it was written. The time is zero if
	// there is none.
	LastSnapshot() (zxid int64, written time.Time)
}

// Options configure a Server.
type Options struct {
	Member Member
	// Tree makes and restores snapshots. NoSnapshots and NoRestores turn these commands off.
	Tree                    Tree
	NoSnapshots, NoRestores bool
	// Digests check the passwords of callers. Certified returns the identities that certificates prove; nil if they
	// prove none.
	Digests   auth.Digests
	Certified func(certs []*x509.Certificate) []command.Identity
	// TLS is the configuration for callers that use TLS; nil for clear text. With Clear, the port takes both.
	TLS   *tls.Config
	Clear bool
	// Path is where the commands are (admin.commandURL).
	Path string
	// AllowRemote allows all commands from other machines. Without it, callers there may use only commands that show
	// nothing of clients and change nothing.
	AllowRemote bool
	// Hosts are the host names that requests may use. "*", or an empty list, allows all.
	Hosts []string
	// IdleTimeout is how long a connection may be silent (admin.idleTimeout).
	IdleTimeout time.Duration
	// RateInterval is the shortest time between two restores (admin.rateLimiterIntervalInMS). For snapshots it is a
	// thousandth of that.
	RateInterval time.Duration
	// Memory bounds the answers that all clients of the member leave unread. Without it there is no limit.
	Memory *budget.Memory
	// Audit writes a refused restore to the audit log; nil if there is none. fields are names and values in turn, the
	// operation first. The changes of a restore that is carried out are logged with their commands.
	Audit func(caller command.Caller, err error, fields ...string)
	// Config is the text of the configuration file with which the server was started; empty if there was none.
	Config string
}

// Server answers commands.
type Server struct {
	Options
	// snapshots and restores limit how often these commands run.
	snapshots, restores rateLimit
	crossOrigin         http.CrossOriginProtection
}

// New returns a server. It does nothing before Run.
func New(o Options) *Server {
	return &Server{Options: o, snapshots: rateLimit{every: o.RateInterval / 1000}, restores: rateLimit{every: o.RateInterval}}
}

// headBytesMax bounds the header of a request. headTime is the time limit for receiving it.
const (
	headBytesMax = 16 << 10
	headTime     = 10 * time.Second
)

// defaultPath is served beside Path. Older releases of okapi had no other path, whatever the configuration said, so
// programs may use it.
const defaultPath = "/commands"

// Run serves a port until ctx ends.
func (s *Server) Run(ctx context.Context, l net.Listener) error {
	h := s.Memory.Serve(&http.Server{
		Handler: s, ReadHeaderTimeout: headTime, ReadTimeout: s.IdleTimeout, IdleTimeout: s.IdleTimeout, MaxHeaderBytes: headBytesMax, ConnContext: withConn,
		// It would have a line for each caller that disconnects early.
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0),
	})
	if s.TLS != nil && s.Clear {
		l = mixedListener{l, s.TLS}
	} else if s.TLS != nil {
		l = tls.NewListener(l, s.TLS)
	}
	defer context.AfterFunc(ctx, func() { _ = h.Close() })() // Serve returns the error.
	if err := h.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if p := recover(); p != nil {
			invariant.ExitWithPanic(p)
		}
	}()
	name, found := strings.CutPrefix(r.URL.Path, s.Path)
	if !found || name != "" && name[0] != '/' {
		name, found = strings.CutPrefix(r.URL.Path, defaultPath)
	}
	name, below := strings.CutPrefix(name, "/")
	switch {
	case !found || name != "" && !below:
		http.NotFound(w, r)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodPost:
		w.Header().Set("Allow", "GET, HEAD, POST")
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	case name == "":
		s.index(w)
		return
	}
	a := s.run(w, r, name)
	if a == nil {
		return // it has been sent
	}
	s.extendWriteDeadline(w)
	w.Header().Set("Content-Type", "application/json")
	if a.status != 0 {
		w.WriteHeader(a.status)
	}
	if r.Method != http.MethodHead {
		_ = printJSON(timedWriter{s, w}, a.object()) // A caller that does not read the answer has gone.
	}
}

// timedWriter gives the client one IdleTimeout for each piece of an answer.
type timedWriter struct {
	s *Server
	w http.ResponseWriter
}

// Write implements io.Writer.
func (p timedWriter) Write(b []byte) (int, error) {
	p.s.extendWriteDeadline(p.w)
	return p.w.Write(b)
}

func (s *Server) extendWriteDeadline(w http.ResponseWriter) {
	// An error means that this writer has no deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(s.IdleTimeout))
}

// index lists the commands as links.
func (s *Server) index(w http.ResponseWriter) {
	s.extendWriteDeadline(w)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	for _, c := range commands {
		name := c.names[0]
		// A caller that does not read the answer has gone.
		_, _ = w.Write([]byte(`<a href="` + s.Path + "/" + name + `">` + name + "</a>\n<br/>\n"))
	}
}

// answer is the answer to a command.
type answer struct {
	command string
	err     string // empty for none
	status  int    // 0 is 200
	data    fields
}

// object returns the whole answer. Like ZooKeeper, it puts the name and the error last. An error may still occur while
// the rest is written.
func (a *answer) object() object {
	return func(yield func(string, any) bool) {
		for _, one := range append(a.data[:len(a.data):len(a.data)], field{"command", a.command}) {
			if !yield(one.name, one.value) {
				return
			}
		}
		if a.err == "" {
			yield("error", nil)
			return
		}
		yield("error", a.err)
	}
}

// run runs a command. It returns nil if the answer has already been sent. Like ZooKeeper, it reports most errors only
// in the text, with the status 200.
func (s *Server) run(w http.ResponseWriter, r *http.Request, name string) (a *answer) {
	c, known := commandOf(name)
	if !known {
		return &answer{command: name, err: "Unknown command: " + name}
	}
	caller := command.Caller{Protocol: command.ZooKeeper, Remote: auth.Remote(auth.Origin(r.RemoteAddr))}
	if s.Audit != nil && c.post && r.Method == http.MethodPost {
		defer func() {
			if a != nil && a.err != "" {
				s.Audit(caller, errors.New(a.err), "operation", c.names[0])
			}
		}()
	}
	if reason := s.refusal(c.open, r); reason != "" {
		return &answer{command: name, err: reason, status: http.StatusForbidden}
	}
	if !c.unserved && !s.Member.Ensemble().Serves {
		a = &answer{command: name, err: "This ZooKeeper instance is not currently serving requests"}
		if c.needsRoot { // ZooKeeper sends 200, and curl then saves the error as a backup.
			a.status = http.StatusServiceUnavailable
		}
		return a
	}
	if c.needsRoot {
		refused := s.admit(r, &caller)
		if refused != nil {
			refused.command = name
			return refused
		}
	}
	if (r.Method == http.MethodPost) != c.post {
		return &answer{command: name, err: "this command wants another method: " + c.method(), status: http.StatusMethodNotAllowed}
	}
	a = &answer{command: c.names[0]}
	q := &request{server: s, w: w, r: r, caller: caller, answer: a}
	if c.run(q); q.sent {
		return nil
	}
	return a
}
