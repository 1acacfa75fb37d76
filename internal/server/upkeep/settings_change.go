package upkeep

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
)

// sharedSetting is a setting of the whole cluster. It changes when all voters that set it have declared the same new
// value.
type sharedSetting struct {
	flag    string
	setting command.Setting
	show    func(value int64) string
}

func sharedSettings() []sharedSetting {
	history := func(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }
	bound := func(bytes int64) string {
		if bytes == 0 {
			return "no limit"
		}
		return config.Bytes(bytes)
	}
	toggle := func(on int64) string { return strconv.FormatBool(on != 0) }
	return []sharedSetting{
		{"tree-history", command.SettingTreeHistory, history},
		{"quota-backend-bytes", command.SettingQuotaBytes, bound},
		{"tree-quota-bytes", command.SettingTreeQuotaBytes, bound},
		{"zookeeper-enforce-quota", command.SettingEnforceQuota, toggle},
		{"zookeeper-skip-acl", command.SettingSkipACL, toggle},
	}
}

// declaration returns what the flags and files of this member say about the whole cluster.
func declaration(cfg config.Config, id uint64) command.Declare {
	d, all := command.Declare{ID: id}, settings(cfg)
	names := map[string]bool{
		"tree-history": config.IsSet(&cfg, "tree-history"),
		// A value that follows from the memory of this machine is not declared, because other machines have other
		// memory.
		"quota-backend-bytes": cfg.QuotaBackendBytes != 0, "tree-quota-bytes": cfg.TreeQuotaBytes != 0,
		// An operator who removes these from a file wants them off.
		"zookeeper-enforce-quota": true, "zookeeper-skip-acl": true,
	}
	for _, s := range sharedSettings() {
		if names[s.flag] {
			d.Settings = append(d.Settings, command.SettingValue{Setting: s.setting, Value: s.setting.Value(&all)})
		}
	}
	if founding, err := cluster.DeriveFounding(join.FoundingFlags(cfg.ByURL())); err == nil && cfg.IsZooKeeper() {
		d.Servers = serversOf(founding.Members)
	}
	return d
}

// undeclared returns a command with what the cluster does not know yet about this member and its files. It is nil if
// the cluster knows everything.
func (m *Member) undeclared() command.Command {
	var self state.Member
	var level uint64
	var declared state.Declaration
	var known bool
	var members state.Membership
	m.replica.Store().Read(func(v state.View) {
		members = v.Members()
		self, _ = members.ByID(m.Identity.MemberID)
		declared, known = v.DeclarationOf(m.Identity.MemberID)
		level = v.Level()
	})
	urls, address := slices.Sorted(slices.Values(m.Config.AdvertiseClientURLs)), addressFor(&self, &m.Config)
	cmd := &command.PublishMember{ID: m.Identity.MemberID, Name: m.Config.Name, ClientURLs: urls, ZooKeeper: address, Elections: self.Elections}
	if port := config.ElectionPort(&m.Config, self.Number); level >= command.LevelClickHouse && port != 0 && !m.files.foreign {
		cmd.Elections = port
	}
	if self.Name != cmd.Name || !slices.Equal(self.ClientURLs, urls) || self.ZooKeeper != address {
		return cmd
	}
	want := &m.files.declared
	if !known && level >= command.LevelDeclarations && m.files.edited && (len(members.Members) == 1 || join.IsAsFounded(members, m.Agreed.Derived)) {
		return &command.Declare{ID: want.ID, Settings: want.Settings, Servers: serversOf(members.Members)}
	}
	if level >= command.LevelDeclarations && !(known && slices.Equal(declared.Settings, want.Settings) && command.SameServers(declared.Servers, want.Servers)) {
		return want
	}
	// Nothing waits for this port, but operators may change the list of servers soon.
	if self.Elections != cmd.Elections {
		return cmd
	}
	return nil
}

// isEdited reports whether the list of servers in this member's file differs from the one that founded the cluster.
//
// The cluster follows a list that has changed since the last declaration. Right after the founding, there is no
// declaration yet. So this member first declares the list of the founding. Clusters that older releases have founded
// are left out: there, an edited list had no effect, and may be a forgotten one.
func (m *Member) isEdited() bool {
	if m.Agreed.Value.Cluster == m.Agreed.Derived || len(m.files.declared.Servers) == 0 {
		return false
	}
	founding, err := join.FoundedBy(m.Config, m.Agreed.Derived)
	return err == nil && founding.ClusterID != m.Agreed.Derived
}

// serversOf returns the members as a list of servers.
func serversOf(members []state.Member) (list []command.Server) {
	for _, m := range members {
		list = append(list, command.Server{Number: m.Number, PeerURLs: m.PeerURLs, Role: m.Role})
	}
	slices.SortFunc(list, func(a, b command.Server) int { return cmp.Compare(a.Number, b.Number) })
	return list
}

