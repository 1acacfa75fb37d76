package admin

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/kubernetes"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Kubernetes elects leaders with objects of the kind Lease. Their keys have no lease of etcd.
const (
	kubernetesLeases = "/registry/leases/"
	// nodeHeartbeats has a Lease for each node. afterHeartbeats is the first key after them.
	nodeHeartbeats  = kubernetesLeases + "kube-node-lease/"
	afterHeartbeats = kubernetesLeases + "kube-node-lease0"
	// kubernetesLeasesMax is how many other Leases one request reads. A request for a longer name finds the rest.
	kubernetesLeasesMax = 2000
)

// kubernetesElections returns Kubernetes' elections within a name; nil stands for all.
func kubernetesElections(from itemSource, within *api.Name) (locks []*api.Lock, err error) {
	prefix, ok := commonPrefix(kubernetesLeases, within)
	if !ok {
		return nil, nil
	}
	var leases []state.Item
	atHeartbeats := false
	collect := func(it *state.Item) bool {
		if !strings.HasPrefix(it.Name, prefix) || len(leases) == kubernetesLeasesMax {
			return false
		}
		if atHeartbeats = strings.HasPrefix(it.Name, nodeHeartbeats); !atHeartbeats {
			leases = append(leases, *it)
		}
		return !atHeartbeats
	}
	err = from.walk(state.Scope{Below: kubernetesLeases, From: prefix}, collect)
	if err == nil && atHeartbeats {
		err = from.walk(state.Scope{Below: kubernetesLeases, From: afterHeartbeats}, collect)
	}
	for i := range leases {
		if lock := kubernetesElection(&leases[i]); lock != nil {
			locks = append(locks, lock)
		}
	}
	return locks, err
}

// kubernetesLease has the fields of a Lease (coordination.k8s.io) that describe an election.
type kubernetesLease struct {
	Kind     string
	Metadata struct{ Labels map[string]string }
	Spec     struct {
		HolderIdentity                         string
		LeaseDurationSeconds, LeaseTransitions int32
		AcquireTime, RenewTime                 time.Time
	}
}

// kubernetesElection returns the election that a key stores; nil if it is none, or has no leader.
func kubernetesElection(it *state.Item) *api.Lock {
	if it.Node || !strings.HasPrefix(it.Name, kubernetesLeases) || strings.HasPrefix(it.Name, nodeHeartbeats) || len(it.Data) > holderBytesMax {
		return nil
	}
	var lease kubernetesLease
	object, _ := kubernetes.Decode(it.Data)
	if object == nil || json.Unmarshal([]byte(object.Line()), &lease) != nil || !lease.isElection() {
		return nil
	}
	spec := &lease.Spec
	holder := api.Contender{Name: nameOf(it), Holds: true, Label: shownLabel(spec.HolderIdentity), Token: int64(spec.LeaseTransitions)}
	if !spec.AcquireTime.IsZero() {
		holder.Since = api.Stamp(spec.AcquireTime.UnixMilli())
	}
	if !spec.RenewTime.IsZero() {
		holder.Expires = api.Stamp(spec.RenewTime.UnixMilli() + 1000*int64(spec.LeaseDurationSeconds))
	}
	return &api.Lock{Name: holder.Name, Kind: api.Election, Library: api.Kubernetes, Contenders: []api.Contender{holder}}
}

// isElection reports whether the Lease has a holder, and is not the sign of life of an API server. Older versions
// give those the label k8s.io/component.
func (l *kubernetesLease) isElection() bool {
	labels := l.Metadata.Labels
	return l.Kind == "Lease" && l.Spec.HolderIdentity != "" &&
		labels["apiserver.kubernetes.io/identity"] == "" && labels["k8s.io/component"] != "kube-apiserver"
}
