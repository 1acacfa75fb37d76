package command

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

func anyString() *rapid.Generator[string] {
	return rapid.Map(rapid.SliceOfN(rapid.Byte(), 0, 20), func(b []byte) string { return string(b) })
}

// anyBytes draws nil, empty and other slices.
func anyBytes() *rapid.Generator[[]byte] {
	return rapid.OneOf(rapid.Just[[]byte](nil), rapid.SliceOfN(rapid.Byte(), 0, 300))
}

// orNil returns nil for an empty slice, like the decoder.
func orNil[T any](list []T) []T {
	if len(list) == 0 {
		return nil
	}
	return list
}

func anyInt32() *rapid.Generator[int32] { return rapid.Int32() }

func anyACL(t *rapid.T) []ACL {
	return orNil(rapid.SliceOfN(rapid.Custom(func(t *rapid.T) ACL {
		return ACL{Permission(anyInt32().Draw(t, "perms")), anyString().Draw(t, "scheme"), anyString().Draw(t, "id")}
	}), 0, 3).Draw(t, "acl"))
}

func anyCompare(t *rapid.T) Compare {
	return Compare{
		Key: anyString().Draw(t, "key"), End: anyString().Draw(t, "end"),
		Target: CompareTarget(anyInt32().Draw(t, "target")), Result: CompareResult(anyInt32().Draw(t, "result")),
		Number: rapid.Int64().Draw(t, "number"), Value: anyBytes().Draw(t, "value"),
	}
}

func anyPassword(t *rapid.T) (p [PasswordSize]byte) {
	copy(p[:], rapid.SliceOfN(rapid.Byte(), PasswordSize, PasswordSize).Draw(t, "password"))
	return p
}

func anyOps(t *rapid.T, where nesting, depth int) []Command {
	var allowed []Kind
	for _, k := range kinds() {
		if where.allows(k) && (k != KindTxn || depth < 3) {
			allowed = append(allowed, k)
		}
	}
	return orNil(rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Command {
		return anyCommand(t, rapid.SampledFrom(allowed).Draw(t, "kind"), depth)
	}), 0, 3).Draw(t, "ops"))
}

