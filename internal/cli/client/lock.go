package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// ErrLost says that a place in the queue of a lock is lost. Another client may hold the lock.
var ErrLost = errors.New("the lock is lost")

// LockPlace is a place in the queue of a lock. Its requests go to any member that answers. Each answered request keeps
// the place for its TTL, counted from when the request was sent.
//
// So the client needs only its own clock. Even without a connection it knows when others may get the lock. Use one
// request at a time.
type LockPlace struct {
	client    *Client
	request   api.LockRequest
	now       func() time.Duration
	keptUntil atomic.Int64 // until when the place is kept, by now
	// lastEndpoint is the endpoint that has answered last.
	lastEndpoint string
	// timeouts counts those of each endpoint since its last answer.
	timeouts map[string]int
	// Position is the last answer.
	Position api.LockPosition
}

// Queue prepares to contend for a lock. In t it needs Name, TTLMS, Like, Elects and Label. now is a clock that goes on
// while the machine sleeps.
func (c *Client) Queue(t api.LockRequest, now func() time.Duration) *LockPlace {
	p := &LockPlace{client: c, request: t, now: now, timeouts: map[string]int{}}
	p.newOwner()
	return p
}

// newOwner draws a new owner id and password.
func (p *LockPlace) newOwner() {
	var b [8 + 16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[0] = b[0]&0x7f | 0x40
	p.request.Owner, p.request.Password, p.request.Begin = hex.EncodeToString(b[:8]), hex.EncodeToString(b[8:]), true
	p.request.Holds, p.request.First = false, ""
}

// KeptFor returns how long the place is certainly kept from now on. If the result is not positive, the place may be
// lost.
func (p *LockPlace) KeptFor() time.Duration { return time.Duration(p.keptUntil.Load()) - p.now() }

// ttl is how long the place is kept after the last answered request.
func (p *LockPlace) ttl() time.Duration { return time.Duration(p.request.TTLMS) * time.Millisecond }

// A member may wait for a change during one waitPart-th of the TTL, and its answer may come one latePart-th of the TTL
// later. The last confirmed request was sent one wait earlier. So if the member hangs, half of the TTL is left to ask
// another one, and to end a command.
const (
	waitPart = 8
	latePart = 4
)

// Next waits for a change: the lock gets another holder, or this client begins or ceases to hold it. It returns false
// if there was no change within a part of the TTL. The error is ErrLost, or a Problem if the members refuse the
// request.
func (p *LockPlace) Next(ctx context.Context) (changed bool, err error) {
	longPoll := p.ttl() / waitPart
	if p.request.Begin {
		longPoll = 0 // the first answer counts as a change
	}
	for {
		err := p.ask(ctx, longPoll)
		var problem Problem
		switch {
		case ctx.Err() != nil:
			return false, ctx.Err()
		case err == nil:
			s := &p.Position
			changed = s.Place.Holds != p.request.Holds || s.First.Name.String() != p.request.First
			p.request.Begin, p.request.Holds, p.request.First = false, s.Place.Holds, s.First.Name.String()
			return changed, nil
		case errors.As(err, &problem) && problem.Code == api.CodeLost:
			return false, fmt.Errorf("%w: %w", ErrLost, problem)
		case errors.As(err, &problem), p.keptUntil.Load() == 0:
			return false, err
		}
		longPoll = 0 // keeping the place comes first
		if !wait.Sleep(ctx, p.ttl()/100) {
			return false, ctx.Err()
		}
	}
}

// ask sends the request to one endpoint after the other until one answers.
func (p *LockPlace) ask(ctx context.Context, wait time.Duration) (err error) {
	late := p.ttl() / latePart
	if p.request.Leave {
		late = min(late, leaveTime*3/4) // The rest is for another member.
	}
	for _, endpoint := range p.endpoints() {
		sent := p.now()
		p.request.WaitMS = wait.Milliseconds()
		if err = p.send(ctx, endpoint, wait+late); err == nil {
			p.keptUntil.Store(int64(sent + p.ttl()))
			p.lastEndpoint = endpoint
			delete(p.timeouts, endpoint)
			return nil
		}
		if p.now()-sent > wait+late/2 { // The clock may be coarse.
			p.timeouts[endpoint]++
		}
		var problem Problem
		if errors.As(err, &problem) && problem.Code != api.CodeTimeout && problem.Code != api.CodeUnknownOutcome || ctx.Err() != nil {
			return err
		}
		wait = 0 // keeping the place comes first
	}
	// Only other requests find out whether this is a ZooKeeper or an etcd. Then the answer says what helps.
	if p.keptUntil.Load() == 0 && !p.client.IsForeign() {
		_ = p.client.Get(ctx, "members", nil, new(json.RawMessage)) // Only the server's kind matters.
		if p.client.IsForeign() {
			return p.ask(ctx, 0)
		}
	}
	return fmt.Errorf("%w at %s (%v): check --endpoints", ErrNoAnswer, p.client.Endpoints, err)
}

// endpoints returns the endpoints to try, beginning with the one that has answered last. Besides the given ones, these
// are members that the cluster has named, in its order. They are used with the same scheme, so that the password is as
// safe as before. Endpoints that have timed out come last.
func (p *LockPlace) endpoints() []string {
	given := p.client.Addresses()
	if len(given) == 0 || p.lastEndpoint == "" {
		return given
	}
	all := []string{p.lastEndpoint}
	if at := slices.Index(given, p.lastEndpoint); at >= 0 {
		all = slices.Concat(given[at:], given[:at]) // The advertised URLs may be unreachable, as behind NAT.
	}
	_, base := p.client.clientFor(given[0])
	scheme, _, _ := strings.Cut(base, "://")
	for _, url := range slices.Concat(p.Position.Members, given) {
		if (strings.HasPrefix(url, scheme+"://") || slices.Contains(given, url)) && !slices.Contains(all, url) {
			all = append(all, url)
		}
	}
	slices.SortStableFunc(all, func(a, b string) int { return p.timeouts[a] - p.timeouts[b] })
	return all
}

func (p *LockPlace) send(ctx context.Context, endpoint string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := p.client.send(ctx, http.MethodPost, endpoint, "lock", &p.request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(&p.Position)
}

// Again takes a new place, after this client has lost its place while it waited.
func (p *LockPlace) Again() { p.newOwner() }

// leaveTime is how long Leave may take. After that, the place ends with its TTL.
const leaveTime = 5 * time.Second

// Leave gives up the place.
func (p *LockPlace) Leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	p.request.Leave = true
	return p.ask(ctx, 0)
}
