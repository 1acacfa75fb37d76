// Package store is the interface between the recipes and a protocol. Packages zk and etcd implement it.
//
// A call waits for a server, and repeats what is safe to repeat, until its context ends. An error that is none of this
// package and none of the context is a refusal by the server: the same call would fail again.
package store

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"time"
)

var (
	// ErrConflict means that a condition of a commit did not hold. Nothing was changed.
	ErrConflict = errors.New("changed by another client")
	// ErrExpired means that a lease has ended, and its entries with it.
	ErrExpired = errors.New("the session or lease has expired")
	// ErrNoContact means that a watch has ended because of a fault that may pass.
	ErrNoContact = errors.New("no contact with the servers")
	// ErrPermission is among the refusals. It means a wrong login or a missing right.
	ErrPermission = errors.New("permission denied")
	// ErrUnknownOutcome means that a commit was sent, and no answer came.
	ErrUnknownOutcome = errors.New("no answer came, so the write may or may not have happened")
)

// ConnectWait is how long Store.Watch waits for a connection.
const ConnectWait = time.Second

// Config says how to reach the servers.
type Config struct {
	// Servers are hosts with ports.
	Servers []string
	// Prefix is the folder of all entries, or empty.
	Prefix string
	// TTL is how long a lease outlives its client. The servers may choose another time.
	TTL            time.Duration
	TLS            *tls.Config // nil for clear text
	User, Password string
	// SASL makes ZooKeeper check the password, instead of taking it as a digest.
	SASL bool
	// ACL is for each new znode.
	ACL    []ACL
	Logger *slog.Logger
}

// ACL is one entry of a znode's ACL.
type ACL struct {
	Scheme, ID  string
	Permissions int32 // the bits of ZooDefs.Perms
}

// Store has entries, which are znodes or keys. A read sees all writes that had ended when it began.
// tidy: it mirrors what ZooKeeper and etcd have in common.
type Store interface {
	// Get returns an entry. It is the zero Entry if there is none.
	Get(ctx context.Context, path string) (Entry, Waiter, error)
	// List returns the entries below a folder, in any order. They have a Name, and on etcd also Created. On etcd they
	// include deeper entries, whose names have slashes.
	List(ctx context.Context, folder string) ([]Entry, Waiter, error)
	// Commit does all operations or none.
	Commit(ctx context.Context, ops ...Op) error
	// Watch calls apply with the entries directly below a folder, and then with their changes. It does not wait long
	// for a server, but returns ErrNoContact.
	Watch(ctx context.Context, folder string, apply func(Change)) error
	// NewLease returns a lease without entries.
	NewLease(ctx context.Context) (Lease, error)
	// ContactError says why there is no connection to a server. It is nil if there is one.
	ContactError() error
	// Close ends all leases. It stops waiting for the servers when ctx ends. No other call may be running.
	Close(ctx context.Context) error
}

// Waiter blocks until what a read has returned may have changed. It may return early. Its only error is that of ctx.
type Waiter func(ctx context.Context) error

// Lease owns entries that end with it. It stays alive until Close, or until the servers have not heard of it for the
// TTL. On etcd it is a lease. On ZooKeeper it is a part of the client's session.
type Lease interface {
	// ID is hexadecimal, and no other lease has it.
	ID() string
	// Context ends with the cause ErrExpired when a server has said that the lease has ended.
	Context() context.Context
	// Commit is like Store.Commit, but the lease owns the entry that it creates and returns. It creates at most one.
	// After ErrUnknownOutcome, only Close makes sure that this entry is gone.
	Commit(ctx context.Context, ops ...Op) (Entry, error)
	// Confirm returns a time in the future. The lease cannot expire before it.
	Confirm(ctx context.Context) (time.Time, error)
	// Close deletes the entries of the lease. If it fails, it may be called again.
	Close(ctx context.Context) error
}

// Entry is a znode or a key.
type Entry struct {
	// Name is the part of its path below the folder.
	Name  string
	Value []byte
	// Created and Revision are the zxids or revisions of its creation and of its last write.
	Created, Revision int64
	// Version is the data version of a znode.
	Version int32
	// Ephemeral is true if it ends with a session or lease.
	Ephemeral bool
	// IsFolder is true for a znode that has or had children.
	IsFolder bool
}

// Exists reports whether the entry is not the zero Entry.
func (e Entry) Exists() bool { return e.Name != "" }

// Change is what Store.Watch reports.
type Change struct {
	// Whole is true if Put has all entries of the folder.
	Whole   bool
	Put     []Entry
	Deleted []string
}

// Kind is what an Op does.
type Kind int

// Create needs an entry that is missing. The other kinds need an entry that is still as Op.Was has it.
const (
	Create Kind = iota
	Update
	Delete
	Check
)

// Op is one operation of a commit.
type Op struct {
	Kind  Kind
	Path  string
	Value []byte
	// Was is the entry as Get or Lease.Commit has returned it.
	Was Entry
	// Sequential makes ZooKeeper append a number to the path of a new entry.
	Sequential bool
	// Container makes ZooKeeper remove the folders that the commit has to make when they are empty, up to the prefix.
	Container bool
	// NameRecurs says that another entry may have replaced Was. ZooKeeper compares only versions, which start at 0
	// for each znode. So the store compares Created just before it sends the commit.
	NameRecurs bool
}

// KeepName is the child that keeps ZooKeeper from removing a container with a value. Lists omit it.
const KeepName = "okapi.keep-value"
