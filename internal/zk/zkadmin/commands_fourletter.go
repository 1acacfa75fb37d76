package zkadmin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// word returns the answer to a four-letter word. It is for short answers.
func (q *request) word(word string) string {
	var out strings.Builder
	q.fail(q.server.Member.WriteWord(q.r.Context(), word, func(piece []byte) error {
		out.Write(piece)
		return nil
	}))
	return out.String()
}

// errStop ends an answer whose rest is not needed.
var errStop = errors.New("nobody wants the rest")

// lines calls fn for each line of the answer to a word as it arrives, until fn returns false.
func (q *request) lines(word string, fn func(line string) bool) {
	var rest []byte // the beginning of a line that continues in the next piece
	err := q.server.Member.WriteWord(q.r.Context(), word, func(piece []byte) error {
		for {
			line, after, ends := bytes.Cut(piece, []byte("\n"))
			if rest = append(rest, line...); !ends {
				return nil
			}
			if !fn(string(rest)) {
				return errStop
			}
			rest, piece = rest[:0], after
		}
	})
	if !errors.Is(err, errStop) {
		q.fail(err)
	}
}

var capital = regexp.MustCompile(`([a-z])([A-Z])`)

// pairs reads lines of a name, a separator and a value. It changes names like clientPort and zk_client_port to
// client_port. Numbers stay numbers.
func (q *request) pairs(word, separator string) (out fields) {
	for line := range strings.Lines(q.word(word)) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), separator)
		if value = strings.TrimSpace(value); !ok || value == "" {
			continue
		}
		name = strings.ToLower(capital.ReplaceAllString(strings.TrimPrefix(name, "zk_"), "${1}_$2"))
		if strings.ContainsRune("-0123456789", rune(value[0])) && json.Valid([]byte(value)) {
			out = append(out, field{name, json.Number(value)})
		} else {
			out = append(out, field{name, value})
		}
	}
	return out
}

// get returns the value of a field; nil if there is none.
func (f fields) get(name string) any {
	if i := slices.IndexFunc(f, func(one field) bool { return one.name == name }); i >= 0 {
		return f[i].value
	}
	return nil
}

// readOnly reports whether the member serves only reads.
func (q *request) readOnly() bool { return q.word("isro") == "ro" }

// monitor returns the figures of mntr.
func (q *request) monitor() fields { return q.pairs("mntr", "\t") }

func (q *request) configuration() { q.add(q.pairs("conf", "=")...) }

// environment returns the lines of envi. The names and values are Java's, so they can look like anything.
func (q *request) environment() (out fields) {
	for line := range strings.Lines(q.word("envi")) {
		if name, value, ok := strings.Cut(strings.TrimRight(line, "\n"), "="); ok {
			out = append(out, field{name, value})
		}
	}
	return out
}

// systemProperties adds the part of the environment that ZooKeeper has from the properties of its JVM.
func (q *request) systemProperties() {
	for _, one := range q.environment() {
		if one.name != "host.name" && one.name != "zookeeper.version" {
			q.add(one)
		}
	}
	slices.SortFunc(q.answer.data, func(a, b field) int { return strings.Compare(a.name, b.name) })
}

// serverStats adds the figures of srvr, and more.
func (q *request) serverStats() {
	all, dirs := q.monitor(), q.pairs("dirs", ":")
	sizes := func(name string) fields {
		return fields{{"last_buffer_size", all.get("last_" + name)}, {"min_buffer_size", all.get("min_" + name)}, {"max_buffer_size", all.get("max_" + name)}}
	}
	stats := fields{
		{"client_response_stats", sizes("client_response_size")},
		{"provider_null", false},
		{"data_dir_size", dirs.get("datadir_size")},
		{"log_dir_size", dirs.get("logdir_size")},
		{"last_processed_zxid", q.server.Member.Ensemble().Zxid},
		{"num_alive_client_connections", all.get("num_alive_connections")},
	}
	for _, name := range []string{
		"packets_sent", "packets_received", "server_state", "outstanding_requests", "min_latency", "avg_latency", "max_latency", "uptime", "auth_failed_count",
	} {
		stats = append(stats, field{name, all.get(name)})
	}
	q.add(field{"version", all.get("version")}, field{"read_only", q.readOnly()},
		field{"server_stats", stats}, field{"client_response", sizes("client_response_size")})
	if all.get("server_state") == "leader" {
		q.put("proposal_stats", sizes("proposal_size"))
	}
	q.put("node_count", all.get("znode_count"))
}

// stats is serverStats. If the caller may see the connections, it adds them.
func (q *request) stats() {
	if q.serverStats(); q.server.refusal(false, q.r) == "" {
		q.connections(true)
	}
}

// connections lists the connections, with a few figures or with all.
func (q *request) connections(brief bool) {
	of := func(word string) list {
		return func(yield func(any) bool) {
			q.lines(word, func(line string) bool { return line == "" || yield(connection(line, brief)) })
		}
	}
	q.add(field{"connections", of("cons" + inClear)}, field{"secure_connections", of("cons" + byTLS)})
}

// The arguments of cons select connections.
const (
	inClear = "0"
	byTLS   = "1"
)

