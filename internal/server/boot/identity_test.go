package boot

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestNewAddressIsNoMistake: a member that has data starts at a new address, with its former --initial-cluster.
func TestNewAddressIsNoMistake(t *testing.T) {
	m := founderOf(t, load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4"))
	log := new(servertest.Log)
	m.Log = slog.New(slog.NewTextHandler(log, nil))
	m.Config.InitialAdvertisePeerURLs = []string{"http://127.0.0.1:5"}
	if err := m.compareFlags(m.Disk.Boot.Membership); err != nil || log.String() != "" {
		t.Errorf("%v, and the log says %q", err, log)
	}
}

// TestDirectoryOfAnother: a member does not start with the data of another member of its cluster. The error says what
// was exchanged.
func TestDirectoryOfAnother(t *testing.T) {
	flags := load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4")
	for _, c := range []struct {
		cfg  config.Config
		want string
	}{
		{flags, "data directory /data belongs to member %x (\"n1\"), not to member %x (\"n2\") of the same cluster: give each member its own --data-dir. If disks were swapped, swap them back"},
		{ensemble(t, "1", "0.0.0.0:2888:3888", "zoo2:2888:3888"), "data directory /d/okapi belongs to server.1, but the file myid says that this is server.2: correct myid, or swap the disks back. Only if the directory is a copy, start with a new --data-dir"},
	} {
		m := founderOf(t, c.cfg)
		members := state.Membership{Members: m.Founding.Members}
		log := new(servertest.Log)
		m.Log = slog.New(slog.NewTextHandler(log, nil))
		if err := errors.Join(m.refuseSwapped(), m.compareFlags(members)); err != nil || log.String() != "" {
			t.Errorf("its own directory: %v, and the log says %q", err, log)
		}
		for i := range members.Members {
			if one := members.Members[i]; one.ID != m.Identity.MemberID {
				m.Founding.Self, m.Config.Name = one, one.Name
			}
		}
		want := c.want
		if strings.Contains(want, "%x") {
			want = fmt.Sprintf(want, m.Identity.MemberID, m.Founding.Self.ID)
		}
		if err := m.refuseSwapped(); err == nil || err.Error() != want {
			t.Errorf("that of another member: %v\nwant %s", err, want)
		}
	}
}
