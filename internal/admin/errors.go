package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// problemError is the error of a request: its problem and its HTTP status.
type problemError struct {
	status  int
	problem Problem
}

// ErrCopy refuses a backup, because the access list of a znode does not allow the caller to read everything.
var ErrCopy = errors.New("a backup has all znodes, and the ACLs of some do not allow you to have it: " +
	"log in with --zookeeper-user as a user that all of them allow, " +
	"or run the command as the user of the server, with the socket okapi.sock of its data directory as --endpoints")

// ErrIncomplete is the temporary error for a request that needs data which are being copied from a followed server.
var ErrIncomplete = Refuse(http.StatusServiceUnavailable, "incomplete",
	"the copy of the followed server is incomplete: try again, or see okapi follow status")

// ErrEtcdRejected is in an error of Data.Propose that has the verdict about the followed etcd, with its advice.
var ErrEtcdRejected = errors.New("okapi has rejected the followed etcd")

// Error implements error.
func (r problemError) Error() string { return r.problem.Error }

func refuse(code, text string, args ...any) error {
	return problemError{http.StatusConflict, Problem{Error: fmt.Sprintf(text, args...), Code: code}}
}

// unreadable returns the problem for an item that cannot be read.
func unreadable(code state.Code, n api.Name) (status int, p Problem) {
	p = Problem{Code: strings.ReplaceAll(code.String(), " ", "-"), Name: &n}
	switch code {
	case state.NoNode, state.KeyNotFound:
		p.Error, status = fmt.Sprintf("%v does not exist", n), http.StatusNotFound
	case state.Compacted:
		p.Error, status = fmt.Sprintf("the history of %v does not go back so far", n), http.StatusGone
	case state.Incomplete:
		p.Error, status = fmt.Sprintf("the copy of %v from the followed server is incomplete: see okapi follow status", n), http.StatusConflict
	case state.FutureRevision:
		p.Error, status = "there is no such revision yet", http.StatusBadRequest
	case state.PermissionDenied, state.NoAuth:
		p.Error, status = fmt.Sprintf("you may not read %v", n), http.StatusForbidden
	default:
		p.Error, status = fmt.Sprintf("%v cannot be read: %v", n, code), http.StatusConflict
	}
	return status, p
}

// refusal is unreadable for the item of a query. If a key was requested and there is a znode with this name, or the
// reverse, the problem says so.
func (d handlers) refusal(code state.Code, q *query, caller *command.Caller) (status int, p Problem) {
	status, p = unreadable(code, q.name)
	if code == state.PermissionDenied {
		d.data.Read(func(v state.View) {
			if all := allReadable(state.Browse(v, caller)); len(all) > 0 {
				p.Error += ": your roles allow only ranges that begin at or below " + joinNames(all)
			}
		})
	}
	if code == state.Compacted {
		d.data.Read(func(v state.View) { p.Error = q.moment.forgotten(state.Browse(v, caller), q.name) })
		p.Error += d.otherMembers()
	}
	if code == state.Incomplete && q.moment.rev > 0 {
		p.Error = fmt.Sprintf("okapi has no complete copy of revision %d of the followed server: choose a later one", q.moment.rev)
	} else if code == state.Incomplete {
		d.data.Read(func(v state.View) {
			if _, code := state.Browse(v, caller).Complete(q.name.Node()); code == state.OK && q.moment == (moment{}) {
				p.Error += ". okapi export with --stale --at 1s reads the last complete one"
			}
		})
	}
	if status != http.StatusNotFound {
		return status, p
	}
	d.data.Read(func(v state.View) {
		b := state.Browse(v, caller)
		if !q.name.Node() {
			settings, _ := v.Settings()
			path := "/" + strings.Trim(strings.TrimPrefix(q.text, settings.TreePrefix+"/"), "/")
			if _, code := b.Item(path, true); code == state.OK && path != "/" {
				p.Error += ", but there is a znode of that name: write " + path
				return
			}
			if q.moment != (moment{}) {
				return
			}
			b.Items(state.Scope{Below: q.text}, func(*state.Item) bool {
				p.Error += keysBelow(q.name)
				return false
			})
			return
		}
		settings, _ := v.Settings()
		if path, is := strings.CutPrefix(q.text, settings.TreePrefix+"/"); is && settings.TreePrefix != "" {
			if _, code := b.Item("/"+path, true); code == state.OK {
				p.Error += ", but etcd clients have a key of that name: write /" + path
				return
			}
		}
		for _, key := range []string{q.text, q.text[1:]} {
			if _, code := b.Item(key, false); code == state.OK {
				p.Error += ", but there is a key of that name: write key:" + key
				return
			}
		}
		b.Items(state.Scope{Below: q.text + "/"}, func(*state.Item) bool {
			p.Error += ", but there are keys below that name: write key:" + q.text + "/"
			return false
		})
	})
	return status, p
}

