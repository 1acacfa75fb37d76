package upkeep

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// warnOtherCluster logs a warning if no member that the flags name is in the cluster of this one. The flags for the
// founding count only at the first start, and operators change them when the cluster has changed. But an operator who
// has founded a second cluster by mistake must learn of it. ask asks the others whether they have data.
func (m *Member) warnOtherCluster(members state.Membership, ask func(others []config.Member) []join.Answer) {
	others := join.OtherListed(&m.Config)
	known := func(other config.Member) bool {
		return slices.ContainsFunc(members.Members, func(one state.Member) bool {
			return one.Name == other.Name || slices.ContainsFunc(one.PeerURLs, func(have string) bool {
				return slices.ContainsFunc(other.PeerURLs, func(url string) bool { return strings.EqualFold(have, url) })
			})
		})
	}
	if len(others) == 0 || slices.ContainsFunc(others, known) {
		return
	}
	answers := ask(others)
	if m.Config.ByName() && !slices.ContainsFunc(answers, hasClientData) {
		return // The others join as soon as they start: see runPlan.
	}
	advice, details := adviseOtherCluster(others, answers)
	m.Log.Warn("this member has data, and the others in --initial-cluster are not in its cluster: "+advice,
		append(details, "cluster", strconv.FormatUint(m.Identity.ClusterID, 16))...)
}

// adviseOtherCluster returns the advice for a member with data whose flags name only members of another cluster, or of
// none. The answers say whether these have data, because this member may have the only data.
func adviseOtherCluster(others []config.Member, answers []join.Answer) (advice string, details []any) {
	if i := slices.IndexFunc(answers, hasClientData); i >= 0 {
		return "they have data too, of another cluster. Keep both. " +
				"To join theirs, save the data of this member first (okapi snapshot save), then start it with a new --data-dir",
			[]any{"member", answers[i].From, "data", strings.TrimPrefix(answers[i].Text, join.DataPrefix)}
	}
	var silent []string
	for _, other := range others {
		if slices.ContainsFunc(answers, func(answer join.Answer) bool { return answer.Err == nil && answer.From == other.Name }) {
			return "they have no data. Keep those of this member, and add the others to its cluster, one after the other",
				[]any{
					"command",
					fmt.Sprintf("okapi member add %s --peer-urls %s", telemetry.ShellWord(other.Name), telemetry.ShellWord(strings.Join(other.PeerURLs, ","))),
				}
		}
		silent = append(silent, other.Name)
	}
	return "they do not answer, so its data may be the only ones. Keep them. If the others are new, add them (okapi member add)",
		[]any{"missing", strings.Join(silent, ",")}
}

// hasClientData reports whether an answer comes from a member with data, unless no client has used its cluster.
func hasClientData(answer join.Answer) bool {
	return join.HasOtherData(answer) && (answer.Status != transport.JoinUnknown || answer.Text != "")
}