func anyCommand(t *rapid.T, k Kind, depth int) Command {
	str := func(what string) string { return anyString().Draw(t, what) }
	i64 := func(what string) int64 { return rapid.Int64().Draw(t, what) }
	u64 := func(what string) uint64 { return rapid.Uint64().Draw(t, what) }
	i32 := func(what string) int32 { return anyInt32().Draw(t, what) }
	data := func(what string) []byte { return anyBytes().Draw(t, what) }
	yes := func(what string) bool { return rapid.Bool().Draw(t, what) }
	switch k {
	case KindPut:
		return &Put{str("key"), data("value"), i64("lease"), yes("prev"), yes("ignore value"), yes("ignore lease")}
	case KindRange:
		c := &Range{Key: str("key"), End: str("end"), KeysOnly: yes("keys"), CountOnly: yes("count")}
		if yes("rest") {
			c.Limit, c.Revision = i64("limit"), i64("revision")
			c.SortOrder, c.SortTarget = SortOrder(i32("order")), SortTarget(i32("target"))
			c.MinModRevision, c.MaxModRevision = i64("min mod"), i64("max mod")
			c.MinCreateRevision, c.MaxCreateRevision = i64("min create"), i64("max create")
		}
		return c
	case KindDeleteRange:
		return &DeleteRange{str("key"), str("end"), yes("prev")}
	case KindTxn:
		cmps := orNil(rapid.SliceOfN(rapid.Custom(anyCompare), 0, 3).Draw(t, "compares"))
		return &Txn{cmps, anyOps(t, inTxn, depth+1), anyOps(t, inTxn, depth+1)}
	case KindCompact:
		return &Compact{i64("revision")}
	case KindLeaseGrant:
		return &LeaseGrant{i64("id"), i64("ttl")}
	case KindLeaseRevoke:
		return &LeaseRevoke{i64("id")}
	case KindAlarm:
		return &Alarm{AlarmAction(i32("action")), u64("member"), AlarmType(i32("alarm"))}
	case KindSetAuth:
		return &SetAuth{yes("enabled"), [TokenKeySize]byte(rapid.SliceOfN(rapid.Byte(), TokenKeySize, TokenKeySize).Draw(t, "key"))}
	case KindChangeUser:
		return &ChangeUser{UserAction(rapid.Byte().Draw(t, "action")), str("user"), str("hash"), yes("no password"), str("role")}
	case KindChangeRole:
		return &ChangeRole{RoleAction(rapid.Byte().Draw(t, "action")), str("role"), str("key"), str("end"), KeyUse(i32("use"))}
	case KindCreate:
		return &Create{str("path"), data("data"), anyACL(t), i32("flags"), i64("ttl"), yes("if missing")}
	case KindDelete:
		return &Delete{str("path"), i32("version"), yes("if possible")}
	case KindDeleteTree:
		return &DeleteTree{str("path"), rapid.Uint32().Draw(t, "most")}
	case KindSetData:
		return &SetData{str("path"), data("data"), i32("version")}
	case KindSetACL:
		return &SetACL{str("path"), anyACL(t), i32("version")}
	case KindCheck:
		c := &Check{Path: str("path"), Version: i32("version"), Absent: yes("absent")}
		if yes("stat") {
			c.Stat = (*StatNumbers)(rapid.SliceOfN(rapid.Int64(), len(StatNumbers{}), len(StatNumbers{})).Draw(t, "stat"))
		}
		return c
	case KindMulti:
		return &Multi{anyOps(t, inMulti, depth)}
	case KindOpenSession:
		return &OpenSession{i64("id"), anyPassword(t), i32("timeout")}
	case KindAttachSession:
		return &AttachSession{i64("id"), anyPassword(t), i32("timeout")}
	case KindCloseSession:
		return &CloseSession{}
	case KindBootstrap:
		founders := orNil(rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Founder {
			return Founder{rapid.Uint64().Draw(t, "id"), rapid.Uint64().Draw(t, "number"), anyString().Draw(t, "name")}
		}), 0, 3).Draw(t, "founders"))
		return &Bootstrap{Settings{
			str("prefix"), i64("history"), i64("quota"), i64("tree quota"), yes("types"), yes("enforce"), yes("skip"),
		}, founders}
	case KindExpire:
		return &Expire{i64("id"), u64("generation"), u64("term")}
	case KindReap:
		return &Reap{str("path"), i64("czxid")}
	case KindPublishMember:
		return &PublishMember{u64("member"), str("name"), orNil(rapid.SliceOfN(anyString(), 0, 3).Draw(t, "urls")), str("zookeeper"), rapid.Uint16().Draw(t, "elections")}
	case KindChangeMembers:
		changes := orNil(rapid.SliceOfN(rapid.Custom(anyMemberChange), 0, 3).Draw(t, "changes"))
		return &ChangeMembers{changes, u64("since"), Verdict(rapid.Byte().Draw(t, "verdict")), u64("behind")}
	case KindDeclare:
		values := rapid.Custom(func(t *rapid.T) SettingValue {
			return SettingValue{Setting(rapid.Byte().Draw(t, "setting")), rapid.Int64().Draw(t, "value")}
		})
		servers := rapid.Custom(func(t *rapid.T) Server {
			return Server{rapid.Uint64().Draw(t, "number"), orNil(rapid.SliceOfN(anyString(), 0, 3).Draw(t, "urls")), Role(rapid.Byte().Draw(t, "role"))}
		})
		return &Declare{u64("member"), orNil(rapid.SliceOfN(values, 0, 3).Draw(t, "settings")), orNil(rapid.SliceOfN(servers, 0, 3).Draw(t, "servers"))}
	case KindNoteSource:
		return &NoteSource{Source(u64("source")), u64("version"), u64("term"), rapid.String().Draw(t, "text"), rapid.Bool().Draw(t, "users")}
	case KindRenumber:
		return &Renumber{u64("member"), u64("number")}
	case KindSetLevel:
		return &SetLevel{u64("level")}
	case KindFollow:
		return &Follow{FollowPhase(rapid.Byte().Draw(t, "phase")), orNil(rapid.SliceOfN(anyString(), 0, 3).Draw(t, "servers")), i64("zxid"), u64("term")}
	case KindReplay:
		c := &Replay{Zxid: i64("zxid"), Time: i64("time"), Session: i64("session"), Request: i32("request"), Error: i32("error"), HasDigest: yes("has digest"), Term: u64("term")}
		if c.HasDigest {
			c.Digest = i64("digest")
		}
		c.Changes = orNil(rapid.SliceOfN(rapid.Custom(anyChange), 0, 3).Draw(t, "changes"))
		return c
	case KindFollowEtcd:
		return &FollowEtcd{FollowPhase(rapid.Byte().Draw(t, "phase")), orNil(rapid.SliceOfN(anyString(), 0, 3).Draw(t, "servers")), u64("cluster"), i64("revision"), u64("term")}
	case KindReplayKeys:
		versions := rapid.Custom(func(t *rapid.T) KeyVersion {
			v := KeyVersion{Key: anyString().Draw(t, "key"), Revision: rapid.Int64().Draw(t, "revision"), Deleted: rapid.Bool().Draw(t, "deleted")}
			if !v.Deleted {
				v.Value, v.Created = anyBytes().Draw(t, "value"), rapid.Int64().Draw(t, "created")
				v.Version, v.Lease = rapid.Int64().Draw(t, "version"), rapid.Int64().Draw(t, "lease")
			}
			return v
		})
		return &ReplayKeys{i64("after"), i64("revision"), orNil(rapid.SliceOfN(versions, 0, 3).Draw(t, "versions")), u64("term")}
	case KindForget:
		return &Forget{rapid.Bool().Draw(t, "node"), i64("floor"), anyString().Draw(t, "name"), rapid.Bool().Draw(t, "deep")}
	case KindEdit:
		return &Edit{NodeKind(rapid.Byte().Draw(t, "parents")), orNil(rapid.SliceOfN(rapid.Custom(anyEditItem), 0, 3).Draw(t, "items"))}
	}
	t.Fatalf("no generator for kind %v", k)
	return nil
}