// declaredFiles is what the operator has written into the flags and files of this member about the whole cluster, and
// what the log has said about it.
type declaredFiles struct {
	declared  command.Declare
	settings  command.Settings  // of the cluster, at the last check
	disputed  map[string]string // by flag, the cluster's value that the log has mentioned
	foreign   bool              // The server.N lines are ignored, because the cluster has other numbers.
	edited    bool              // The server.N lines differ from those that founded the cluster.
	published map[uint64]int    // by member id, how often this member has published an address for it
}

// open reads the files, before the cluster learns about them.
func (f *declaredFiles) open(m *Member) {
	*f = declaredFiles{declared: declaration(m.Config, m.Identity.MemberID), disputed: map[string]string{}, published: map[uint64]int{}}
	switch self, number := m.Self(), strings.TrimPrefix(m.Config.Name, "server."); {
	// The file of a single server may have neither its number nor its address.
	case len(f.declared.Servers) == 1 && len(self.PeerURLs) > 0:
		f.declared.Servers = []command.Server{{Number: self.Number, PeerURLs: self.PeerURLs}}
	case len(f.declared.Servers) > 1 && number != strconv.FormatUint(self.Number, 10):
		m.Log.Warn("the server.N lines of this member's file are ignored: the cluster knows this server by another number",
			"here", number, "cluster", self.Number)
		f.declared.Servers, f.foreign = nil, self.Number != 0
	}
	mixed := false
	m.replica.Store().Read(func(v state.View) {
		f.settings, _ = v.Settings()
		if m.Config.ServersFromData() { // The file has no list, and requests no change.
			last, _ := v.DeclarationOf(m.Identity.MemberID)
			f.declared.Servers = last.Servers
		}
		mixed = v.IsMixedUp(f.declared.Servers)
	})
	if mixed {
		f.foreign = true
		m.Log.Warn("the server.N lines of this member's file are ignored: one of them has the address of another server of the cluster")
	}
	f.edited = !f.foreign && m.isEdited()
	if prefix := f.settings.TreePrefix; config.IsSet(&m.Config, "tree-prefix") && m.Config.TreePrefix != prefix {
		m.Log.Warn("this member's --tree-prefix is ignored: the prefix cannot change after the cluster is bootstrapped",
			"here", shown(m.Config.TreePrefix), "cluster", shown(prefix))
	}
}

// logSettings logs which settings of the cluster have changed since the last call, and which ones differ from the files
// of this member.
func (f *declaredFiles) logSettings(m *Member) {
	var now command.Settings
	m.replica.Store().Read(func(v state.View) { now, _ = v.Settings() })
	for _, s := range sharedSettings() {
		was, is := s.setting.Value(&f.settings), s.setting.Value(&now)
		if was != is {
			m.Log.Info("a setting of the cluster has changed: all voters that set it have the same value now",
				"setting", m.Config.RenameFlags("--"+s.flag), "value", s.show(is), "former", s.show(was))
		}
		own := state.Declaration{Settings: f.declared.Settings}
		here, names := own.Value(s.setting)
		if !names || here == is {
			delete(f.disputed, s.flag)
			continue
		}
		if f.disputed[s.flag] != s.show(is) {
			f.disputed[s.flag] = s.show(is)
			m.Log.Warn("this member's value of a setting is not used yet: the cluster keeps its value until all voters that set it have the same one",
				"setting", m.Config.RenameFlags("--"+s.flag), "here", s.show(here), "cluster", s.show(is), "named", m.declaredValues(s))
		}
	}
	f.settings = now
}

// declaredValues returns the value that each voter has declared for a setting, as text for the log.
func (m *Member) declaredValues(s sharedSetting) string {
	named := map[uint64]string{}
	allDeclare := false
	m.replica.Store().Read(func(v state.View) {
		allDeclare = v.Level() >= command.LevelDeclarations
		for _, id := range v.Members().Voters() {
			named[id] = "unknown yet"
			if d, known := v.DeclarationOf(id); known {
				named[id] = "not set"
				if value, names := d.Value(s.setting); names {
					named[id] = s.show(value)
				}
			}
		}
	})
	if !allDeclare {
		return "unknown until all members run this release"
	}
	var texts []string
	for id, text := range named {
		texts = append(texts, m.replica.Names.Of(id)+": "+text)
	}
	slices.Sort(texts)
	return strings.Join(texts, ", ")
}

// RunFiles declares later what the feature level did not allow before, and logs the effects on the settings.
func (m *Member) RunFiles(ctx context.Context) error {
	ticker := time.NewTicker(levelInterval)
	defer ticker.Stop()
	for {
		m.files.logSettings(m)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if cmd := m.undeclared(); cmd != nil {
			m.Propose(ctx, cmd)
		}
		if cmd := m.missingAddress(); cmd != nil && m.Propose(ctx, cmd) {
			m.files.published[cmd.ID]++
		}
	}
}
