package foreign

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// lostAfter is a server that answers some edits and then none. The first edit without an answer is made or not.
type lostAfter struct {
	admin.ForeignData

	itemsMax int // A larger edit is refused.
	answers  int
	made     bool
}

// Edit implements admin.ForeignData.
func (l *lostAfter) Edit(ctx context.Context, c *command.Edit) (int64, error) {
	if len(c.Items) > l.itemsMax {
		return 0, admin.Refuse(http.StatusRequestEntityTooLarge, "too-large", "the test allows less")
	}
	if l.answers--; l.answers >= 0 {
		return l.ForeignData.Edit(ctx, c)
	}
	if l.made && l.answers == -1 {
		if _, err := l.ForeignData.Edit(ctx, c); err != nil {
			return 0, err
		}
	}
	return 0, errors.New("the connection is lost")
}

// TestMoveInterruptedAnywhere: a move in several steps loses its server before or after any of them. The next one finds
// out that it has to go on, and moves the rest.
func TestMoveInterruptedAnywhere(t *testing.T) {
	t.Parallel()
	t.Run("etcd", func(t *testing.T) {
		t.Parallel()
		e := openEtcd(t)
		moveInterrupted(t, admin.Foreign{ForeignData: e, History: e}, api.Name{Key: "a"}, api.Name{Key: "b"})
	})
	t.Run("ZooKeeper", func(t *testing.T) {
		t.Parallel()
		moveInterrupted(t, admin.Foreign{ForeignData: openZooKeeper(t, startZooKeeper(t))}, api.Name{Path: "/a"}, api.Name{Path: "/b"})
	})
}

func moveInterrupted(t *testing.T, at admin.Foreign, from, to api.Name) {
	const all = 25 // items
	create := &command.Edit{Parents: command.NodePersistent}
	for i := range all {
		name := fmt.Sprintf("%s/%02d", from.Path+from.Key, i)
		if i == 0 {
			name = from.Path + from.Key
		}
		create.Items = append(create.Items, command.EditItem{Name: name, Node: from.Node(), If: command.IfAbsent, Data: []byte(name)})
	}
	items := func(top api.Name) (n int) {
		err := at.Items(t.Context(), admin.Walk{Scope: state.Scope{Node: top.Node(), Below: top.Path + top.Key, Self: true}}, func(*state.Item) bool {
			n++
			return true
		})
		if err != nil && !strings.Contains(err.Error(), "does not exist") {
			t.Fatal(err)
		}
		return n
	}
	for n := 0; ; n++ {
		for _, made := range []bool{false, true} {
			if _, err := at.Edit(t.Context(), create); err != nil {
				t.Fatal(err)
			}
			lost := &lostAfter{at.ForeignData, 30, n, made}
			runJob(t, admin.Foreign{ForeignData: lost, History: at.History}, "move", api.Job{Name: from, To: to})
			if lost.answers >= 0 {
				if n < 3 {
					t.Errorf("the move has only %d steps, and the test needs more", n)
				}
				return
			}
			text, again := fmt.Sprintf("after %d edits, and one without an answer that is made (%v)", n, made), api.Job{Name: from, To: to}
			if it, err := at.Item(t.Context(), api.UnfinishedCopyName(to), 0); err == nil {
				var unfinished api.UnfinishedCopy
				if err := json.Unmarshal(it.Data, &unfinished); err != nil {
					t.Fatal(err)
				}
				again.Before = unfinished.Before
			} else if items(from) > 0 && items(to) > 0 {
				t.Fatalf("%s, nothing says that the move is unfinished: %v", text, err)
			}
			if items(from) > 0 || again.Before > 0 {
				if _, left := runJob(t, at, "move", again); left != "" {
					t.Errorf("%s, the next move leaves\n%s", text, left)
				}
			}
			if items(from) != 0 || items(to) != all {
				t.Fatalf("%s and the next move, there are %d items at the old place and %d at the new one", text, items(from), items(to))
			}
			runJob(t, at, "remove", api.Job{Name: to, Recursive: true})
		}
	}
}
