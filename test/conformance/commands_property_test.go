package conformance

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

var commandSeeds = flag.Uint64("commands.seeds", 20, "how many seeds TestCommandsHoldToTheirPlans runs at each kind of server")

// TestCommandsHoldToTheirPlans runs a random command on a random tree. Another client writes before the answer, during
// the steps and afterwards, and Ctrl-C may come. Then the printed undo runs.
func TestCommandsHoldToTheirPlans(t *testing.T) {
	seen := map[string]int{}
	for i, place := range startPlaces(t) {
		for n := range *commandSeeds {
			seed := (effort.Draw()**commandSeeds+n)*100 + uint64(i)
			t.Run(fmt.Sprintf("%s/seed=%d", place.name, seed), func(t *testing.T) {
				c := commandCase{commandPlace: place, t: t, rng: rand.New(rand.NewPCG(seed, 51)), top: fmt.Sprint("/r", seed)}
				c.run()
				for _, text := range []string{"[y/N]", "ended early", "somebody else", "to undo this", "--except"} {
					seen[text] += min(strings.Count(c.output, text), 1)
				}
			})
		}
	}
	t.Logf("commands that have printed each text: %v", seen)
}

// commandCase is one seed at one place.
type commandCase struct {
	commandPlace

	t   *testing.T
	rng *rand.Rand
	top string
	// padding makes values so large that a command takes several steps.
	padding string
	// copiedTo is the destination of a copy or move of the item a.
	copiedTo string
	output   string
}

// commandNames begin with each other. In byte order, some come between a parent and its children.
var commandNames = []string{"a", "a-b", "a.new", "a/a", "a/a-b", "a/a/a", "a/a/b", "a/ab", "a/backup-policy", "a/q", "b", "b/a", "b/q", "b/x"}

// write makes random writes.
func (c *commandCase) write(n int) {
	for range n {
		name, value := c.top+"/"+commandNames[c.rng.IntN(len(commandNames))], fmt.Sprint(c.rng.Uint32())
		switch what := c.rng.IntN(10); {
		case what < 2:
			succeed(c.t, c.remove(c.t, name))
		case what == 2:
			succeed(c.t, c.put(c.t, name, value, zk.FlagEphemeral))
		case what == 3:
			succeed(c.t, c.put(c.t, name+"/n-", value, zk.FlagSequence|c.rng.Int32N(2)))
		case what == 4:
			succeed(c.t, c.put(c.t, name+"/gone", "", 0), c.remove(c.t, name+"/gone"))
		case what == 5 && c.zk != nil:
			acl := append(zk.WorldACL(zk.PermAll), zk.ACL{Perms: zk.PermRead, Scheme: "ip", ID: fmt.Sprint("10.0.0.", c.rng.IntN(250))})
			succeed(c.t, unlessImpossible(errorOf(c.zk.SetACL(name, acl, -1))))
		default:
			succeed(c.t, c.put(c.t, name, value+c.padding, 0))
		}
	}
}

// prepare makes a tree with a past, and returns a command for it.
func (c *commandCase) prepare() string {
	c.padding = strings.Repeat(" ", c.rng.IntN(2)*270_000)
	succeed(c.t, c.put(c.t, c.top, "", 0))
	for _, name := range commandNames {
		if len(name) == 1 || c.rng.IntN(3) > 0 {
			succeed(c.t, c.put(c.t, c.top+"/"+name, name+c.padding, 0))
		}
	}
	c.write(10)
	var mark api.EditResult
	file := c.t.TempDir() + []string{"/a.jsonl", "/a/"}[c.rng.IntN(2)]
	succeed(c.t, json.Unmarshal([]byte(c.must(c.t, "put -o json @"+c.top+"/a/stays 1")), &mark))
	c.must(c.t, "export -r @"+c.top+"/a --to "+file)
	c.write(15)
	c.must(c.t, "put @"+c.top+"/a/stays 2") // A follower has all earlier writes now.
	all := [][2]string{
		{"rm -r T/a"}, {"mv T/a T/a.moved", "a.moved"}, {"cp -r T/a T/a/backup", "a/backup"}, {"cp -r --delete T/a T/b", "b"},
		{"import --delete " + file}, {"import --to T/b " + file}, {"import --to T/new/parent/a " + file},
	}
	if !c.hasNoHistory {
		all = append(all, [2]string{fmt.Sprint("restore -r T/a --before ", mark.Before)})
	}
	one := all[c.rng.IntN(len(all))]
	c.copiedTo = one[1]
	return strings.ReplaceAll(one[0], " T/", " @"+c.top+"/")
}

