package registry

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

func mustRegister(t *testing.T, r *Registry, opts *RegisterOptions) *Registration {
	t.Helper()
	reg, err := r.Register(t.Context(), "web", Instance{ID: "a", Address: "a:80"}, opts)
	if err != nil {
		t.Fatal(err)
	}
	return reg
}

func TestRegisterRefusesMistakes(t *testing.T) {
	r := newFakeGroup().registry(t, nil)
	mustRegister(t, r, nil)
	for want, in := range map[string]Instance{
		"not host:port":      {},
		"clients can reach":  {Address: "[::]:80"},
		"no port":            {Address: "b:0"},
		"letters, digits":    {ID: "x/y", Address: "b:80"},
		"weight":             {Address: "b:80", Weight: -1},
		"status":             {Address: "b:80", Status: Doubtful},
		"bytes":              {Address: "b:80", Metadata: map[string]string{"k": strings.Repeat("x", entryBytesMax)}},
		"already registered": {ID: "a", Address: "b:80"},
	} {
		if _, err := r.Register(t.Context(), "web", in, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one with %q", err, want)
		}
	}
	if _, err := r.Register(t.Context(), "web", Instance{Address: "[::1]:80"}, nil); err != nil {
		t.Errorf("an IPv6 address as the ID: %v", err)
	}
}

func TestCheckSetsTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil)
		var healthy, hangs atomic.Bool
		reg := mustRegister(t, r, &RegisterOptions{Check: func(ctx context.Context) error {
			if hangs.Load() {
				<-ctx.Done()
				return ctx.Err()
			}
			if !healthy.Load() {
				return errors.New("ill")
			}
			return nil
		}})
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			wantList(t, r, want, FromServers)
		}
		after(time.Minute, "a=starting")
		healthy.Store(true)
		after(time.Second, "a")
		healthy.Store(false)
		after(10*time.Second, "a")
		after(5*time.Second, "a=down")
		healthy.Store(true)
		after(5*time.Second, "a")

		reg.Update(t.Context(), func(in *Instance) { in.Status = Draining })
		after(time.Minute, "a=draining")
		reg.Update(t.Context(), func(in *Instance) { in.Status = Up })
		hangs.Store(true)
		after(time.Minute, "a=down")

		// Checks go on without the servers.
		g.setGone(true)
		hangs.Store(false)
		time.Sleep(time.Minute)
		healthy.Store(false)
		time.Sleep(time.Minute)
		g.setGone(false)
		after(0, "a=down")
	})
}

func TestUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, r := watched(t, nil)
		reg := mustRegister(t, r, nil)
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() { reg.Update(t.Context(), func(in *Instance) { in.Weight++; in.Metadata["k"] = "v" }) })
		}
		wg.Wait()
		for _, change := range []func(*Instance){
			func(in *Instance) { in.ID = "b" },
			func(in *Instance) { in.Metadata["k"], in.Weight = "bad", -1 },
		} {
			if reg.Update(t.Context(), change) == nil {
				t.Error("a bad change was accepted")
			}
		}
		reg.Update(t.Context(), func(in *Instance) { in.Zone = "z" })
		if got := wantList(t, r, "a", FromServers).Instances[0]; got.Weight != 150 || got.Metadata["k"] != "v" || got.Zone != "z" {
			t.Errorf("instance %+v, want weight 150, k=v and zone z", got)
		}
	})
}

func TestLeaveInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, r := watched(t, nil)
		reg := mustRegister(t, r, nil)
		left := make(chan error)
		go func() { left <- reg.Leave() }()
		time.Sleep(graceDefault - time.Millisecond)
		wantList(t, r, "a=draining", FromServers)
		if err := reg.Update(t.Context(), func(*Instance) {}); !errors.Is(err, recipes.ErrClosed) {
			t.Errorf("Update while leaving: %v, want ErrClosed", err)
		}
		if err := errors.Join(<-left, reg.Leave()); err != nil {
			t.Error(err)
		}
		wantList(t, r, "", FromServers)
		mustRegister(t, r, nil)
	})
}

func TestCloseDrainsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil)
		mustRegister(t, r, nil)
		go r.Close()
		time.Sleep(closeGrace - time.Millisecond)
		if members, _, _ := g.state(); len(members) != 1 || !strings.Contains(string(members[0].Value), `"draining"`) {
			t.Errorf("the entries are %v, want one that is draining", members)
		}
		time.Sleep(time.Second)
	})
}

func TestLeaveAndCloseWithoutServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil)
		reg := mustRegister(t, r, nil)
		if _, err := r.Register(t.Context(), "web", Instance{Address: "b:80"}, nil); err != nil {
			t.Fatal(err)
		}
		g.setGone(true)
		if err := reg.Leave(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Leave: %v, want the deadline", err)
		}
		time.AfterFunc(time.Minute, func() { r.Close() })
		if _, err := r.Register(t.Context(), "web", Instance{Address: "c:80"}, nil); !errors.Is(err, recipes.ErrClosed) {
			t.Errorf("Register during Close: %v, want ErrClosed", err)
		}
		time.Sleep(time.Minute)
		if members, _, _ := g.state(); len(members) != 0 {
			t.Errorf("%d entries are kept, want none", len(members))
		}
	})
}

func TestReadyMadeChecks(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/ill":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/moved":
			http.Redirect(w, req, "/", http.StatusFound)
		}
	}))
	defer server.Close()
	for path, healthy := range map[string]bool{"/": true, "/ill": false, "/moved": false} {
		if err := HTTPCheck(server.URL + path)(t.Context()); (err == nil) != healthy {
			t.Errorf("%s: %v, want healthy = %v", path, err, healthy)
		}
	}
	check := TCPCheck(server.Listener.Addr().String())
	if err := check(t.Context()); err != nil {
		t.Errorf("TCP: %v", err)
	}
	server.Close()
	if check(t.Context()) == nil {
		t.Error("TCP: a closed port passes")
	}
}