func anyMemberChange(t *rapid.T) MemberChange {
	return MemberChange{
		MemberAction(rapid.Byte().Draw(t, "action")), rapid.Uint64().Draw(t, "member"), Role(rapid.Byte().Draw(t, "role")), rapid.Uint64().Draw(t, "number"),
		orNil(rapid.SliceOfN(anyString(), 0, 3).Draw(t, "urls")),
	}
}

func anyChange(t *rapid.T) Change {
	c := Change{
		Kind: ChangeKind(rapid.Byte().Draw(t, "kind of change")), Path: anyString().Draw(t, "path"), Data: anyBytes().Draw(t, "data"), ACL: anyACL(t),
		Owner: rapid.Int64().Draw(t, "owner"), Timeout: anyInt32().Draw(t, "timeout"),
	}
	if c.Kind == ChangeCopy {
		i64, i32 := func() int64 { return rapid.Int64().Draw(t, "number") }, func() int32 { return anyInt32().Draw(t, "small number") }
		c.Copied = &CopiedNumbers{i64(), i64(), i64(), i64(), i64(), i32(), i32(), i32()}
	}
	return c
}

func anyEditItem(t *rapid.T) EditItem {
	yes := func(what string) bool { return rapid.Bool().Draw(t, what) }
	it := EditItem{
		Node: yes("node"), Name: anyString().Draw(t, "name"), If: Condition(rapid.Byte().Draw(t, "condition")),
		Remove: yes("remove"), Data: anyBytes().Draw(t, "data"), KeepData: yes("keep data"), ACL: anyACL(t), DropLease: yes("drop lease"),
	}
	if yes("changed") {
		it.Changed, it.Aversion = rapid.Int64().Draw(t, "changed at"), anyInt32().Draw(t, "aversion")
	}
	if yes("kind") {
		it.Kind, it.TTL = NodeKind(rapid.Byte().Draw(t, "node kind")), rapid.Int64().Draw(t, "ttl")
	}
	return it
}

