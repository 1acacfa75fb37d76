package state

import (
	"fmt"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// nodeRequests are those of ZooKeeper's clients.
func nodeRequests() []request {
	list := func(n int) []command.ACL {
		return each(n, func(i int) command.ACL { return acl(command.PermAll, "digest", fmt.Sprintf("ann%06d:h", i)) })
	}
	path := func(i int) string { return fmt.Sprintf("/n%06d", i) }
	children := func(w *world, n int) {
		for i := range n {
			w.make(path(i))
		}
	}
	return []request{
		{command.KindCreate, "bytes of the data", func(w *world, n int) (command.Caller, command.Command) { return w.caller(1), sized("/a", n) }},
		{command.KindCreate, "bytes of the path", func(w *world, n int) (command.Caller, command.Command) { return w.caller(1), newNode("/" + long(n)) }},
		{command.KindCreate, "entries of the list", func(w *world, n int) (command.Caller, command.Command) {
			return w.caller(1), withACL("/a", list(n)...)
		}},
		{command.KindCreate, "identities that auth stands for", func(w *world, n int) (command.Caller, command.Command) {
			w.ids[1] = each(n, func(i int) command.Identity {
				return command.Identity{Scheme: "digest", ID: fmt.Sprintf("ann%06d:h", i)}
			})
			return w.caller(1), withACL("/a", append(list(n), acl(command.PermAll, "auth", ""))...)
		}},
		{command.KindCreate, "levels with quotas", func(w *world, n int) (command.Caller, command.Command) {
			deep := strings.Repeat("/a", n/20)
			for i := 2; i <= len(deep); i += 2 {
				w.make(deep[:i])
				w.quota(deep[:i], "count=9")
			}
			return w.caller(1), newNode(deep + "/b")
		}},
		{command.KindDelete, "siblings", func(w *world, n int) (command.Caller, command.Command) {
			children(w, n)
			return w.caller(1), &command.Delete{Path: path(0), Version: -1}
		}},
		{command.KindDeleteTree, "znodes", func(w *world, n int) (command.Caller, command.Command) {
			w.raise(command.LevelClickHouse)
			w.make("/t")
			for i := range n {
				w.make("/t" + path(i))
			}
			return w.caller(1), &command.DeleteTree{Path: "/t", Max: uint32(n + 1)}
		}},
		{command.KindSetData, "bytes", func(w *world, n int) (command.Caller, command.Command) {
			w.make("/a")
			return w.caller(1), &command.SetData{Path: "/a", Data: make([]byte, n), Version: -1}
		}},
		{command.KindSetData, "bytes of the limit above", func(w *world, n int) (command.Caller, command.Command) {
			w.make("/a")
			w.quota("/a", strings.Join(each(n, func(i int) string { return fmt.Sprintf("x%d=1", i) }), ","))
			w.m.settings.EnforceQuota = true
			return w.caller(1), &command.SetData{Path: "/a", Data: []byte("x"), Version: -1}
		}},
		{command.KindSetACL, "entries", func(w *world, n int) (command.Caller, command.Command) {
			w.make("/a")
			return w.caller(1), &command.SetACL{Path: "/a", ACL: list(n), Version: -1}
		}},
		{command.KindReap, "siblings", func(w *world, n int) (command.Caller, command.Command) {
			children(w, n)
			w.want(OK, withFlags("/c", command.FlagContainer))
			w.make("/c/x")
			w.want(OK, &command.Delete{Path: "/c/x", Version: -1})
			return command.Caller{}, &command.Reap{Path: "/c", Czxid: w.m.node("/c").czxid}
		}},
		{command.KindCheck, "checks in a multi", func(w *world, n int) (command.Caller, command.Command) {
			children(w, 1)
			return w.caller(1), &command.Multi{Ops: each(n, func(int) command.Command { return &command.Check{Path: path(0), Version: -1} })}
		}},
		{command.KindMulti, "operations and entries of the list that they ask", func(w *world, n int) (command.Caller, command.Command) {
			w.want(OK, withACL("/a", append(list(n), openList()...)...))
			return w.caller(1), &command.Multi{Ops: each(n, func(i int) command.Command {
				if i%2 == 1 {
					return &command.SetData{Path: "/a", Version: -1}
				}
				return &command.Check{Path: "/a", Version: -1}
			})}
		}},
		{command.KindMulti, "creates", func(w *world, n int) (command.Caller, command.Command) {
			return w.caller(1), &command.Multi{Ops: each(n, func(i int) command.Command { return newNode(path(i)) })}
		}},
		{command.KindMulti, "creates and of bytes that their parent has", func(w *world, n int) (command.Caller, command.Command) {
			w.want(OK, sized("/a", 10*n))
			return w.caller(1), &command.Multi{Ops: each(n, func(i int) command.Command { return newNode("/a" + path(i)) })}
		}},
		{command.KindMulti, "statistics of one quota", func(w *world, n int) (command.Caller, command.Command) {
			children(w, n)
			stats := quotaPath + "/" + statsName
			return w.caller(1), &command.Multi{Ops: each(2*n, func(i int) command.Command {
				if i%2 == 1 {
					return &command.Delete{Path: stats, Version: -1}
				}
				return newNode(stats)
			})}
		}},
	}
}

// clusterRequests are those about members, settings and users.
func clusterRequests() []request {
	root := command.Caller{Protocol: command.Etcd, User: rootName}
	member := func(i int) command.MemberChange {
		return command.MemberChange{ID: uint64(i + 1), Role: command.Learner, PeerURLs: []string{fmt.Sprintf("http://m%d:1", i)}}
	}
	urls := func(n, of int) []string {
		return each(n, func(i int) string { return fmt.Sprintf("http://m%d-%06d:1", of, i) })
	}
	copied := func(w *world, n int) *command.Replay {
		w.raise(command.LevelFollowing)
		w.must(OK, command.Caller{}, &command.Follow{Term: w.m.term, Phase: command.Copying})
		return &command.Replay{Term: w.m.term, Changes: each(n, func(i int) command.Change {
			return command.Change{Kind: command.ChangeCopy, Path: fmt.Sprintf("/n%06d", i), ACL: openList(), Copied: &command.CopiedNumbers{}}
		})}
	}
	copiesKeys := func(w *world) {
		w.raise(command.LevelFollowing)
		w.must(OK, command.Caller{}, &command.FollowEtcd{Term: w.m.term, Phase: command.Copying})
	}
	return []request{
		{command.KindFollowEtcd, "leases that begin again", func(w *world, n int) (command.Caller, command.Command) {
			copiesKeys(w)
			for i := range n {
				w.must(OK, command.Caller{}, &command.LeaseGrant{ID: int64(i + 1e6), TTL: 60})
			}
			return command.Caller{}, &command.FollowEtcd{Term: w.m.term}
		}},
		{command.KindForget, "versions", func(w *world, n int) (command.Caller, command.Command) {
			w.raise(command.LevelFollowing)
			for range n {
				w.must(OK, command.Caller{}, &command.Put{Key: "a"})
			}
			return command.Caller{}, &command.Forget{Floor: w.m.revision + 1}
		}},
		{command.KindReplayKeys, "keys", func(w *world, n int) (command.Caller, command.Command) {
			copiesKeys(w)
			versions := make([]command.KeyVersion, n)
			for i := range versions {
				versions[i] = command.KeyVersion{Key: fmt.Sprintf("k%06d", i), Value: []byte("x"), Revision: 9, Created: 9, Version: 1}
			}
			return command.Caller{}, &command.ReplayKeys{Term: w.m.term, Revision: 9, Versions: versions}
		}},
		{command.KindFollow, "znodes that were copied", func(w *world, n int) (command.Caller, command.Command) {
			w.must(OK, command.Caller{}, copied(w, n))
			return command.Caller{}, &command.Follow{Term: w.m.term, Phase: command.Following, Zxid: 5}
		}},
		{command.KindReplay, "znodes", func(w *world, n int) (command.Caller, command.Command) { return command.Caller{}, copied(w, n) }},
		{command.KindAlarm, "alarms that are on", func(w *world, n int) (command.Caller, command.Command) {
			for i := range n / 10 {
				w.must(OK, root, &command.Alarm{Member: uint64(i), Alarm: command.AlarmNoSpace, Action: command.AlarmActivate})
			}
			return root, &command.Alarm{Member: uint64(n), Alarm: command.AlarmNoSpace, Action: command.AlarmActivate}
		}},
		{command.KindSetAuth, "users", func(w *world, n int) (command.Caller, command.Command) {
			w.addRoot()
			for i := range n / 10 {
				w.must(OK, root, &command.ChangeUser{Name: fmt.Sprint(i)})
			}
			return root, &command.SetAuth{Enabled: true}
		}},
		{command.KindChangeUser, "bytes of the name", func(_ *world, n int) (command.Caller, command.Command) {
			return root, &command.ChangeUser{Name: long(n)}
		}},
		{command.KindChangeRole, "permissions that the role has", func(w *world, n int) (command.Caller, command.Command) {
			w.must(OK, root, &command.ChangeRole{Name: "some"})
			for i := range n / 10 {
				w.must(OK, root, &command.ChangeRole{Name: "some", Action: command.GrantPermission, Key: fmt.Sprint(i)})
			}
			return root, &command.ChangeRole{Name: "some", Action: command.GrantPermission, Key: "x"}
		}},
		{command.KindBootstrap, "founders", func(w *world, n int) (command.Caller, command.Command) {
			w.m = NewCluster(1, each(n, func(i int) Member { return Member{ID: uint64(i + 1)} }))
			return command.Caller{}, &command.Bootstrap{Founders: each(n, func(i int) command.Founder { return command.Founder{ID: uint64(i + 1)} })}
		}},
		{command.KindPublishMember, "URLs", func(w *world, n int) (command.Caller, command.Command) {
			w.m.members = NewMembership([]Member{{ID: 1}})
			return command.Caller{}, &command.PublishMember{ID: 1, ClientURLs: urls(n, 1)}
		}},
		{command.KindChangeMembers, "members", func(w *world, n int) (command.Caller, command.Command) {
			w.m.members = NewMembership([]Member{{ID: 1 << 40}})
			return command.Caller{}, &command.ChangeMembers{Verdict: command.Proceed, Changes: each(n/10, member)}
		}},
		{command.KindDeclare, "servers", func(w *world, n int) (command.Caller, command.Command) {
			w.m.members = NewMembership([]Member{{ID: 1, PeerURLs: []string{"http://a:1"}}})
			w.raise(command.LevelDeclarations)
			list := each(n, func(i int) command.Server {
				return command.Server{Number: uint64(i + 1), PeerURLs: []string{fmt.Sprint("http://a:", i)}}
			})
			w.must(OK, command.Caller{}, &command.Declare{ID: 1, Servers: list[1:]})
			return command.Caller{}, &command.Declare{ID: 1, Servers: list}
		}},
		{command.KindNoteSource, "bytes", func(w *world, n int) (command.Caller, command.Command) {
			w.raise(command.LevelSourceNotes)
			return command.Caller{}, &command.NoteSource{Term: w.m.term, Text: strings.Repeat("x", n)}
		}},
		{command.KindRenumber, "removed members", func(w *world, n int) (command.Caller, command.Command) {
			w.raise(command.LevelClusterID)
			w.m.members = Membership{Members: []Member{{ID: 1, Number: 1}}, Removed: each(n, func(i int) uint64 { return uint64(i + 2) })}
			return command.Caller{}, &command.Renumber{ID: 1, Number: 2}
		}},
		{command.KindSetLevel, "members", func(w *world, n int) (command.Caller, command.Command) {
			w.m.members = NewMembership(each(n, func(i int) Member { return Member{ID: uint64(i + 1)} }))
			return command.Caller{}, &command.SetLevel{Level: command.LevelCommandBounds}
		}},
	}
}
