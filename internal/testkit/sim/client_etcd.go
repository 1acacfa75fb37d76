package sim

import (
	"fmt"
	"strconv"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// client uses the cluster as etcd's clients do. It has one pending operation at a time, asks any member, and gives up
// after clientTimeout.
type client struct {
	world *World
	name  int
	op    int // number of the operation; an answer to an earlier one is dropped
	dead  bool
	lease int64 // 0: none
	login *login
}

func newClient(w *World, name int) *client {
	c := &client{world: w, name: name, login: newLogin(w, etcdUsers[name%len(etcdUsers)])}
	w.after(w.between(0, second), c.next)
	if w.chance(w.cfg.ClientDeath) {
		w.after(w.between(2*second, w.cfg.FaultTime), func() { c.dead = true })
	}
	return c
}

// clientTimeout is how long a client waits for an answer.
const clientTimeout = 4 * second

// next begins another operation after a pause.
func (c *client) next() {
	w := c.world
	if c.dead || w.now > w.cfg.FaultTime+w.cfg.HealTime-8*second {
		return
	}
	if w.quietUntil() > 0 {
		w.afterQuiet(c.next)
		return
	}
	c.op++
	op := c.op
	w.after(clientTimeout, func() {
		if c.op == op { // it gives up
			c.next()
		}
	})
	c.keyOp(op)
}

// answered ends the pending operation and schedules the next one. It returns false if the answer is to an earlier
// operation.
func (c *client) answered(op int) bool {
	if c.op != op {
		return false
	}
	c.op++
	c.world.after(c.world.between(0, 100*millisecond), c.next)
	return true
}

// pickNode returns a random member; nil if that one does not serve now.
func (c *client) pickNode() *node {
	n := c.world.nodes[c.world.rng.IntN(len(c.world.nodes))]
	if !n.up || !n.serving || n.pausedUntil > c.world.now || n.drive.hangs() {
		return nil
	}
	return n
}

// key draws one of a few keys, so that clients use the same ones.
func (c *client) key() string {
	if c.world.chance(0.3) {
		return fmt.Sprintf("/zk/t%d", c.world.rng.IntN(4))
	}
	return fmt.Sprintf("k%d", c.world.rng.IntN(5))
}

func (c *client) value() []byte { return fmt.Appendf(nil, "%d.%d", c.name, c.op) }

// keyOp does one random operation.
func (c *client) keyOp(op int) {
	n := c.pickNode()
	if n == nil {
		c.answered(op)
		return
	}
	key := c.key()
	switch c.world.rng.IntN(12) {
	case 0, 1, 2, 3:
		c.get(op, n, key)
	case 10, 11:
		c.leaseOp(op, n)
	case 4:
		c.write(op, n, &command.DeleteRange{Key: key, PrevKV: true}, key, "")
	case 5, 6:
		c.write(op, n, &command.Txn{
			Compares: []command.Compare{{Key: key, Target: command.CompareVersion, Result: command.CompareGreater, Number: 1}},
			Success:  []command.Command{&command.Put{Key: key, Value: c.value()}, &command.Range{Key: "k", End: "l"}},
			Failure:  []command.Command{&command.Put{Key: key, Value: c.value(), PrevKV: true}, &command.Put{Key: "n" + key, Value: c.value()}},
		}, key, string(c.value()))
	default:
		c.write(op, n, &command.Put{Key: key, Value: c.value(), PrevKV: true}, key, string(c.value()))
	}
}

// write proposes a command that leaves value in key if it succeeds. The key is empty if the command does something
// else.
func (c *client) write(op int, n *node, cmd command.Command, key, value string) {
	floor := c.world.check.order.began()
	record := c.world.check.registers.access(access{client: c.name, key: key, write: true, value: value, call: c.world.now})
	left := string(c.value())
	c.login.callAt(n, func(who command.Caller, err error) {
		if err != nil || c.op != op {
			record(value, false)
			c.answered(op)
			return
		}
		who.Connection = strconv.Itoa(c.name)
		n.propose(who, cmd, func(r state.Result, err error) {
			if err == nil {
				record(value, r.Code == state.OK)
				c.world.check.order.returned(fmt.Sprintf("a write by client %d", c.name), floor, r.Seq)
				c.world.check.rights.writes(who, left, r)
				c.login.sawCode(r.Code)
			}
			c.answered(op)
		})
	})
}

// get does a linearizable read.
func (c *client) get(op int, n *node, key string) {
	floor := c.world.check.order.began()
	record := c.world.check.registers.access(access{client: c.name, key: key, call: c.world.now})
	c.login.callAt(n, func(who command.Caller, err error) {
		if err != nil || c.op != op {
			c.answered(op)
			return
		}
		n.readIndex(func(err error) {
			if err == nil {
				n.store.Read(func(v state.View) {
					value, code := c.readKey(v, &who, key)
					record(value, code == state.OK)
					c.world.check.order.returned(fmt.Sprintf("a linearizable read by client %d at member %d", c.name, n.id), floor, v.Seq())
				})
			}
			c.answered(op)
		})
	})
}

// readKey reads a key at a view.
func (c *client) readKey(v state.View, who *command.Caller, key string) (value string, code state.Code) {
	var res state.RangeResult
	code = v.Range(who, &command.Range{Key: key}, &res)
	c.world.check.rights.reads(v, who, key, "", code)
	if c.login.sawCode(code); forbids(code) {
		return "", code
	}
	r := readCheck{key: key, revision: v.Revision(), found: code == state.OK && len(res.KVs) == 1}
	if r.found {
		r.value = string(res.KVs[0].Value)
	}
	c.world.check.order.reads = append(c.world.check.order.reads, r)
	return r.value, state.OK
}
