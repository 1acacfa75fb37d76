package command

// sample is one command of the golden files and of the fuzz corpus.
type sample struct {
	name string
	cmd  Command
}

func password(first byte) (p [PasswordSize]byte) {
	for i := range p {
		p[i] = first + byte(i)
	}
	return p
}

// kindSamples returns at least one sample for each kind. One of them has all fields set. Kinds that are allowed only
// inside another command are not wrapped here; proposalOf does that.
func kindSamples() map[Kind][]sample {
	open := []ACL{{PermAll, "world", "anyone"}}
	return map[Kind][]sample{
		KindPut: {
			{"plain", &Put{Key: "k", Value: []byte("v")}},
			{"all", &Put{Key: "key\x00\xff", Value: []byte{0, 255}, Lease: -2, PrevKV: true, IgnoreValue: true, IgnoreLease: true}},
			{"empty value", &Put{Key: "k", Value: []byte{}}},
			{"nil value", &Put{Key: "k", Lease: 0x1122334455667788}},
		},
		KindRange: {
			{"plain", &Range{Key: "a", End: "b", KeysOnly: true}},
			{"all", &Range{
				Key: "a", End: "\x00", Limit: 500, Revision: -1, SortOrder: SortDescending, SortTarget: SortByValue,
				CountOnly: true, MinModRevision: 1, MaxModRevision: 2, MinCreateRevision: 3, MaxCreateRevision: 1 << 40,
			}},
		},
		KindDeleteRange: {
			{"one", &DeleteRange{Key: "a"}},
			{"range", &DeleteRange{Key: "a", End: "b", PrevKV: true}},
		},
		KindTxn: {
			{"empty", &Txn{}},
			{"all", &Txn{
				Compares: []Compare{
					{Key: "a", Target: CompareValue, Result: CompareNotEqual, Value: []byte{}},
					{Key: "a", End: "b", Target: CompareLease, Result: 99, Number: -5},
				},
				Success: []Command{&Put{Key: "a", Value: []byte("1")}, &Txn{Failure: []Command{&DeleteRange{Key: "x"}}}},
				Failure: []Command{&Range{Key: "a"}},
			}},
		},
		KindCompact:     {{"all", &Compact{Revision: 1000}}},
		KindLeaseGrant:  {{"all", &LeaseGrant{ID: 0x694d7a1b2c3d4e5f, TTL: 60}}},
		KindLeaseRevoke: {{"all", &LeaseRevoke{ID: 7}}},
		KindAlarm:       {{"all", &Alarm{Action: AlarmDeactivate, Member: 0x8e9e05c52164694d, Alarm: AlarmNoSpace}}},
		KindSetAuth: {
			{"on", &SetAuth{Enabled: true, TokenKey: [TokenKeySize]byte{1, 2, 31: 32}}},
			{"off", &SetAuth{}},
		},
		KindChangeUser: {
			{"add", &ChangeUser{Action: AddUser, Name: "ann", PasswordHash: "$2a$10$hash"}},
			{"add without password", &ChangeUser{Action: AddUser, Name: "ann", NoPassword: true}},
			{"grant", &ChangeUser{Action: GrantRole, Name: "ann", Role: "reader"}},
		},
		KindChangeRole: {
			{"add", &ChangeRole{Action: AddRole, Name: "reader"}},
			{"grant", &ChangeRole{Action: GrantPermission, Name: "reader", Key: "a\xff", End: "\x00", Use: UseReadWrite}},
		},
		KindCreate: {
			{"all", &Create{Path: "/a/b-", Data: []byte("data"), ACL: open, Flags: FlagEphemeralSequential, TTL: NoTTL}},
			{"null data", &Create{Path: "/a", ACL: []ACL{{1, "digest", "ann:x="}, {-1, "", ""}}, Flags: FlagTTL, TTL: 30000}},
			{"no acl", &Create{Path: "", Data: []byte{}, Flags: -1}},
			{"if missing", &Create{Path: "/a", Data: []byte{}, ACL: open, TTL: NoTTL, IfMissing: true}},
		},
		KindDelete: {
			{"all", &Delete{Path: "/a", Version: AnyVersion}},
			{"if possible", &Delete{Path: "/a", Version: 2, IfPossible: true}},
		},
		KindDeleteTree: {{"all", &DeleteTree{Path: "/a", Max: 1<<32 - 1}}},
		KindSetData: {
			{"all", &SetData{Path: "/a", Data: []byte("x"), Version: 1<<31 - 1}},
			{"null data", &SetData{Path: "/a", Version: -1 << 31}},
		},
		KindFollow: {
			{"copying", &Follow{Phase: Copying, Servers: []string{"zk1:2888", "zk2:2888"}}},
			{"following", &Follow{Phase: Following, Servers: []string{"zk1:2888"}, Zxid: 0x500000007, Term: 3}},
			{"not following", &Follow{}},
		},
		KindReplay: {
			{"all", &Replay{
				Zxid: 0x500000008, Time: 1700000000123, Session: 0x100000a1b2c0001, Request: 7, Term: 3, Digest: -5, HasDigest: true, Changes: []Change{
					{Kind: ChangeCreate, Path: "/a", Data: []byte("data"), ACL: open, Owner: 0x100000a1b2c0001},
					{Kind: ChangeDelete, Path: "/b"},
				},
			}},
			{"refused", &Replay{Zxid: 0x500000009, Request: 8, Error: -101}},
			{"part of a snapshot", &Replay{Changes: []Change{
				{Kind: ChangeOpen, Owner: 5, Data: []byte("0123456789abcdef"), Timeout: 30000},
				{Kind: ChangeCopy, Path: "/", ACL: open, Copied: &CopiedNumbers{Czxid: 1, Mzxid: 2, Pzxid: 3, Ctime: 4, Mtime: 5, Version: 6, Aversion: 7, Creates: 8}},
			}}},
		},
		KindFollowEtcd: {
			{"copying", &FollowEtcd{Phase: Copying, Servers: []string{"https://etcd1:2379", "https://etcd2:2379"}, Cluster: 0xcdf818194e3a8c32, Term: 3}},
			{"not following", &FollowEtcd{}},
			{"given up", &FollowEtcd{Revision: 90, Term: 3}},
		},
		KindForget: {
			{"znodes", &Forget{Node: true, Floor: 300, Name: "/app", Deep: true}},
			{"key", &Forget{Floor: 7, Name: "password"}},
			{"empty", &Forget{}},
		},
		KindReplayKeys: {
			{"all", &ReplayKeys{After: 7, Revision: 8, Term: 3, Versions: []KeyVersion{
				{Key: "a", Value: []byte("value"), Revision: 8, Created: 5, Version: 2, Lease: 0x694d81417acd4754},
				{Key: "b", Deleted: true, Revision: 8},
			}}},
			{"empty", &ReplayKeys{}},
		},
		KindSetACL: {{"all", &SetACL{Path: "/a", ACL: open, Version: 3}}},
		KindCheck: {
			{"all", &Check{Path: "/a", Version: 5}},
			{"absent", &Check{Path: "/a", Version: AnyVersion, Absent: true}},
			{"stat", &Check{Path: "/a", Version: AnyVersion, Stat: &StatNumbers{0x200000001, -1, -1, 1700000000123, 3, -1, -1, 0, -1, 7, -1}}},
		},
		KindMulti: {
			{"empty", &Multi{}},
			{"all", &Multi{Ops: []Command{
				&Create{Path: "/a", ACL: open, TTL: NoTTL}, &Delete{Path: "/b"}, &SetData{Path: "/c"}, &Check{Path: "/d"},
			}}},
			{"late", &Multi{Ops: []Command{&Check{Path: "/a"}, &Check{Path: "/d", Absent: true}, &DeleteTree{Path: "/b", Max: 10}}}},
		},
		KindOpenSession:   {{"all", &OpenSession{ID: 0x100000000000001, Password: password(0), Timeout: 30000}}},
		KindAttachSession: {{"all", &AttachSession{ID: -1, Password: password(240), Timeout: -1}}},
		KindCloseSession:  {{"all", &CloseSession{}}},
		KindBootstrap: {{"all", &Bootstrap{Settings: Settings{
			TreePrefix: "/zk", TreeHistory: 600000, QuotaBytes: 2 << 30, TreeQuotaBytes: 1 << 30,
			ExtendedTypes: true, EnforceQuota: true, SkipACL: true,
		}}}, {"founders", &Bootstrap{Founders: []Founder{{0x8e9e05c52164694d, 1, "n1"}, {5, 3, ""}}}}},
		KindExpire: {{"all", &Expire{ID: 9, Generation: 3, Term: 12}}},
		KindReap:   {{"all", &Reap{Path: "/c", Czxid: 0x200000001}}},
		KindPublishMember: {
			{"all", &PublishMember{ID: 0x8e9e05c52164694d, Name: "n1", ClientURLs: []string{"http://10.0.0.1:2379", "http://n1:2379"}}},
			{"nothing to say", &PublishMember{ID: 1}},
			{"to everybody", &PublishMember{ID: 1, Name: "n1", ZooKeeper: "n1:2181"}},
			{"with a port for elections", &PublishMember{ID: 1, Name: "n1", ZooKeeper: "n1:2181", Elections: 3888}},
			{"with an address that looks like a port", &PublishMember{ID: 1, Name: "n1", ZooKeeper: "\x003888\x00n1:2181"}},
		},
		KindChangeMembers: {
			{"replace", &ChangeMembers{Changes: []MemberChange{
				{Action: RemoveMember, ID: 0x8e9e05c52164694d},
				{Action: AddMember, ID: 5, Role: Observer, PeerURLs: []string{"http://10.0.0.5:2380", "http://n5:2380"}},
			}, Verdict: Proceed}},
			{"refused", &ChangeMembers{Changes: []MemberChange{{Action: SetRole, ID: 7}}, Verdict: NotCaughtUp, Behind: 1 << 40}},
			{"nothing", &ChangeMembers{}},
			{"number", &ChangeMembers{Changes: []MemberChange{{Action: AddMember, ID: 5, Number: 4}}, Since: 0x300000002, Verdict: Proceed}},
		},
		KindNoteSource: {{"all", &NoteSource{Source: SourceEtcd, Version: 2, Term: 3, Text: "{}", HasUsers: true}}},
		KindRenumber:   {{"all", &Renumber{ID: 1, Number: 3}}},
		KindSetLevel:   {{"all", &SetLevel{Level: LevelUsers}}},
		KindDeclare: {
			{"all", &Declare{
				ID: 0x8e9e05c52164694d, Settings: []SettingValue{{SettingTreeHistory, 60_000}, {SettingQuotaBytes, 8 << 30}, {SettingTreeQuotaBytes, 0}, {SettingSkipACL, 1}},
				Servers: []Server{{1, []string{"http://zk1:2888"}, Voter}, {200, []string{"http://a:1", "http://b:1"}, Observer}},
			}},
			{"nothing", &Declare{ID: 1}},
		},
		KindEdit: {
			{"all", &Edit{Parents: NodeImplicit, Items: []EditItem{
				{Node: true, Name: "/a", If: IfUnchanged, Changed: 0x200000001, Aversion: 3, Data: []byte("x"), ACL: open, Kind: NodeTTL, TTL: 60_000},
				{Node: true, Name: "/b", If: IfMissing},
				{Name: "k\xff", If: IfUnchanged, Changed: 17, KeepData: true, DropLease: true},
				{Name: "gone", Remove: true},
			}}},
			{"nothing", &Edit{}},
		},
	}
}

