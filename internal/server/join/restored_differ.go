package join

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// Each server of a ZooKeeper ensemble imports its own data. They can differ, because the ZooKeepers have stopped one
// after the other. Then only servers with the same data found a cluster, and only if they are a majority. The others
// wait for an operator to decide which data to keep. So the log has the last zxid of each server, and what to do.

// mostDiffer and noneAgree say what a member with imported data waits for while others have other data.
const (
	mostDiffer = "most servers have other data than this one. To use theirs, stop this server, move the directories to another place and start it again: " +
		"it gets the data from the others. Also move version-2, " +
		"which has the data of the old ZooKeeper: otherwise they have to be imported again"
	noneAgree = "the servers have different data, and only a majority with the same data bootstraps a cluster. " +
		"Choose the server whose data you want to keep, usually the one with the highest zxid. Stop each " +
		"server with other data, and move its directories to another place, also version-2, which has the data of the old ZooKeeper. " +
		"Then copy version-2 from the chosen server, import it with okapi zookeeper " +
		"--import, and start the server again"
)

// ImportedData are the data that a member has imported from the ZooKeeper that it replaces.
type ImportedData struct {
	Zxid    string   // that of the last write, as text; empty if nothing was imported
	Folders []string // see boot.Member.DataFolders
}

// otherData are the restored data of another founder that differ from those of this member.
type otherData struct {
	from    string // the name of that founder
	data    string // its zxid, or what else is known
	derived uint64 // the same for founders with the same data
}

// otherDataOf returns what an answer says about other data. It returns false if the other member has no data.
func otherDataOf(answer *Answer) (o otherData, has bool) {
	o = otherData{answer.From, "other data", answer.derived()}
	if (answer.Status == transport.JoinUnsure || answer.Status == transport.JoinExpected) && answer.Text != "" {
		o.data = answer.Text
	}
	return o, HasOtherData(*answer)
}

// hasDifferentData reports whether a founder has other data than this member.
func (j *joiner) hasDifferentData(name string) bool {
	return slices.ContainsFunc(j.different, func(o otherData) bool { return o.from == name })
}

// explainDifferent sets the log line of a member whose imported data differ from those of others. It returns false if
// there is no such difference.
func (j *joiner) explainDifferent(next *decision) bool {
	if len(j.different) == 0 || j.imported.Zxid == "" {
		return false
	}
	next.waitsFor = noneAgree
	all, voters := []string{j.cfg.Name + ": " + j.imported.Zxid}, map[uint64]int{}
	for _, o := range j.different {
		all = append(all, o.from+": "+o.data)
		if slices.ContainsFunc(j.founding.Members, func(m state.Member) bool { return m.Name == o.from && m.Role == command.Voter }) {
			voters[o.derived]++
		}
		if voters[o.derived] > len(j.founding.Voters())/2 {
			next.waitsFor = mostDiffer
		}
	}
	slices.Sort(all)
	next.details = []any{"data", strings.Join(all, ", "), "folders", strings.Join(j.imported.Folders, ", ")}
	if len(next.missing) > 0 {
		next.details = append(next.details, "missing", strings.Join(next.missing, ","))
	}
	return true
}