func anyProposal(t *rapid.T) Proposal {
	p := proposalOf(anyCommand(t, rapid.SampledFrom(kinds()).Draw(t, "kind"), 0))
	p.ID = ID{rapid.Uint64().Draw(t, "member"), rapid.Uint64().Draw(t, "number")}
	p.Caller = Caller{
		Protocol: Protocol(rapid.IntRange(0, 2).Draw(t, "protocol")),
		User:     anyString().Draw(t, "user"), AuthRevision: rapid.Uint64().Draw(t, "auth revision"),
		Identities: orNil(rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Identity {
			return Identity{anyString().Draw(t, "scheme"), anyString().Draw(t, "id")}
		}), 0, 3).Draw(t, "identities")),
		Session: rapid.Int64().Draw(t, "session"), Generation: rapid.Uint64().Draw(t, "generation"),
		Sequence: rapid.Uint64().Draw(t, "sequence"),
	}
	if rapid.Bool().Draw(t, "opens") {
		p.Caller.Opening = &Opening{Password: anyPassword(t), Timeout: anyInt32().Draw(t, "timeout")}
	}
	return p
}

// TestRoundTrip encodes and decodes batches of every kind. The result must be the same batch, no larger than Size says.
// A proposal must have the same bytes alone and in a batch.
func TestRoundTrip(t *testing.T) {
	var reused Batch
	proptest.Check(t, func(t *rapid.T) {
		want := Batch{
			Time:      rapid.Int64().Draw(t, "time"),
			Proposals: rapid.SliceOfN(rapid.Custom(anyProposal), 0, 4).Draw(t, "proposals"),
		}
		data := AppendBatch(nil, &want)
		if err := DecodeBatch(data, &reused); err != nil {
			t.Fatal(err)
		}
		var encoded [][]byte
		for i := range want.Proposals {
			encoded = append(encoded, AppendProposal(nil, &want.Proposals[i]))
		}
		if joined := JoinBatch(nil, want.Time, encoded); !bytes.Equal(joined, data) {
			t.Fatalf("joined %x, want %x", joined, data)
		}
		if diff := cmp.Diff(want.Proposals, reused.Proposals[:len(reused.Proposals):len(reused.Proposals)], equateEmptyProposals()); diff != "" || want.Time != reused.Time {
			t.Fatalf("time %d, got %d, proposals (-want +got):\n%s", want.Time, reused.Time, diff)
		}
		for i := range want.Proposals {
			p := &want.Proposals[i]
			one := AppendProposal(nil, p)
			if len(one) > Size(p) {
				t.Fatalf("Size says at most %d bytes, it takes %d: %v", Size(p), len(one), p)
			}
			var got Proposal
			if err := DecodeProposal(one, &got); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(*p, got); diff != "" {
				t.Fatalf("single proposal (-want +got):\n%s", diff)
			}
		}
	})
}

// equateEmptyProposals treats an empty list of proposals like nil.
func equateEmptyProposals() cmp.Option {
	return cmp.FilterValues(func(a, b []Proposal) bool { return len(a)+len(b) == 0 }, cmp.Comparer(func(_, _ []Proposal) bool { return true }))
}

// TestDamaged changes bytes of an encoded batch. Decoding must return a result or a known error, never panic. It must
// be possible to encode the result again.
func TestDamaged(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		batch := Batch{Proposals: rapid.SliceOfN(rapid.Custom(anyProposal), 1, 3).Draw(t, "proposals")}
		data := AppendBatch(nil, &batch)
		for range rapid.IntRange(1, 4).Draw(t, "changes") {
			data[rapid.IntRange(0, len(data)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
		}
		checkDecode(t, data)
	})
}

type fataler interface{ Fatalf(string, ...any) }

// checkDecode decodes arbitrary bytes.
func checkDecode(t fataler, data []byte) {
	var got, again Batch
	if err := DecodeBatch(data, &got); err != nil {
		if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrVersion) {
			t.Fatalf("unknown error %v", err)
		}
		return
	}
	if err := DecodeBatch(AppendBatch(nil, &got), &again); err != nil {
		t.Fatalf("decoding what was decoded and encoded: %v", err)
	}
	if diff := cmp.Diff(got, again); diff != "" {
		t.Fatalf("second decoding differs (-first +second):\n%s", diff)
	}
}

func FuzzDecodeBatch(f *testing.F) {
	b := batchSample()
	f.Add(AppendBatch(nil, &b))
	for _, list := range kindSamples() {
		for _, s := range list {
			f.Add(AppendBatch(nil, &Batch{Time: math.MaxInt64, Proposals: []Proposal{proposalOf(s.cmd)}}))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) { checkDecode(t, data) })
}