// kinds returns all kinds in order.
func kinds() []Kind {
	var list []Kind
	for k := range len(kindNames) {
		if kindNames[k] != "" {
			list = append(list, Kind(k))
		}
	}
	return list
}

// proposalOf returns a proposal with an id and this command, wrapped in another command if necessary.
func proposalOf(c Command) Proposal {
	switch {
	case atTop.allows(c.Kind()):
	case inTxn.allows(c.Kind()):
		c = &Txn{Success: []Command{c}}
	default:
		c = &Multi{Ops: []Command{c}}
	}
	return Proposal{ID: ID{Member: 0x0102030405060708, Number: 300}, Command: c}
}

// callerSamples returns callers of every form.
func callerSamples() []Caller {
	return []Caller{
		{},
		{Protocol: Etcd, User: "ann", AuthRevision: 17},
		{Protocol: Etcd, AuthRevision: 1},
		{
			Protocol: ZooKeeper, Identities: []Identity{{"ip", "10.1.2.3"}, {"digest", "ann:x="}},
			Session: 0x100000000000001, Generation: 2, Sequence: 1 << 33,
		},
		{Protocol: ZooKeeper, Session: -1},
	}
}

// openingSample returns a proposal whose command opens its session.
func openingSample() Proposal {
	p := proposalOf(&Delete{Path: "/a", Version: 3})
	p.Caller = Caller{Protocol: ZooKeeper, Session: 0x100000000000001, Generation: 2, Sequence: 1, Opening: &Opening{Password: password(1), Timeout: 30000}}
	return p
}

func batchSample() Batch {
	b := Batch{Time: 1700000000123}
	for i, c := range callerSamples() {
		p := proposalOf(&Put{Key: "k", Value: []byte{byte(i)}})
		p.Caller = c
		p.ID.Number = uint64(i)
		b.Proposals = append(b.Proposals, p)
	}
	return b
}
