package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// lockRequest is an api.LockRequest that a member carries out.
//
// # Idea
//
// The place of a contender is only in the store: its session or lease, and the znode or key of that. No member has to
// remember anything. So each request may go to another member, and may be repeated.
//
// Each answer comes after the leader has confirmed that the session or lease has its whole TTL again, counted from the
// request. So the holder of a lock knows by itself how long it certainly holds the lock, even if it is cut off.
//
// Each new znode uses the next command number of its session. So two requests at the same time do not create two
// znodes.
type lockRequest struct {
	api.LockRequest
	leaseHandlers
	caller   command.Caller // for keys and roles
	id       int64
	password [command.PasswordSize]byte
}

// The limits of a TTL. It must be longer than a change of leader, which takes a second or two.
const (
	turnTTLMin = 2 * time.Second
	turnTTLMax = time.Hour
	// turnWaitMax is how long an answer may wait for a change.
	turnWaitMax = 10 * time.Second
)

// failoverURLs returns api.LockPosition.Members. A client may know this member by another name. If the member hangs,
// there is no time to ask it twice.
func (h leaseHandlers) failoverURLs() (urls []string) {
	c := h.cluster.Describe()
	next := slices.IndexFunc(c.Members, func(m api.Member) bool { return m.ID == c.AnsweredBy }) + 1
	for _, m := range slices.Concat(c.Members[next:], c.Members[:next]) {
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}

// queue answers an api.LockRequest.
func (h leaseHandlers) queue(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	t := lockRequest{leaseHandlers: h, caller: caller}
	if !decode(w, r, &t.LockRequest) {
		return
	}
	if err := t.read(); err != nil {
		answerBadRequest(w, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout+turnWaitMax)
	defer cancel()
	s, err := t.do(ctx)
	if err == nil {
		s.Members = h.failoverURLs()
		answer(w, http.StatusOK, s)
		return
	}
	var p problemError
	if code := t.refusalCode(err); code != "" {
		p = problemError{http.StatusConflict, Problem{Error: fmt.Sprintf("%v cannot be locked: %v", t.Name, err), Code: code}}
	} else if !errors.As(err, &p) {
		p = problemError{http.StatusServiceUnavailable, Problem{Error: "the cluster does not answer now: " + err.Error(), Code: api.CodeTimeout}}
	}
	answer(w, p.status, p.problem)
}

// refusalCode returns the code of an error at which the client stops trying other members. It is empty for others.
func (t *lockRequest) refusalCode(err error) string {
	switch o := command.OutcomeOf(err); {
	case o == command.TooMany:
		return "too-many"
	case o == command.TooLarge:
		return api.CodeTooLarge
	case t.Begin && isReadOnly(err): // A holder tries for its whole TTL.
		return api.CodeReadOnly
	case t.Begin && o == command.DiskFull:
		return codeDiskFull
	}
	return ""
}

func (t *lockRequest) lost() error {
	return refuse(api.CodeLost, "the place in the queue of %v is lost: its time was over, or somebody has deleted it", t.Name)
}

// read checks the request.
func (t *lockRequest) read() (err error) {
	if t.id, err = parseLeaseID(t.Owner); err != nil || t.id < 0 {
		return fmt.Errorf("owner %q: want a number of 63 bits, hexadecimal", t.Owner)
	}
	ttl := time.Duration(t.TTLMS) * time.Millisecond
	if ttl < turnTTLMin || ttl > turnTTLMax {
		return fmt.Errorf("a TTL of %v: want %v to %v", ttl, turnTTLMin, turnTTLMax)
	}
	password, err := hex.DecodeString(t.Password)
	if t.Name.Node() && (err != nil || len(password) != command.PasswordSize) {
		return fmt.Errorf("password: want %d hexadecimal digits", 2*command.PasswordSize)
	}
	copy(t.password[:], password)
	if t.Name.Path == "/" || t.Name.Path == "" && strings.Trim(t.Name.Key, "/") == "" {
		return fmt.Errorf("%v is no name for a lock", t.Name)
	}
	return nil
}

func (t *lockRequest) do(ctx context.Context) (s api.LockPosition, err error) {
	if err := t.data.ReadIndex(ctx); err != nil {
		return s, err
	}
	if err := t.admit(); err != nil {
		return s, err
	}
	if t.Leave {
		return s, t.leave(ctx)
	}
	if err := t.keep(ctx); err != nil {
		return s, err
	}
	news := make(chan struct{}, 1)
	defer t.Leases.Subscribe(func(p state.Publication) {
		if t.concerns(&p) {
			select {
			case news <- struct{}{}:
			default: // A token is there already.
			}
		}
	})()
	if s, err = t.place(ctx); err != nil {
		return s, err
	}
	enough := time.NewTimer(min(time.Duration(t.WaitMS)*time.Millisecond, turnWaitMax))
	defer enough.Stop()
	for s.Place.Holds == t.Holds && s.First.Name.String() == cmp.Or(t.First, s.First.Name.String()) {
		select {
		case <-news:
		case <-enough.C:
			return s, nil
		case <-t.draining:
			return s, nil // the next request finds another member
		case <-ctx.Done():
			return s, ctx.Err()
		}
		if !t.moved(&s) {
			continue
		}
		if s, err = t.look(); err != nil {
			return s, err
		}
	}
	return s, nil
}

// moved reports whether the contender's own place or the first one has gone. No other change can give the lock to
// another contender.
func (t *lockRequest) moved(s *api.LockPosition) (moved bool) {
	t.data.Read(func(v state.View) {
		internal := command.Caller{Protocol: command.Internal}
		b := state.Browse(v, &internal)
		for _, c := range [...]*api.Contender{&s.Place, &s.First} {
			it, code := b.Item(c.Name.Path+c.Name.Key, c.Name.Node())
			moved = moved || code != state.OK || contenderAt(lockPlace{}, &it).Token != c.Token
		}
	})
	return moved
}

// concerns reports whether a command may have changed the queue. For keys, only the end of each entry is reported.
func (t *lockRequest) concerns(p *state.Publication) bool {
	if !t.Name.Node() || p.Installed {
		return p.EntryEnd
	}
	return slices.ContainsFunc(p.Events, func(e state.Event) bool {
		return e.Type != state.NodeDataChanged && strings.HasPrefix(e.Path, t.Name.Path) && strings.HasPrefix(e.Path[len(t.Name.Path):], "/")
	})
}

// admit checks whether the caller may use the lock, and whether the session or lease is its own.
func (t *lockRequest) admit() (err error) {
	t.data.Read(func(v state.View) {
		if settings, _ := v.Settings(); !t.Name.Node() && settings.TreePrefix != "" && strings.HasPrefix(t.Name.Key+"/", settings.TreePrefix+"/") {
			err = refuse(api.CodeBadRequest, "%v is the znode %s: lock it by that name",
				t.Name, cmp.Or(strings.TrimPrefix(t.Name.Key, settings.TreePrefix), "/"))
			return
		}
		if code := v.MayLock(&t.caller, t.Name.Path+t.Name.Key, t.Name.Node()); code != state.OK {
			err = problemError{http.StatusForbidden, Problem{Error: fmt.Sprintf("you may not read and write below %v", t.Name), Code: api.CodePermissionDenied}}
			return
		}
		one, found := v.Lease(t.id)
		session, _ := v.Session(t.id)
		if found && (one.Session != t.Name.Node() || one.Session && session.Password != t.password) {
			err = refuse("owner-taken", "the owner %s is somebody else's: draw another number", t.Owner)
		}
		if !t.Name.Node() && v.MayRenewLeases(&t.caller, t.id) != state.OK { // A lease has no password.
			err = problemError{http.StatusForbidden, Problem{
				Error: fmt.Sprintf("you may not keep the lease %s: draw another number", t.Owner),
				Code:  api.CodePermissionDenied,
			}}
		}
	})
	return err
}

// keep renews the session or lease. It creates a new one if there is none and Begin is set.
func (t *lockRequest) keep(ctx context.Context) error {
	kept, err := t.Leases.KeepAlive(ctx, t.caller, []int64{t.id})
	switch {
	case t.Begin && t.Name.Node() && errors.Is(err, command.Denied): // A read-only follower takes a new id for a lease.
	case err != nil || kept[0]:
		return err
	case !t.Begin:
		return t.lost()
	}
	caller, begin := t.caller, command.Command(&command.LeaseGrant{ID: t.id, TTL: (t.TTLMS + 999) / 1000})
	if t.Name.Node() {
		caller, begin = command.Caller{Protocol: command.ZooKeeper}, &command.OpenSession{ID: t.id, Password: t.password, Timeout: int32(t.TTLMS)}
	}
	result, err := t.data.Propose(ctx, caller, begin)
	if err == nil && result.Code != state.OK && result.Code != state.SessionExists && result.Code != state.LeaseExists {
		return t.refused(&result)
	}
	return err
}

func (t *lockRequest) refused(r *state.Result) error {
	if r.Code == state.Incomplete {
		return refuse("incomplete", "%v cannot be locked, because the copy of the followed server is incomplete: see okapi follow status", t.Name)
	}
	return refuse(strings.ReplaceAll(r.Code.String(), " ", "-"), "%v cannot be locked: %v %s", t.Name, r.Code, r.Detail)
}

// place returns the contender's position. It takes a place if there is none and Begin is set.
func (t *lockRequest) place(ctx context.Context) (s api.LockPosition, err error) {
	for {
		all := t.contenders()
		if s, found := t.position(all); found || !t.Begin {
			return s, t.checkPosition(&s, found)
		}
		if err := t.checkOthers(); err != nil {
			return s, err
		}
		mark, like, err := t.layout(all)
		if err != nil {
			return s, err
		}
		if err := t.take(ctx, mark, like); err != nil {
			return s, err
		}
	}
}

// look returns the contender's position, which must exist.
func (t *lockRequest) look() (api.LockPosition, error) {
	s, found := t.position(t.contenders())
	return s, t.checkPosition(&s, found)
}

// checkPosition returns an error if the contender has lost its place, or would now get the lock beside a holder of
// another layout. That holder may have come while the contender waited.
func (t *lockRequest) checkPosition(s *api.LockPosition, found bool) error {
	switch {
	case !found:
		return t.lost()
	case s.Place.Holds && !t.Holds:
		return t.checkOthers()
	}
	return nil
}

// checkOthers returns an error if the name is in use with a layout in which okapi takes no place. Such a holder would
// not see the new contender.
func (t *lockRequest) checkOthers() error {
	var self state.Item
	var found *contender
	t.data.Read(func(v state.View) {
		b := state.Browse(v, &command.Caller{Protocol: command.Internal})
		self, _ = b.Item(t.Name.Path+t.Name.Key, t.Name.Node()) // It is empty if there is none.
		holder, _ := b.Item(t.Name.Key+services.ConsulHolderSuffix, false)
		if found = cmp.Or(otherContender(&self), otherContender(&holder)); found != nil || !t.Name.Node() {
			return
		}
		b.Items(state.Scope{Node: true, Below: t.Name.Path, Depth: 1}, func(it *state.Item) bool {
			if c := otherContender(it); c != nil && c.like != "" {
				found = c
			}
			return found == nil
		})
	})
	what := ""
	if found != nil {
		what = strings.TrimSpace(found.like + " " + found.kind)
	} else if lock := kubernetesElection(&self); lock != nil {
		what = lock.Library + " " + lock.Kind
	}
	if what == "" {
		return nil
	}
	return refuse("mixed", "%v is in use (%s), and its holder would not see okapi lock: take another name", t.Name, what)
}

// contenders returns the queue in its order.
func (t *lockRequest) contenders() (all []contender) {
	scopes := []state.Scope{{Node: true, Below: t.Name.Path, Depth: 1}, {Node: true, Below: t.Name.Path + curatorLeases, Depth: 1}}
	if !t.Name.Node() {
		scopes = []state.Scope{{Below: t.Name.Key + "/"}}
	}
	t.data.Read(func(v state.View) {
		all = all[:0]
		internal := command.Caller{Protocol: command.Internal} // Contenders that the caller may not read count too.
		for i, scope := range scopes {
			state.Browse(v, &internal).Items(scope, func(it *state.Item) bool {
				p, ok := commonPlaceOf(state.Owned{Owner: it.Owner, Name: it.Name, Node: it.Node})
				// What is directly below the name blocks the lock, even if it is also the queue of a semaphore.
				if ok && (p.lock == t.Name || t.Name.Node() && i == 0) {
					all = append(all, contenderAt(p, it))
				}
				return true
			})
		}
	})
	decide(all)
	return all
}

// position finds the contender in the queue.
func (t *lockRequest) position(all []contender) (s api.LockPosition, found bool) {
	at := slices.IndexFunc(all, func(c contender) bool { return c.owner == t.id })
	if at < 0 {
		return s, false
	}
	s = api.LockPosition{Place: all[at].Contender, First: all[0].Contender, Ahead: at, Like: all[at].like}
	s.Place.Holds = at == 0 // It wants an exclusive lock.
	t.data.Read(func(v state.View) {
		if _, code := state.Browse(v, &t.caller).Item(all[0].name, all[0].node); code != state.OK {
			s.First.Label = "" // A contender may not read everything.
		}
	})
	return s, true
}

// exclusive has the mark of a contender that wants an exclusive lock, for each mark of the contenders that are there.
// Semaphores have none.
var exclusive = map[string]string{
	"": "", "lock-": "lock-", "latch-": "latch-", "__READ__": "__WRIT__", "__WRIT__": "__WRIT__", "__lock__": "__lock__", "__rlock__": "__lock__",
}

// layout returns the mark and the library for a new place. They must be like those of the other contenders. Contenders
// with different layouts do not see each other, so all of them would hold the lock.
func (t *lockRequest) layout(all []contender) (text, like string, err error) {
	if len(all) == 0 {
		return t.newLayout()
	}
	for i, c := range all {
		own, ok := exclusive[c.text]
		switch {
		case c.kind == api.Semaphore || !ok:
			return "", "", refuse("semaphore", "%v is a %s of %s: okapi lock cannot take a place there", t.Name, c.kind, c.like)
		case i > 0 && (own != text || c.like != like):
			return "", "", refuse("mixed",
				"those who contend for %v do it in several ways, and do not see each other: let all use the same kind of lock of one library", t.Name)
		}
		text, like = own, c.like
	}
	if t.Like != "" && t.Like != like {
		return "", "", refuse("mixed", "others contend for %v like %s, and would not see who does it like %s: leave out --like, or take another name",
			t.Name, like, t.Like)
	}
	return text, like, nil
}

// newLayout returns the mark and the library for a lock without contenders.
func (t *lockRequest) newLayout() (text, like string, err error) {
	like = cmp.Or(t.Like, api.Curator)
	switch {
	case !t.Name.Node() && (t.Like == "" || t.Like == api.Etcd):
		return "", api.Etcd, nil
	case t.Name.Node() && like == api.Kazoo:
		return "__lock__", like, nil
	case t.Name.Node() && like == api.Curator && t.Elects:
		return "latch-", like, nil
	case t.Name.Node() && like == api.Curator:
		return "lock-", like, nil
	}
	return "", "", refuse(api.CodeBadRequest, "nobody locks %v like %q: znodes are locked like curator or kazoo, and keys like etcd", t.Name, t.Like)
}

// take creates a place. Another request may have created it already.
func (t *lockRequest) take(ctx context.Context, mark, like string) error {
	name := t.Name.Key + "/" + strconv.FormatInt(t.id, 16)
	if t.Name.Node() {
		name = t.Name.Path + "/" + placeName(mark, like)
	}
	if p, ok := placeOf(state.Owned{Owner: t.id, Name: name + numberOf(t.Name.Node()), Node: t.Name.Node()}); !ok || p.lock != t.Name {
		// This lock would not find its own place either.
		return refuse(api.CodeBadRequest, "%v is no name for a lock: libraries take what is below it for something else", t.Name)
	}
	if !t.Name.Node() {
		result, err := t.data.Propose(ctx, t.caller, &command.Put{Key: name, Value: []byte(t.Label), Lease: t.id})
		if err == nil && result.Code != state.OK {
			err = t.refused(&result)
		}
		return err
	}
	create := command.Create{Path: name, Data: []byte(t.Label), Flags: command.FlagEphemeralSequential, TTL: command.NoTTL}
	var caller command.Caller
	var missing []string
	t.data.Read(func(v state.View) {
		caller = v.CallerInSession(&t.caller, t.id)
		missing, create.ACL = parents(v, t.Name.Path)
	})
	if len(missing) > 0 {
		return t.makeParents(ctx, missing, create.ACL, like)
	}
	result, err := t.data.Propose(ctx, caller, &create)
	switch {
	case err != nil:
		return err
	case result.Code == state.OK, result.Code == state.SequenceGap, result.Code == state.NoNode:
		// Another request was faster, or a parent has gone.
		return nil
	case result.Code == state.SessionExpired:
		return t.lost()
	}
	return t.refused(&result)
}

// numberOf returns the form of the number that the cluster adds to the name of a place.
func numberOf(node bool) string {
	if node {
		return strings.Repeat("0", sequenceDigits)
	}
	return ""
}

// placeName returns the name of a new znode without its number, in the form of the library.
func placeName(mark, like string) string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // Read never fails.
	if like == api.Kazoo {
		return hex.EncodeToString(b[:]) + mark
	}
	return fmt.Sprintf("_c_%x-%x-%x-%x-%x-%s", b[:4], b[4:6], b[6:8], b[8:10], b[10:], mark)
}

// parents returns the znodes that are missing down to a path, and the access list of the last one that exists. New
// znodes get the same list.
func parents(v state.View, path string) (missing []string, acl []command.ACL) {
	internal := command.Caller{Protocol: command.Internal}
	for {
		list, _, code := v.ACL(&internal, path)
		if code == state.OK {
			slices.Reverse(missing)
			return missing, list
		}
		missing = append(missing, path)
		path = path[:max(strings.LastIndexByte(path, '/'), 0)]
	}
}

// makeParents creates the znodes above a place. For Curator they are containers, which are deleted when they are empty.
func (t *lockRequest) makeParents(ctx context.Context, missing []string, acl []command.ACL, like string) error {
	flags := command.FlagPersistent
	if like == api.Curator {
		flags = command.FlagContainer
	}
	for _, path := range missing {
		var caller command.Caller
		t.data.Read(func(v state.View) { caller = v.CallerInSession(&t.caller, 0) })
		result, err := t.data.Propose(ctx, caller, &command.Create{Path: path, Data: []byte{}, ACL: acl, Flags: flags, TTL: command.NoTTL})
		if err != nil {
			return err
		}
		if result.Code != state.OK && result.Code != state.NodeExists && result.Code != state.NoNode {
			return t.refused(&result)
		}
	}
	return nil
}

// leave ends the session or lease. This removes the place too.
func (t *lockRequest) leave(ctx context.Context) error {
	for {
		caller, end := t.caller, command.Command(&command.LeaseRevoke{ID: t.id})
		if t.Name.Node() {
			end = &command.CloseSession{}
			t.data.Read(func(v state.View) { caller = v.CallerInSession(&t.caller, t.id) })
		}
		result, err := t.data.Propose(ctx, caller, end)
		switch {
		case err != nil:
			return err
		case result.Code == state.SequenceGap: // Another request was faster.
			continue
		case result.Code == state.OK, result.Code == state.SessionExpired, result.Code == state.LeaseNotFound:
			return nil
		}
		return t.refused(&result)
	}
}
