package job

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

func (c *cluster) produce() {
	acl := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	c.do(command.Caller{}, &command.Create{Path: "/q/n-", Flags: 2, ACL: acl, TTL: command.NoTTL}) // sequential
}

func TestRestoreBesideAProducer(t *testing.T) {
	c, queue := newCluster(t), state.Subtree{Name: "/q", Node: true, Deep: true}
	c.put("/q=")
	for range 3 * stepItems {
		c.produce()
	}
	full := c.seq()
	c.run(Job{Kind: Remove, Subtree: queue}, func() {})
	if p, left := c.run(Job{Subtree: queue, SourceSeq: full}, c.produce); p.Sums.Created != 1+3*stepItems {
		t.Errorf("%d znodes are back, without %v", p.Sums.Created, left)
	}
}

func TestRestoreOntoANewParent(t *testing.T) {
	c, queue := newCluster(t), state.Subtree{Name: "/q", Node: true, Deep: true}
	c.put("/q=")
	c.produce()
	early := c.seq()
	c.produce()
	c.run(Job{Kind: Remove, Subtree: queue}, func() {})
	c.put("/q=")
	c.run(Job{Subtree: queue, SourceSeq: early}, func() {})
	if c.produce(); c.content(c.seq(), queue)["/q/n-0000000002"] == "" {
		t.Errorf("want the number 2 next, and got %v", c.content(c.seq(), queue))
	}
}