// keysBelow is what the error for a missing key adds if there are keys below it.
func keysBelow(name api.Name) string {
	return fmt.Sprintf(", but there are keys below that name: okapi ls %v lists them", name)
}

// refusedChange returns the problem for a change that the cluster has refused.
func refusedChange(r state.Result) Problem {
	p := Problem{Code: strings.ReplaceAll(r.Code.String(), " ", "-")}
	switch r.Code {
	case state.MemberExists:
		p.Error = "this member id is in use or was used before: choose another one"
	case state.PeerURLTaken:
		p.Error = "another member has one of these peer URLs: use others, or remove that member in the same change"
	case state.MemberNotFound:
		p.Error = "the cluster has no such member: see okapi member list"
	case state.QuorumAtRisk:
		p.Error = "the change would leave too few running voters for a majority: start the members that are down, or remove the lost ones first"
	case state.NotCaughtUp:
		p.Missing, _ = strconv.ParseUint(r.Detail, 10, 64) // It is 0 if there is no number.
		p.Error = "the member " + api.NotCaughtUpText(p.Missing) + ": start it and let it catch up first"
	case state.BadMemberChange:
		p.Error = "the change is not possible: one voter must remain, and a member cannot get the role that it already has"
	default:
		p.Error = "the cluster refused the change: " + r.Code.String()
	}
	return p
}

// changeWithoutResult returns the problem for a change that has no result.
func changeWithoutResult(err error) Problem {
	switch o := command.OutcomeOf(err); {
	case o == command.NotDone:
		return Problem{Error: "nothing was changed: the leader has just changed; try again", Code: api.CodeNotDone}
	case o == command.TimedOut:
		return Problem{
			Error: "no answer in time, perhaps because there is no leader. The change may still happen: check okapi member list before you try again",
			Code:  api.CodeTimeout,
		}
	case o.MayHaveTakenEffect():
		return Problem{
			Error: fmt.Sprintf("the change may or may not have happened (%v): check okapi member list before you try again", err),
			Code:  api.CodeUnknownOutcome,
		}
	}
	return Problem{Error: fmt.Sprintf("nothing was changed: %v; try again, or ask another member", err), Code: api.CodeNotDone}
}

// cannotLead says why a member cannot be the leader. It is empty if it can.
func cannotLead(m api.Members, to api.ID) string {
	for _, one := range m.Members {
		if one.ID != to {
			continue
		}
		if one.Role != command.Voter.String() {
			return fmt.Sprintf("member %x has no vote: promote it first", uint64(to))
		}
		return ""
	}
	return fmt.Sprintf("there is no member %x: see okapi member list", uint64(to))
}

// notLeader returns the problem for a request that only the leader can carry out. It says where the leader is.
func notLeader(m api.Members) Problem {
	p := Problem{Code: api.CodeNotLeader, Error: "this member is not the leader and does not know one: try again"}
	for _, one := range m.Members {
		if one.ID == m.Leader {
			p.Error = fmt.Sprintf("this member is not the leader: ask member %x (%s) at %s", uint64(one.ID), one.Name, strings.Join(one.ClientURLs, ","))
		}
	}
	return p
}

