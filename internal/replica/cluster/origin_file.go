package cluster

import (
	"encoding/json"
	"path"
	"slices"
	"strings"
)

const (
	// originFile has the Origin as one line of JSON.
	originFile  = "okapi.origin"
	originTitle = "okapi origin"
)

// OriginKind says with which data a cluster began. It is empty if that is unknown, as for earlier releases.
type OriginKind string

// The kinds. A start makes the first two by itself. The others need a decision of the operator.
const (
	OriginEmpty     OriginKind = "empty"
	OriginTakenOver OriginKind = "taken-over" // from the etcd or ZooKeeper in the same directory
	OriginRestored  OriginKind = "restored"
	OriginForced    OriginKind = "forced" // by --force-new-cluster
)

// Origin says how a cluster began. Its founders store it, and members that join copy it from a Report.
type Origin struct {
	Kind OriginKind `json:"kind,omitempty"`
	// Revision is that of the first data.
	Revision int64 `json:"revision,omitempty"`
	// Source is the id of the etcd whose data were taken over. Its members may have had different data.
	Source uint64 `json:"source,omitempty"`
	// Replaces has the clusters that --force-new-cluster has replaced by this one, the oldest first.
	Replaces []Replaced `json:"replaces,omitempty"`
}

// Replaced names a cluster, and its member that was started with --force-new-cluster.
type Replaced struct {
	Cluster uint64 `json:"cluster"`
	By      uint64 `json:"by"`
	// Derived is its id from the first flags, or 0 if that is unknown.
	Derived uint64 `json:"derived,omitempty"`
	// Source is set if that cluster had no random id yet. It then stands for each one with that derived id, or with
	// this Origin.Source.
	Source uint64 `json:"source,omitempty"`
	// Seen has the last starts that this member had seen of the others.
	Seen map[uint64]SeenStart `json:"seen,omitempty"`
}

// Matches reports whether a report is from the replaced cluster.
func (r Replaced) Matches(of *Report) bool {
	return r.Cluster == of.Cluster || r.Source != 0 && (r.Cluster == of.Derived || r.Source == of.Origin.Source)
}

// Forced returns the origin of the cluster that a member of this one makes by --force-new-cluster.
func (o Origin) Forced(was Replaced) Origin {
	return Origin{Kind: OriginForced, Replaces: append(slices.Clone(o.Replaces), was)}
}

// ForcedBy returns the member that has replaced the cluster of a report by this one, or 0.
func (o Origin) ForcedBy(of *Report) uint64 {
	if i := slices.IndexFunc(o.Replaces, func(r Replaced) bool { return r.Matches(of) }); i >= 0 {
		return o.Replaces[i].By
	}
	return 0
}

func (o Origin) isAutomatic() bool { return o.Kind == OriginEmpty || o.Kind == OriginTakenOver }

// SaveOrigin stores how the cluster of this directory began.
func (d Directory) SaveOrigin(o Origin) error {
	line, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return d.writeLines(originFile, originTitle, []string{string(line)})
}

// LoadOrigin reads what SaveOrigin has written. It returns the zero value if there is no file.
func (d Directory) LoadOrigin() (o Origin, err error) {
	lines, err := d.readLines(originFile, originTitle)
	if err != nil || lines == nil {
		return o, err
	}
	if json.Unmarshal([]byte(strings.Join(lines, "")), &o) != nil {
		return o, &CorruptError{Path: path.Join(d.Path, originFile), Reason: errLines}
	}
	return o, nil
}
