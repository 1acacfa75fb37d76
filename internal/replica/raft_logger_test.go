package replica

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A command that breaks a rule of the program is undone, counted and logged.
func TestDefectIsReported(t *testing.T) {
	c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}}
	r := c.open(1)
	var out state.Output
	for i, cmd := range []command.Command{&command.Bootstrap{}, (*command.Put)(nil), &command.Put{Key: "k"}} {
		r.opts.Disk.Machine.Apply(&state.Entry{Index: uint64(i + 2), Term: 1, Batch: command.Batch{Proposals: []command.Proposal{{Command: cmd}}}}, &out, nil)
		if want := []state.Code{state.OK, state.Defective, state.OK}[i]; out.Results[0].Code != want {
			t.Errorf("command %d: %v, want %v", i, out.Results[0].Code, want)
		}
	}
	families, err := r.opts.Metrics.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if n := f.GetMetric()[0].GetCounter().GetValue(); f.GetName() == "okapi_commands_undone_total" && n != 1 {
			t.Errorf("%v commands are counted as undone, want 1", n)
		}
	}
}
