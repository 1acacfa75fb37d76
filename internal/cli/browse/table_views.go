package browse

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// showSessions shows the sessions of ZooKeeper clients. Enter shows the znodes that end with one.
func (b *browser) showSessions() tea.Cmd {
	return b.openTable(&table{
		title: "Sessions of ZooKeeper clients", columns: []string{"SESSION", "CLIENT", "MEMBER", "TIMEOUT", "HEARD", "ZNODES", "WATCHES", "IDENTITY"},
		empty: "No ZooKeeper client is connected.",
		load: func(ctx context.Context) (rows []tableRow, err error) {
			all, err := b.Commands.Sessions(ctx)
			for _, one := range all {
				to, heard := cmp.Or(one.Connection, &api.Connection{Address: "-", Member: "-"}), "-"
				if one.HeardMS != nil {
					heard = span(*one.HeardMS/100*100) + " ago"
				}
				rows = append(rows, tableRow{cells: []string{one.ID, to.Address, to.Member, span(one.TimeoutMS), heard, strconv.Itoa(one.Ephemerals),
					strconv.Itoa(to.Watches), strings.Join(to.Identities, " ")}, open: func() tea.Cmd {
					return b.showNames("Znodes that end with session "+safe(one.ID), func(ctx context.Context) ([]api.Name, error) {
						found, err := ask[api.Session](ctx, b.Cluster, "sessions?id="+one.ID, nil)
						if err != nil || len(found) == 0 {
							return nil, err
						}
						return found[0].Nodes, nil
					})
				}})
			}
			return rows, err
		},
	})
}

// showLeases shows the leases of etcd clients. Enter shows what ends with one.
func (b *browser) showLeases() tea.Cmd {
	return b.openTable(&table{
		title: "Leases of etcd clients", columns: []string{"LEASE", "TTL", "LEFT", "KEYS"}, empty: "There are no leases.",
		load: func(ctx context.Context) (rows []tableRow, err error) {
			all, err := ask[api.Lease](ctx, b.Cluster, "leases", nil)
			for _, one := range all {
				left := "-"
				if one.LeftMS != nil {
					left = span(*one.LeftMS / 1000 * 1000)
				}
				rows = append(rows, tableRow{cells: []string{one.ID, span(one.TTLMS), left, strconv.Itoa(one.Keys)}, open: func() tea.Cmd {
					return b.showNames("What ends with lease "+safe(one.ID), func(ctx context.Context) ([]api.Name, error) {
						found, err := ask[api.Lease](ctx, b.Cluster, "leases?id="+one.ID, nil)
						if err != nil || len(found) == 0 {
							return nil, err
						}
						return found[0].Names, nil
					})
				}})
			}
			return rows, err
		},
	})
}

// showNames shows a list of items. Enter goes to one in the tree.
func (b *browser) showNames(title string, load func(ctx context.Context) ([]api.Name, error)) tea.Cmd {
	return b.openTable(&table{
		title: title, columns: []string{"NAME"}, empty: "There are none.",
		load: func(ctx context.Context) (rows []tableRow, err error) {
			names, err := load(ctx)
			for _, name := range names {
				rows = append(rows, tableRow{cells: []string{name.String()}, open: func() tea.Cmd { return b.explorer.goTo(name) }})
			}
			return rows, err
		},
	})
}

// showLocks shows who holds locks, and who waits. Enter goes to the place of one in the tree.
func (b *browser) showLocks() tea.Cmd {
	return b.openTable(&table{
		title: "Locks and elections", columns: []string{"LOCK", "KIND", "STATE", "WHO", "SINCE"}, empty: "Nobody holds a lock, or waits for one.",
		load: func(ctx context.Context) (rows []tableRow, err error) {
			all, err := ask[api.Lock](ctx, b.Cluster, "locks", nil)
			for _, lock := range all {
				for _, c := range lock.Contenders {
					state, look := "waits", faint
					if c.Holds {
						state, look = "holds", plain
					}
					if c.Shares {
						state += " to read"
					}
					rows = append(rows, tableRow{style: look, cells: []string{lock.Name.String(), strings.TrimSpace(lock.Library + " " + lock.Kind), state,
						cmp.Or(c.Label, "-"), cmp.Or(moment(c.Since, time.Now()), "-")}, open: func() tea.Cmd { return b.explorer.goTo(c.Name) }})
				}
			}
			return rows, err
		},
	})
}

// logItems is how many changes the log shows.
const logItems = 500

// showLog shows the last changes at and below the selected item, also those of items that are gone.
func (b *browser) showLog() tea.Cmd {
	name := b.explorer.detail.name
	return b.openTable(&table{
		title:   "Changes at and below " + safe(name.String()),
		columns: []string{"TIME", "WHAT", "NAME", "BY"},
		empty:   "Nothing has changed, as far as is remembered.",
		load: func(ctx context.Context) (rows []tableRow, err error) {
			all, err := readLog(ctx, b.Cluster, name, true, logItems)
			for i := range all {
				c := &all[i]
				rows = append(rows, tableRow{
					cells: []string{moment(c.Time, time.Now()), c.What, c.Name.String(), c.By},
					open:  func() tea.Cmd { return b.openDiff(c) },
					more: []key{
						{"d", "diff", "show what the change has changed", func() tea.Cmd { return b.openDiff(c) }},
						{"u", "undo", "undo the change, and later ones of this item", func() tea.Cmd { return b.restore(c) }},
						{"o", "go to", "go to the item in the tree", func() tea.Cmd { return b.explorer.goTo(c.Name) }},
					},
				})
			}
			return rows, err
		},
	})
}

// span formats a duration in ms.
func span(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }
