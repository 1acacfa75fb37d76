package zkadmin

import (
	"encoding/binary"
	"net/http"
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// commandRow is a command with all its names.
type commandRow struct {
	names []string
	run   func(q *request)
	// open says that the command shows nothing of clients and data, and changes nothing.
	open bool
	// unserved says that a member answers the command even while it does not serve.
	unserved bool
	// needsRoot says that the caller must have all permissions on the root znode.
	needsRoot bool
	// post says that the command needs the method POST.
	post bool
}

func (c *commandRow) method() string {
	if c.post {
		return http.MethodPost
	}
	return http.MethodGet
}

// commands are the commands of ZooKeeper 3.9, in its order.
var commands = []commandRow{
	{names: []string{"configuration", "conf", "config"}, run: (*request).configuration, open: true},
	{names: []string{"connection_stat_reset", "crst"}, run: func(q *request) { q.word("crst") }},
	{names: []string{"connections", "cons"}, run: func(q *request) { q.connections(false) }},
	{names: []string{"dirs"}, run: func(q *request) { q.add(q.pairs("dirs", ":")...) }, open: true},
	{names: []string{"dump"}, run: (*request).dump},
	{names: []string{"environment", "env", "envi"}, run: func(q *request) { q.add(q.environment()...) }, open: true, unserved: true},
	{names: []string{"get_trace_mask", "gtmk"}, run: func(q *request) { q.traceMask("gtmk") }, unserved: true},
	{names: []string{"hash"}, run: (*request).hash},
	{names: []string{"initial_configuration", "icfg"}, run: func(q *request) { q.put("initial_configuration", hideSecrets(q.server.Config)) }},
	{names: []string{"is_read_only", "isro"}, run: func(q *request) { q.put("read_only", q.readOnly()) }, open: true},
	{names: []string{"last_snapshot", "lsnp"}, run: (*request).lastSnapshot},
	{names: []string{"leader", "lead"}, run: (*request).leader, open: true},
	{names: []string{"monitor", "mntr"}, run: func(q *request) { q.add(q.monitor()...) }, open: true},
	// There is nothing to reset, see observers.
	{names: []string{"observer_connection_stat_reset", "orst"}, run: func(*request) {}},
	{names: []string{"observers", "obsr"}, run: (*request).observers},
	{names: []string{"restore", "rest"}, run: (*request).restore, needsRoot: true, post: true},
	{names: []string{"ruok"}, run: func(*request) {}, open: true},
	{names: []string{"server_stats", "srvr"}, run: (*request).serverStats, open: true},
	{names: []string{"set_trace_mask", "stmk"}, run: (*request).setTraceMask, unserved: true},
	{names: []string{"snapshot", "snap"}, run: (*request).snapshot, needsRoot: true},
	{names: []string{"stat_reset", "srst"}, run: func(q *request) { q.word("srst") }},
	{names: []string{"stats", "stat"}, run: (*request).stats, open: true},
	{names: []string{"system_properties", "sysp"}, run: (*request).systemProperties, unserved: true},
	{names: []string{"voting_view"}, run: (*request).votingView},
	{names: []string{"watch_summary", "wchs"}, run: (*request).watchSummary},
	{names: []string{"watches", "wchc"}, run: func(q *request) { q.watches("session_id_to_watched_paths", "wchc") }},
	{names: []string{"watches_by_path", "wchp"}, run: func(q *request) { q.watches("path_to_session_ids", "wchp") }},
	{names: []string{"zabstate"}, run: (*request).zabState, unserved: true},
}

// Requests are the commands, by their first names.
func Requests() map[string]auth.Request {
	all := map[string]auth.Request{}
	for _, c := range commands {
		r := auth.Request{Who: auth.Local, Cost: auth.Found, Budget: auth.Buffer}
		switch {
		case c.open:
			r = auth.Request{Who: auth.Everybody, Cost: auth.Little, Budget: auth.Unbounded}
		case c.needsRoot:
			r = auth.Request{Who: auth.Owners, Cost: auth.Whole, Budget: "`--zookeeper-admin-rate-interval`"}
		}
		all[c.names[0]] = r
	}
	return all
}

// commandOf returns the command with a name; false if there is none.
func commandOf(name string) (c commandRow, known bool) {
	i := slices.IndexFunc(commands, func(c commandRow) bool { return slices.Contains(c.names, name) })
	if i < 0 {
		return c, false
	}
	return commands[i], true
}

// request is a request for a command.
type request struct {
	server *Server
	w      http.ResponseWriter
	r      *http.Request
	caller command.Caller
	answer *answer
	// sent says that the answer was not JSON, and has been sent.
	sent bool
}

func (q *request) add(all ...field)           { q.answer.data = append(q.answer.data, all...) }
func (q *request) put(name string, value any) { q.add(field{name, value}) }

// fail sets the error of the answer, unless it already has one.
func (q *request) fail(err error) {
	if err != nil && q.answer.err == "" {
		q.answer.err = err.Error()
	}
}

// traceMask adds the answer to a word about the trace mask.
func (q *request) traceMask(word string) {
	mask, err := strconv.ParseInt(q.word(word), 10, 64)
	q.fail(err)
	q.put("tracemask", mask)
}

// setTraceMask sets the trace mask.
func (q *request) setTraceMask() {
	const name, wants = "traceMask", "setTraceMask requires long traceMask argument"
	values := q.r.URL.Query()
	mask, err := strconv.ParseInt(values.Get(name), 10, 64)
	switch {
	case !values.Has(name):
		q.answer.err = wants
	case err != nil:
		q.answer.err = wants + ", got " + values.Get(name)
	default:
		q.traceMask(string(binary.BigEndian.AppendUint64([]byte("stmk"), uint64(mask))))
	}
}
