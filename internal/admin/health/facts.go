package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Facts returns the lines of okapi status about the cluster as a whole: each has a name and a value.
func (r *Report) Facts() (all [][2]string) {
	add := func(name, format string, args ...any) {
		all = append(all, [2]string{name, fmt.Sprintf(format, args...)})
	}
	c := &r.Cluster
	for _, q := range c.Quotas {
		if r.Foreign && q.For == "znodes" {
			continue
		}
		count, room := strconv.Itoa(map[string]int{"keys": c.Keys, "znodes": c.Nodes}[q.For]), "no quota"
		if q.Max > 0 {
			room = percent(q.Used, q.Max) + " of the quota of " + Size(q.Max)
		}
		if c.Keys < 0 {
			count = "number not known"
		}
		add(strings.ToUpper(q.For[:1])+q.For[1:], "%s, with their history %s (%s)", count, Size(q.Used), room)
		if q.InUse > 0 && q.InUse < q.Used*9/10 {
			add("Unused", "%s of that, which okapi defrag frees", Size(q.Used-q.InUse))
		}
	}
	if r.Foreign {
		return append(all, r.foreignFacts()...)
	}
	add("History", "znodes: the last %s; keys: revisions %d to %d", Span(time.Duration(c.TreeHistoryMS)*time.Millisecond), max(c.Compacted, 1), c.Revision)
	if since := r.historySince(); !since.IsZero() {
		add("On the disk", "all changes of the last %s", Span(r.At.Sub(since)))
	}
	add("Clients", "%d ZooKeeper sessions, %d leases", c.Sessions, c.Leases)
	add("Alarms", "%s", alarmsOf(c))
	switch last, since := r.lastBackup(); {
	case !last.IsZero():
		add("Last backup", "%s ago", Span(r.At.Sub(last)))
	case slices.ContainsFunc(r.Members, func(m Member) bool { return m.Status == nil }):
		add("Last backup", "not known: a member does not answer")
	default:
		add("Last backup", "none since the members started, %s ago", Span(r.At.Sub(since)))
	}
	all = append(all, r.backupFacts()...)
	if port, whose, ends := r.nextCertificate(); !ends.IsZero() {
		add("Certificates", "the first expires in %s (%s, for %s)", Span(ends.Sub(r.At)), whose, toWhom(port))
	}
	add("Feature level", "%d", c.Level)
	return all
}

// historySince returns from when on each member has all changes on its disk; the zero time if one has none.
func (r *Report) historySince() (since time.Time) {
	for i := range r.Members {
		s := r.Members[i].Status
		if s != nil && s.Disk.HistorySince.IsZero() {
			return time.Time{}
		}
		if s != nil && s.Disk.HistorySince.After(since) {
			since = s.Disk.HistorySince
		}
	}
	return since
}

// foreignFacts returns the facts about a ZooKeeper or an etcd that its servers tell.
func (r *Report) foreignFacts() (all [][2]string) {
	c := &r.Cluster
	if c.Nodes > 0 {
		text := strconv.Itoa(c.Nodes)
		for _, q := range c.Quotas {
			text += ", " + Size(q.Used)
		}
		all = append(all, [2]string{"Znodes", text})
	}
	if c.Revision > 0 {
		history := fmt.Sprintf("revisions %d to %d", max(c.Compacted, 1), c.Revision)
		if c.Keys < 0 { // Where the number of keys is not known, neither is the last compaction.
			history = fmt.Sprintf("up to revision %d", c.Revision)
		}
		all = append(all, [2]string{"History", history}, [2]string{"Leases", strconv.Itoa(c.Leases)}, [2]string{"Alarms", alarmsOf(c)})
	}
	if c.Sessions > 0 {
		all = append(all, [2]string{"Sessions", strconv.Itoa(c.Sessions)})
	}
	return all
}

// alarmsOf lists the types of the alarms.
func alarmsOf(c *api.ClusterStatus) string {
	var types []string
	for _, a := range c.Alarms {
		types = append(types, a.Type)
	}
	return cmp.Or(strings.Join(types, ", "), "none")
}

// nextCertificate returns the certificate that expires first. ends is zero if no member has one.
func (r *Report) nextCertificate() (port, whose string, ends time.Time) {
	for i := range r.Members {
		m := &r.Members[i]
		if m.Status == nil {
			continue
		}
		for _, c := range m.Status.Certificates {
			if ends.IsZero() || c.Ends.Before(ends) {
				port, whose, ends = c.Port, m.Label(), c.Ends
			}
		}
	}
	return port, whose, ends
}

// backupFacts returns the lines of okapi status about --backup-to. There are none if no member has it.
func (r *Report) backupFacts() [][2]string {
	places := r.backupPlaces()
	if len(places) == 0 {
		return nil
	}
	leader := r.backupMaker()
	if leader == nil {
		return [][2]string{{"Backups to", telemetry.Line(Listed(places)) + " (no member that answers makes them)"}}
	}
	b, tested := leader.Status.Backup, "none yet"
	if !b.Verified.IsZero() {
		tested = "passed " + Span(r.At.Sub(b.Verified)) + " ago"
	}
	if b.VerifyProblem != "" {
		tested = "failed"
	}
	return [][2]string{{"Backups to", fmt.Sprintf("%s (%s behind)", telemetry.Line(b.To), Span(r.backupLag(leader)))}, {"Backup test", tested}}
}
