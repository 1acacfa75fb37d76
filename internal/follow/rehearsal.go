package follow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Rehearsal is what the checks of a cutover have found at its source.
type Rehearsal struct {
	// Voters is 0 if the source does not say how many it has.
	Voters int
	// UsesTLS says that its clients are known to use TLS. ClientAddresses are where they connect.
	UsesTLS         bool
	ClientAddresses []string
	// Warnings are whole sentences.
	Warnings []string
}

// Rehearse makes the checks of a cutover that change nothing. The error says why a cutover would be refused.
func (f *Follower) Rehearse(ctx context.Context) (r Rehearsal, err error) {
	now := f.o.following()
	if err := cmp.Or(f.o.Records.rejection(), f.checkCopy(now)); err != nil {
		return r, err
	}
	listed := f.o.listed()
	r.Voters, r.ClientAddresses = len(voters(listed)), clientAddresses(listed, nil)
	if now.DiffersSince != 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("Some znodes differ from those of the ZooKeeper, since zxid %#x.", now.DiffersSince))
	}
	if err := f.checkUnused(ctx); err != nil && len(listed) > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("A cutover is refused while the ZooKeeper runs, because %v.", err))
	}
	return r, nil
}

// Rehearse is Follower.Rehearse for an etcd. It does not compare the keys.
func (f *EtcdFollower) Rehearse(ctx context.Context) (r Rehearsal, err error) {
	if err := f.o.Records.rejection(); err != nil {
		return r, err
	}
	source, _, err := f.prepareFinish(ctx, f.o.Records.Load().Cutover.Fence)
	if err != nil {
		return r, err
	}
	defer source.close()
	return source.rehearse(ctx)
}

func (s *etcdSource) rehearse(ctx context.Context) (r Rehearsal, err error) {
	status, err := s.status(ctx)
	if err != nil {
		return r, err
	}
	if strings.HasPrefix(status.Version, "3.4.") || strings.HasPrefix(status.Version, "3.5.") {
		r.Warnings = append(r.Warnings, "If this etcd runs with --enable-v2, the data of its v2 API do not come along.")
	}
	err = s.Request(ctx, func(ctx context.Context) error {
		list, err := pb.NewClusterClient(s).MemberList(ctx, &pb.MemberListRequest{})
		for _, m := range list.GetMembers() {
			if !m.IsLearner {
				r.Voters++
			}
			r.ClientAddresses = append(r.ClientAddresses, m.ClientURLs...)
		}
		return err
	})
	r.UsesTLS = slices.ContainsFunc(r.ClientAddresses, func(url string) bool { return strings.HasPrefix(url, "https:") })
	return r, shorten(err)
}
