package zk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// commit sends the operations as one multi, and returns the path that it has created, if any. flags are for each
// create. It makes missing folders. After errDisconnected, the operations were certainly not done.
func (c *conn) commit(ctx context.Context, ops []store.Op, flags int32) (created string, err error) {
	request := encodeMulti(ops, c.config.ACL, flags)
	if len(request) > requestBytesMax {
		return "", fmt.Errorf("the request has %d bytes, and ZooKeeper takes at most %d", len(request), requestBytesMax)
	}
	for {
		if err := c.checkCreation(ctx, ops); err != nil {
			return "", err
		}
		if err := ctx.Err(); err != nil {
			return "", err
		}
		if c.ctx.Err() != nil {
			return "", errDisconnected
		}
		r, err := c.call(ctx, opMulti, request)
		if r == nil {
			return "", unknownOutcome(ctx)
		}
		created, failed, result := decodeMulti(r)
		switch {
		case result == 0 && err != nil:
			return "", err
		case r.err != nil || failed >= len(ops) || result.endsConnection():
			return "", unknownOutcome(ctx)
		case result == 0:
			return created, nil
		case result == codeNoNode && ops[failed].Kind == store.Create:
			if err := c.makeFolder(ctx, path.Dir(ops[failed].Path), ops[failed].Container); err != nil {
				return "", err
			}
		case result == codeNoNode, result == codeNodeExists, result == codeBadVersion:
			return "", store.ErrConflict
		default:
			return "", result
		}
	}
}

// checkCreation returns store.ErrConflict if the znode of an operation with NameRecurs is gone or was replaced.
func (c *conn) checkCreation(ctx context.Context, ops []store.Op) error {
	reads := map[int]*call{}
	for i, op := range ops {
		if !op.NameRecurs {
			continue
		}
		if len(reads) == 0 {
			c.send(opSync, pathRecord(op.Path))
		}
		reads[i] = c.send(opExists, pathRecord(op.Path).bool(false))
	}
	for i, read := range reads {
		r, err := c.await(ctx, read)
		if err != nil {
			return cmp.Or(unless(err, codeNoNode), store.ErrConflict)
		}
		if now, _ := r.stat(""); now.Created != ops[i].Was.Created {
			return store.ErrConflict
		}
	}
	return nil
}

// unknownOutcome returns store.ErrUnknownOutcome, together with the error of ctx if that has ended.
func unknownOutcome(ctx context.Context) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", store.ErrUnknownOutcome, ctx.Err())
	}
	return store.ErrUnknownOutcome
}

// makeFolder makes a znode and its parents, unless they exist. The client's prefix is never a container: operators give
// it an ACL or a quota, and other clients use it as their chroot. With an ACL, the level below it stays too, so that
// nobody else can create it.
func (c *conn) makeFolder(ctx context.Context, folder string, container bool) error {
	op, flags := int32(opCreate), int32(0)
	isOpen := len(c.config.ACL) == 1 && c.config.ACL[0].Scheme == "world"
	if container && len(folder) > len(c.config.Prefix) && (isOpen || path.Dir(folder) != cmp.Or(c.config.Prefix, "/")) {
		op, flags = opCreateContainer, flagContainer
	}
	for {
		_, err := c.call(ctx, op, record(nil).create(folder, nil, c.config.ACL, flags))
		if !errors.Is(err, codeNoNode) || path.Dir(folder) == "/" {
			return unless(err, codeNodeExists)
		}
		if err := c.makeFolder(ctx, path.Dir(folder), container); err != nil {
			return err
		}
	}
}

func encodeMulti(ops []store.Op, acl []store.ACL, flags int32) record {
	var r record
	for _, op := range ops {
		switch op.Kind {
		case store.Create:
			if op.Sequential {
				flags |= flagSequential
			}
			r = r.multiHeader(opCreate).create(op.Path, op.Value, acl, flags)
			flags &^= flagSequential
		case store.Update:
			r = r.multiHeader(opSetData).text(op.Path).bytes(op.Value).int32(op.Was.Version)
		case store.Delete:
			r = r.multiHeader(opDelete).text(op.Path).int32(op.Was.Version)
		case store.Check:
			r = r.multiHeader(opCheck).text(op.Path).int32(op.Was.Version)
		}
	}
	return r.multiHeader(opError)
}

// decodeMulti returns the created path, or the index and the code of the operation that has failed.
func decodeMulti(r *reader) (created string, failed int, result code) {
	for i := 0; r.err == nil; i++ {
		op, done, _ := r.int32(), r.bool(), r.int32()
		switch {
		case done:
			return created, 0, 0
		case op == opCreate:
			created = r.text()
		case op == opSetData:
			r.stat("")
		case op == opError:
			// The operations before the failed one have the code 0.
			if result := code(r.int32()); result != 0 {
				return "", i, result
			}
		}
	}
	return "", 0, 0
}
