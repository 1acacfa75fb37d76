package browse

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// edit opens the selected item in the user's editor.
func (e *explorer) edit() tea.Cmd {
	if e.detail.item == nil {
		return e.fail(errors.New("a folder has no value"))
	}
	run := &editRun{ctx: e.ctx, commands: e.Commands, name: e.detail.name}
	return tea.Exec(run, func(err error) tea.Msg {
		return answer(func() tea.Cmd {
			text := strings.TrimSpace(run.output)
			switch {
			case strings.Contains(text, "\n"): // such as what somebody else has changed
				e.open(newPager(e.browser, "Edit", text))
				fallthrough
			case err != nil:
				return e.fail(err)
			}
			e.message = cmp.Or(text, "changed "+safe(run.name.String()))
			return nil
		})
	})
}

// editRun is a run of okapi edit on the terminal of the browser.
type editRun struct {
	ctx      context.Context
	commands Commands
	name     api.Name
	output   string
}

// Run implements tea.ExecCommand.
func (r *editRun) Run() (err error) {
	r.output, err = r.commands.Edit(r.ctx, r.name)
	return err
}

// SetStdin implements tea.ExecCommand. The command knows its terminal.
func (r *editRun) SetStdin(io.Reader) {}

// SetStdout implements tea.ExecCommand.
func (r *editRun) SetStdout(io.Writer) {}

// SetStderr implements tea.ExecCommand.
func (r *editRun) SetStderr(io.Writer) {}
