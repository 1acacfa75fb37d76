package browse

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// detail is the right side: what is known of one item.
type detail struct {
	*browser
	name api.Name
	// isFolder says that it is a common beginning of keys, which has no value.
	isFolder bool
	stop     func() // ends the requests

	item    *api.Item // nil until it was read
	value   []byte    // of the item, as it is shown
	slow    bool      // it takes so long that the user should know
	itemErr error
	log     []api.Change // the newest first
	logErr  error
	// focused says that the keys are for the history, where cursor is the selected change.
	focused bool
	cursor  int
}

// settleTime is how long the user has to stay on an item before it is read. So nothing is read while a key is held.
const settleTime = 30 * time.Millisecond

// slowTime is how long an item may take until the browser says that it waits. Earlier, that would only flicker.
const slowTime = 300 * time.Millisecond

// show shows another item.
func (d *detail) show(name api.Name, isFolder bool) tea.Cmd {
	if d.name == name {
		return nil
	}
	d.stop()
	*d = detail{browser: d.browser, name: name, isFolder: isFolder, stop: func() {}}
	return d.read(settleTime)
}

// read reads the item and its history. What is there stays until then.
func (d *detail) read(delay time.Duration) tea.Cmd {
	if d.isFolder {
		return nil
	}
	d.stop()
	ctx, stop := context.WithCancel(d.ctx)
	d.stop = stop
	name := d.name
	return tea.Batch(after(ctx, slowTime, func() tea.Cmd {
		d.slow = d.item == nil && d.itemErr == nil
		return nil
	}), requestAfter(ctx, delay, func(ctx context.Context) (*api.Item, error) {
		return readItem(ctx, d.Cluster, name)
	}, func(it *api.Item, err error) tea.Cmd {
		if d.item, d.value, d.itemErr, d.slow = it, nil, err, false; err == nil {
			d.value, d.itemErr = d.Commands.Value(it)
		}
		return nil
	}), requestAfter(ctx, delay, func(ctx context.Context) ([]api.Change, error) {
		return readLog(ctx, d.Cluster, name, false, historyItems)
	}, func(log []api.Change, err error) tea.Cmd {
		d.setLog(log, err)
		return nil
	}))
}

// setLog replaces the history. The selected change stays selected.
func (d *detail) setLog(log []api.Change, err error) {
	if d.focused && d.cursor < len(d.log) {
		selected := d.log[d.cursor]
		if d.cursor = slices.IndexFunc(log, func(c api.Change) bool { return c.Number == selected.Number }); d.cursor < 0 {
			d.cursor, log = len(log), append(log, selected)
		}
	}
	d.log, d.logErr, d.cursor = log, err, max(0, min(d.cursor, len(log)-1))
}

// selectedChange returns the change that the user has selected in the history, or else the last one.
func (d *detail) selectedChange() (*api.Change, error) {
	switch {
	case d.logErr != nil:
		return nil, d.logErr
	case len(d.log) == 0:
		return nil, errors.New("there is no history of this item")
	case d.focused:
		return &d.log[d.cursor], nil
	}
	return &d.log[0], nil
}

// openValue shows the value on the whole screen.
func (d *detail) openValue() tea.Cmd {
	if d.item == nil {
		return nil
	}
	p := newPager(d.browser, safe(d.name.String()), strings.Join(d.valueLines(), "\n"))
	p.copied = d.value
	return d.open(p)
}

// openStat shows all that is known of the item except its value.
func (d *detail) openStat() tea.Cmd {
	if d.item == nil {
		return nil
	}
	// Blanks at which lines do not break keep names and numbers together.
	return d.open(newPager(d.browser, "Stat", strings.ReplaceAll(d.Commands.Stat(d.item), " = ", "\u00a0=\u00a0")))
}