// refusedEdit returns the error for an Edit that the cluster has refused.
func refusedEdit(r state.Result, c *command.Edit) *problemError {
	p := Problem{Code: strings.ReplaceAll(r.Code.String(), " ", "-")}
	number, reason, _ := strings.Cut(r.Detail, " ")
	item, name := command.EditItem{}, "an item"
	if i, err := strconv.Atoi(number); err == nil && i < len(c.Items) {
		item = c.Items[i]
		p.Name = itemName(&item)
		name = p.Name.String()
	}
	status := http.StatusBadRequest
	switch r.Code {
	case state.Changed:
		status, p.Error = http.StatusConflict, name+" has changed since it was read: read it again"
		if item.If == command.IfAbsent {
			p.Error = name + " exists already"
		}
	case state.NoNode, state.KeyNotFound:
		status, p.Error = http.StatusNotFound, name+" does not exist"
		if reason != "" {
			p.Error = "the parent of " + name + " does not exist"
		}
	case state.NotEmpty:
		status, p.Error = http.StatusConflict, name+" has children: remove them too"
	case state.NoChildrenForEphemerals:
		status, p.Error = http.StatusConflict, "the parent of "+name+" is ephemeral, and cannot have children"
	case state.PermissionDenied:
		status, p.Error = http.StatusForbidden, "you may not change "+name
	case state.NoAuth:
		status, p.Error = http.StatusForbidden, "you may not change "+name+": an ACL at the ZooKeeper forbids it, so check --zookeeper-user"
	case state.QuotaExceeded:
		status, p.Error = http.StatusInsufficientStorage, name+" does not fit: a quota of znodes is used up"
	case state.NoSpace:
		status, p.Error = http.StatusInsufficientStorage, "the quota of keys is used up (--quota-backend-bytes): okapi status says what helps. "+
			"At an etcd, a compaction ends each undo: first save removed keys with okapi export --rev"
	case state.Incomplete:
		status, p.Error = http.StatusConflict, "nothing was changed, because the copy of the followed server is incomplete: see okapi follow status"
	case state.InvalidACL:
		p.Error = "the ACL of " + name + " is not valid"
	case state.Unimplemented:
		p.Error = name + " cannot be a TTL node: the cluster has none"
	case state.FollowsZooKeeper:
		p.Error = name + " cannot be edited: " + cmp.Or(telemetry.Line(reason),
			"the followed ZooKeeper takes no writes from okapi now: see okapi follow status")
	case state.FollowsEtcd:
		status, p.Error = http.StatusConflict, "nothing was changed, because the keys follow an etcd: "+
			"edit keys and znodes in separate requests, or try again after okapi follow finish"
	case state.InvalidPath, state.BadArguments, state.TreeConflict:
		p.Error = name + " cannot be edited: " + telemetry.Line(reason)
	default:
		status, p.Error = http.StatusConflict, "the cluster refused the edit: "+r.Code.String()
	}
	if item.IsRaise() {
		p.Code = api.LowCounter
	}
	return &problemError{status, p}
}

// editWithoutResult returns the error for an Edit that has no result.
func editWithoutResult(err error) *problemError {
	switch o := command.OutcomeOf(err); {
	case o == command.TooLarge && error(command.TooLarge) != err: // This error names the limit.
		return &problemError{http.StatusRequestEntityTooLarge, Problem{Code: api.CodeTooLarge, Error: "nothing was changed: " + err.Error()}}
	case o == command.TooLarge:
		return &problemError{http.StatusRequestEntityTooLarge, Problem{
			Code:  api.CodeTooLarge,
			Error: "the edit is larger than a request may be (--max-request-bytes): do it in several",
		}}
	case isReadOnly(err):
		return &problemError{http.StatusConflict, Problem{Code: api.CodeReadOnly, Error: "nothing was changed: " + err.Error()}}
	case errors.Is(err, ErrEtcdRejected) && !o.MayHaveTakenEffect():
		return &problemError{http.StatusServiceUnavailable, Problem{Code: api.CodeNotDone, Error: "nothing was changed: " + err.Error()}}
	case o == command.DiskFull:
		return &problemError{http.StatusInsufficientStorage, Problem{Code: codeDiskFull, Error: "nothing was changed: the disks of the cluster are full"}}
	case o.MayHaveTakenEffect():
		return &problemError{http.StatusServiceUnavailable, Problem{
			Code:  api.CodeUnknownOutcome,
			Error: "the edit may or may not have been made (" + err.Error() + "): look before you try again",
		}}
	}
	return &problemError{http.StatusServiceUnavailable, Problem{Code: api.CodeNotDone, Error: fmt.Sprintf("nothing was changed: %v; try again", err)}}
}

const codeDiskFull = "disk-full"

// isReadOnly reports whether a follower has refused to forward a write. Such an error wraps the outcome.
func isReadOnly(err error) bool {
	return command.OutcomeOf(err) == command.Denied && error(command.Denied) != err
}

// unread is the problem when there is no memory for an answer, because clients have left others unread.
func unread(err error) Problem { return Problem{Error: err.Error(), Code: "too-many-unread"} }

func leaseNotFound(what string, id int64) Problem {
	return Problem{Error: fmt.Sprintf("there is no %s %x: it may have ended", what, uint64(id)), Code: what + "-not-found"}
}
