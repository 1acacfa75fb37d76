package sim

import (
	"fmt"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// counter is a client that sends many puts of one key at a time, again and again, until the faults end. So the key gets
// a long history, and the log gets long too. A counter has its own random source, as watchers have.
type counter struct {
	world *World
	login *login
	rng   *rand.Rand
	count int
	open  int // puts without an answer
}

// counterKey is the key. It has no other writer.
const counterKey = "m"

func newCounter(w *World) *counter {
	return &counter{world: w, login: newLogin(w, etcdUsers[0]), rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x636f756e74))}
}

// begin starts the counter, if this run has one.
func (c *counter) begin() {
	if c.world.cfg.ParallelPuts > 0 {
		c.world.after(second, c.next)
	}
}

// next sends the next puts once the last ones are answered.
func (c *counter) next() {
	w := c.world
	if w.healed || w.quietUntil() > 0 {
		return
	}
	w.after(50*millisecond+c.rng.Int64N(second/4), c.next)
	n := w.nodes[c.rng.IntN(len(w.nodes))]
	if c.open > 0 || !n.up || !n.serving || n.pausedUntil > w.now {
		return
	}
	c.login.callAt(n, func(who command.Caller, err error) {
		for range w.cfg.ParallelPuts {
			if err != nil || !n.up {
				return
			}
			c.count++
			c.open++
			n.propose(who, &command.Put{Key: counterKey, Value: fmt.Appendf(nil, "%d", c.count)}, func(r state.Result, err error) {
				c.open--
				if err == nil {
					c.login.sawCode(r.Code)
				}
			})
		}
	})
}