// connection makes an object from a line of cons (org.apache.zookeeper.server.ServerCnxn.getConnectionInfo).
func connection(line string, brief bool) fields {
	address, rest, _ := strings.Cut(strings.TrimPrefix(line, " /"), "](")
	port := strings.LastIndexByte(address, '[') // an IPv6 address has one of its own before it
	interest := address[port+1:]
	known := map[string]string{}
	for pair := range strings.SplitSeq(strings.TrimSuffix(rest, ")"), ",") {
		name, value, _ := strings.Cut(pair, "=")
		known[name] = value
	}
	number := func(name string) int64 {
		n, err := strconv.ParseInt(known[name], 0, 64)
		if err != nil { // Ids are printed without a sign.
			u, _ := strconv.ParseUint(known[name], 0, 64)
			return int64(u)
		}
		return n
	}
	operations, _ := strconv.ParseInt(interest, 16, 64)
	out := fields{
		{"remote_socket_address", address[:max(port, 0)]}, {"interest_ops", operations}, {"outstanding_requests", number("queued")},
		{"packets_received", number("recved")}, {"packets_sent", number("sent")},
	}
	if brief {
		return out
	}
	operation, last := known["lop"], int64(-1)
	if operation == "" { // A connection without a session sends a four-letter word.
		operation = "NA"
	}
	if known["lcxid"] != "" {
		last = number("lcxid")
	}
	return append(out, fields{
		{"session_id", number("sid")}, {"last_operation", operation}, {"established", number("est")}, {"session_timeout", number("to")},
		{"last_cxid", last}, {"last_zxid", number("lzxid")}, {"last_response_time", number("lresp")}, {"last_latency", number("llat")},
		{"min_latency", number("minlat")}, {"avg_latency", number("avglat")}, {"max_latency", number("maxlat")},
	}...)
}

// watchSummary is wchs.
func (q *request) watchSummary() {
	var connections, paths, watches int
	_, err := fmt.Sscanf(q.word("wchs"), "%d connections watching %d paths\nTotal watches:%d", &connections, &paths, &watches)
	q.fail(err)
	q.add(field{"num_connections", connections}, field{"num_paths", paths}, field{"num_total_watches", watches})
}

// watches lists groups from the answer to a word. Each line that is not indented begins a group, and the indented lines
// are its members.
func (q *request) watches(name, word string) {
	q.put(name, object(func(yield func(string, any) bool) {
		key, members, more := "", []any(nil), true
		group := func() {
			if more = more && (key == "" || yield(fmt.Sprint(idOrPath(key)), list(slices.Values(members)))); more {
				members = nil
			}
		}
		q.lines(word, func(line string) bool {
			if member, is := strings.CutPrefix(line, "\t"); is {
				members = append(members, idOrPath(member))
				return true
			}
			group()
			key = line
			return more
		})
		group()
	}))
}

// idOrPath returns the id of a session as a number, and a path as it is.
func idOrPath(text string) any {
	if digits, is := strings.CutPrefix(text, "0x"); is {
		id, _ := strconv.ParseUint(digits, 16, 64)
		return int64(id)
	}
	return text
}

// hash lists digests of the state.
func (q *request) hash() {
	q.put("digests", list(func(yield func(any) bool) {
		q.lines("hash", func(line string) bool {
			zxid, digest, _ := strings.Cut(line, ": ")
			at, _ := strconv.ParseInt(zxid, 16, 64)
			return yield(fields{{"zxid", at}, {"digest", json.Number(digest)}, {"digest_version", digestVersion}})
		})
	}))
}

// digestVersion is the version of okapi's digests. ZooKeeper's have 2, and cannot be compared with them.
const digestVersion = 1

// hideSecrets replaces the passwords in the text of a configuration.
func hideSecrets(text string) string {
	return secret.ReplaceAllString(text, "${1}***")
}

var secret = regexp.MustCompile(`(?im)^([\s#!]*[^#!=:\s]*(?:password|superdigest|secret)[ \t]*[=: \t][ \t]*)(?:\\\r?\n|\\.|\S)(?:\\\r?\n|\\.|.)*`)

// dump lists when sessions expire, and their ephemeral znodes.
func (q *request) dump() {
	ends, err := q.server.Member.Expiries(q.r.Context())
	q.fail(err)
	times := map[int64][]any{}
	for id, at := range ends { // in any order: sorted below
		times[at] = append(times[at], id)
	}
	var leases []state.Lease
	q.server.Member.Read(func(v state.View) { leases = v.ListLeases() })
	q.add(field{"expiry_time_to_session_ids", object(func(yield func(string, any) bool) {
		for _, at := range slices.Sorted(maps.Keys(times)) {
			if !yield(strconv.FormatInt(at, 10), list(slices.Values(times[at]))) {
				return
			}
		}
	})}, field{"session_id_to_ephemeral_paths", object(func(yield func(string, any) bool) {
		for i := range leases {
			var paths []string
			if leases[i].Ephemerals > 0 {
				q.server.Member.Read(func(v state.View) { paths = v.Ephemerals(leases[i].ID) })
			}
			if len(paths) > 0 && !yield(strconv.FormatInt(leases[i].ID, 10), paths) {
				return
			}
		}
	})})
}
