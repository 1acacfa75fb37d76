package cluster

import (
	"fmt"
	"path"
)

const (
	// foundersFile stores the Acceptor of the directory's member. It is written before the identity.
	foundersFile  = "okapi.founders"
	foundersTitle = "okapi founders"
)

// SaveAcceptor makes the state of this founder durable.
func (d Directory) SaveAcceptor(a Acceptor) error {
	lines := []string{
		fmt.Sprintf("derived %016x", a.Derived),
		fmt.Sprintf("member %016x directory %016x", a.Self.Member, a.Self.Directory),
		fmt.Sprintf("promised %d %016x", a.Promised.Round, a.Promised.Member),
		fmt.Sprintf("accepted %d %016x", a.Accepted.Round, a.Accepted.Member),
		fmt.Sprintf("cluster %016x agreed %t", a.Value.Cluster, a.Agreed),
	}
	for _, o := range a.Value.Founders {
		lines = append(lines, fmt.Sprintf("founder %016x directory %016x", o.Member, o.Directory))
	}
	return d.writeLines(foundersFile, foundersTitle, lines)
}

// RestoredAcceptor returns the first Acceptor of a data directory with restored data. Until its cluster is founded, the
// identity has the derived cluster id.
func (id *Identity) RestoredAcceptor() Acceptor {
	return Acceptor{Derived: id.ClusterID, Self: FounderDirectory{Member: id.MemberID, Directory: id.Directory}}
}

// IsPending reports whether this directory has restored data whose cluster is yet to be founded. It is false for data
// that were restored by a release without this agreement: they have no Acceptor, and keep the derived id.
func (d Directory) IsPending(id *Identity) (bool, error) {
	unfinished, err := d.IsUnfinished()
	if err != nil || !unfinished {
		return false, err
	}
	a, err := d.LoadAcceptor()
	begun := a.Agreed && a.Value.Cluster == id.ClusterID
	return a.Self == id.RestoredAcceptor().Self && a.Derived == id.ClusterID && !begun, err
}

// SetClusterID gives a pending directory the id of the cluster that was founded, and returns its new identity. a is the
// result of the agreement.
func (d Directory) SetClusterID(id Identity, a Acceptor) (Identity, error) {
	if err := d.SaveAcceptor(a); err != nil {
		return id, err
	}
	id.ClusterID, id.Format = a.Value.Cluster, FormatNewest
	return id, d.replace(IdentityFile, id.encode())
}

// LoadAgreed returns the result of the agreement that founded the cluster of this directory. An older release leaves no
// such record. The result then is the cluster id of the directory, as if it were the derived one.
func (d Directory) LoadAgreed(id *Identity) (Acceptor, error) {
	a, err := d.LoadAcceptor()
	if err == nil && (!a.Agreed || a.Value.Cluster != id.ClusterID) {
		a = Acceptor{Derived: id.ClusterID, Value: FoundingValue{Cluster: id.ClusterID}, Agreed: true}
	}
	a.Self = FounderDirectory{Member: id.MemberID, Directory: id.Directory}
	return a, err
}

// EndFounding records that the member has begun. Call it before the member votes or stores an entry. If all other files
// of the directory are deleted later, this record stops the member from beginning the same founding again.
func (d Directory) EndFounding() error {
	a, err := d.LoadAcceptor()
	if err != nil || a.Self == (FounderDirectory{}) {
		return err
	}
	a.Self = FounderDirectory{}
	return d.SaveAcceptor(a)
}

// LoadAcceptor reads what SaveAcceptor has written. It returns the zero value if there is no file.
func (d Directory) LoadAcceptor() (a Acceptor, err error) {
	lines, err := d.readLines(foundersFile, foundersTitle)
	if err != nil || lines == nil {
		return a, err
	}
	corrupt := &CorruptError{Path: path.Join(d.Path, foundersFile), Reason: errLines}
	formats := []struct {
		format string
		values []any
	}{
		{"derived %x", []any{&a.Derived}},
		{"member %x directory %x", []any{&a.Self.Member, &a.Self.Directory}},
		{"promised %d %x", []any{&a.Promised.Round, &a.Promised.Member}},
		{"accepted %d %x", []any{&a.Accepted.Round, &a.Accepted.Member}},
		{"cluster %x agreed %t", []any{&a.Value.Cluster, &a.Agreed}},
	}
	if len(lines) < len(formats) {
		return a, corrupt
	}
	for i, f := range formats {
		if _, err := fmt.Sscanf(lines[i], f.format, f.values...); err != nil {
			return a, corrupt
		}
	}
	for _, line := range lines[len(formats):] {
		var o FounderDirectory
		if _, err := fmt.Sscanf(line, "founder %x directory %x", &o.Member, &o.Directory); err != nil {
			return a, corrupt
		}
		a.Value.Founders = append(a.Value.Founders, o)
	}
	return a, nil
}
