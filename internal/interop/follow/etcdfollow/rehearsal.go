package etcdfollow

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// Rehearse is Follower.Rehearse for an etcd. It does not compare the keys.
func (f *Follower) Rehearse(ctx context.Context) (r follow.Rehearsal, err error) {
	if err := f.o.Records.Rejection(); err != nil {
		return r, err
	}
	source, _, err := f.prepareFinish(ctx, f.o.Records.Load().Cutover.Fence)
	if err != nil {
		return r, err
	}
	defer source.close()
	if f.Status().Server == "" {
		return source.rehearse(ctx, 0)
	}
	return source.rehearse(ctx, 1)
}

// watchStreams finds the only sign of clients that an etcd gives.
var watchStreams = regexp.MustCompile(`(?m)^etcd_debugging_mvcc_watch_stream_total (\d+)$`)

// rehearse needs no copy. ownStreams is how many watch streams this cluster has at the etcd.
func (s *etcdSource) rehearse(ctx context.Context, ownStreams int) (r follow.Rehearsal, err error) {
	isSecure := func(url string) bool { return strings.HasPrefix(url, "https:") }
	err = s.Request(ctx, func(ctx context.Context) error {
		list, err := pb.NewClusterClient(s).MemberList(ctx, &pb.MemberListRequest{})
		for _, m := range list.GetMembers() {
			if !m.IsLearner {
				r.Voters++
			}
			r.ClientAddresses = append(r.ClientAddresses, m.ClientURLs...)
			r.PeersUseTLS = r.PeersUseTLS || slices.ContainsFunc(m.PeerURLs, isSecure)
		}
		return err
	})
	r.UsesTLS = slices.ContainsFunc(r.ClientAddresses, isSecure)
	streams, asked := -ownStreams, 0
	for _, server := range s.servers.URLs {
		metrics, _ := s.servers.get(ctx, server, "/metrics")
		if found := watchStreams.FindSubmatch(metrics); found != nil {
			n, _ := strconv.Atoi(string(found[1])) // These are digits.
			streams, asked = streams+n, asked+1
		}
	}
	r.Warn(streams > 0, "Clients have watch streams at the etcd: %d. They get no changes after the cutover.", streams)
	r.Warn(asked < r.Voters, "okapi has looked for clients at only %d of the %d servers of the etcd.", asked, r.Voters)
	loses, _ := s.losesPermissions(ctx) // MemberList has had the same error.
	r.Warn(loses, "Before etcd 3.6, the alarm of a cutover lets anybody change its users. Afterwards, %s.", adviceUnguarded)
	status, _ := s.status(ctx) // as above
	r.Warn(hasNoSpace(status), "The etcd has the alarm NOSPACE, which prevents a rollback. Clear it before the cutover.")
	_, hasNoV2 := s.servers.get(ctx, s.server, "/v2/keys")
	r.Warn(!hasNoV2, "The etcd may serve its v2 API. These data do not come along, and a cutover does not stop these writes.")
	return r, shorten(err)
}

func (s *Servers) get(ctx context.Context, server, path string) (body []byte, isAbsent bool) {
	ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
	defer cancel()
	return etcdclient.Get(ctx, strings.TrimSuffix(server, "/")+path, s.TLS, s.Dial)
}