// shownBy returns the items that the plan of a command changes.
func (c *commandCase) shownBy(line string) map[string]bool {
	shown := map[string]bool{}
	for text := range strings.Lines(tools.RunOkapi(c.t, c.args(line+" --dry-run -o jsonl")...).Out) {
		var one struct {
			api.Difference

			Change api.Difference `json:"change"`
		}
		succeed(c.t, json.Unmarshal([]byte(text), &one))
		shown[one.Name.Path+one.Name.Key+one.Change.Name.Path+one.Change.Name.Key] = true
	}
	return shown
}

func (c *commandCase) run() {
	line := c.prepare()
	planned, shown := c.read(c.t, c.top), c.shownBy(line)
	answered, writes, interrupts := maps.Clone(planned), c.rng.IntN(3)*3, c.rng.IntN(3) == 0
	var busy []string
	c.output = atTerminal(c.t, c.args(line), func() {
		c.write(writes)
		answered = c.read(c.t, c.top)
	}, func(p *os.Process) {
		for i := range c.rng.IntN(12) {
			if time.Sleep(3 * time.Millisecond); writes > 0 {
				name := fmt.Sprintf("%s/%c/busy%d", c.top, "ab"[i%2], i)
				if c.zk != nil && errorOf(createAt(c.zk, name)) == nil || c.zk == nil && c.put(c.t, name, "", 0) == nil {
					busy = append(busy, name)
				}
			}
		}
		if interrupts {
			_ = p.Signal(os.Interrupt) // It may have ended.
		}
	})
	c.t.Logf("okapi %s\n%s", line, c.output)
	after := c.read(c.t, c.top)
	for _, name := range busy {
		if answered[name] = after[name]; after[name].content == "" {
			c.t.Errorf("%s was written during the command, and is gone", name)
		}
	}
	for _, name := range changedItems(answered, after) {
		if !shown[name] && !strings.HasSuffix(name, "okapi-unfinished-copy") || planned[name].content != answered[name].content {
			c.t.Errorf("%s was %v in the plan, %v at the answer, and is %v; shown: %t", name, planned[name], answered[name], after[name], shown[name])
		}
	}
	c.checkCopies(planned, answered, after, !interrupts && writes == 0)
	if !c.hasNoHistory {
		c.checkUndo(answered, after, strings.HasPrefix(line, "rm"))
	}
}

// checkCopies checks that each item of a copy or move is still somewhere, and at its destination if it must be.
func (c *commandCase) checkCopies(planned, answered, after map[string]observed, isComplete bool) {
	for name, it := range answered {
		below, is := strings.CutPrefix(name+"/", c.top+"/a/")
		if !is || c.copiedTo == "" || it.isOwned {
			continue
		}
		to := strings.TrimSuffix(c.top+"/"+c.copiedTo+"/"+below, "/")
		isBlocked := false
		for above := to; above != "/"; above = path.Dir(above) {
			isBlocked = isBlocked || planned[above].isOwned
		}
		if copied := after[to]; (isComplete && !isBlocked || after[name].content == "") && (copied.content != it.content || copied.counter < it.counter) {
			c.t.Errorf("%s was %v, and its copy is %v", name, it, copied)
		}
	}
}

// checkUndo lets the other client write again. The undo must keep that, and bring back the rest. It runs twice.
func (c *commandCase) checkUndo(want, after map[string]observed, removesOwned bool) {
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if want[name].content != "" && c.rng.IntN(5) == 0 {
			succeed(c.t, c.put(c.t, name, "late", 0))
			want[name] = c.read(c.t, c.top)[name]
		}
	}
	maps.DeleteFunc(want, func(name string, it observed) bool { return removesOwned && it.isOwned && after[name].content == "" })
	for range 2 {
		if undo := undoIn(c.output); undo != "" {
			c.t.Log(c.must(c.t, undo+" --yes"))
		}
		got := c.read(c.t, c.top)
		for _, name := range changedItems(want, got) {
			if want[name].content != "" || !holdsBusyItem(want, name) {
				c.t.Errorf("after the undo, %s is %v, want %v", name, got[name], want[name])
			}
		}
		for name, it := range want {
			if got[name].counter < it.counter {
				c.t.Errorf("after the undo, %s has the counter %d, want %d", name, got[name].counter, it.counter)
			}
		}
	}
}

func holdsBusyItem(all map[string]observed, parent string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(all)), func(name string) bool { return strings.HasPrefix(name, parent+"/busy") })
}

func changedItems(a, b map[string]observed) (names []string) {
	both := maps.Clone(a)
	maps.Copy(both, b)
	for name := range both {
		if a[name].content != b[name].content || a[name].isOwned != b[name].isOwned {
			names = append(names, name)
		}
	}
	return names
}
