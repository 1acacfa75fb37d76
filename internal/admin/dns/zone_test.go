package dns

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

const web = "web" + suffix

// set changes the instances of web, and waits until a query would see that.
func (f *fakeSource) set(all ...api.Instance) {
	f.changes = map[string][]api.Instance{"web": all}
	time.Sleep(pauseMin)
}

func TestLastList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, source := newServer(map[string][]api.Instance{"web": many(4)})
		want(t, s, web, typeA, "10.0.0.0 10.0.0.1 10.0.0.2 10.0.0.3")
		source.set(many(3)...)
		want(t, s, web, typeA, "10.0.0.0 10.0.0.1 10.0.0.2")
		source.left = map[string]bool{"10.0.0.0:80": true}
		source.set()
		want(t, s, web, typeA, "10.0.0.1 10.0.0.2")
		time.Sleep(staleTime - time.Second)
		source.set(withStatus(up("10.0.0.1:80"), api.InstanceStarting))
		want(t, s, web, typeA, "10.0.0.2")
		time.Sleep(time.Second)
		want(t, s, web, typeA, noRecords)
		source.set()
		want(t, s, web, typeA, noName)
		if left := len(s.zone.table.Load().byLabel) + len(s.zone.instances); left > 0 {
			t.Errorf("%d services are left in memory", left)
		}
	})
}

func TestLastListEnds(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*fakeSource)
		want string
	}{
		"an instance registers": {func(f *fakeSource) { f.set(up("10.0.0.9:80")) }, "10.0.0.9"},
		"the rights end": {func(f *fakeSource) {
			f.left, f.changes = map[string]bool{"10.0.0.0:80": true}, map[string][]api.Instance{}
			time.Sleep(pauseMin)
		}, noName},
		"the time is over": {func(*fakeSource) { time.Sleep(staleTime) }, noName},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, source := newServer(map[string][]api.Instance{"web": many(1)})
				want(t, s, web, typeA, "10.0.0.0")
				source.set()
				want(t, s, web, typeA, "10.0.0.0")
				c.then(source)
				want(t, s, web, typeA, c.want)
			})
		})
	}
}

// TestOldListIsNotHeld: a list that was seen long ago may have ended long ago.
func TestOldListIsNotHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, source := newServer(map[string][]api.Instance{"web": many(1)})
		want(t, s, web, typeA, "10.0.0.0")
		time.Sleep(staleTime)
		source.set()
		want(t, s, web, typeA, noName)
	})
}

func TestSourceIsAskedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, source := newServer(map[string][]api.Instance{"web": many(1)})
		for range 1000 {
			want(t, s, web, typeA, "10.0.0.0")
			time.Sleep(time.Millisecond)
		}
		if time.Sleep(time.Hour); source.calls != 10 {
			t.Errorf("%d calls for a second of queries and an idle hour, want 10", source.calls)
		}
	})
}

func TestNoLastListOfAPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary := up("10.0.0.1:5432")
		primary.Layout, primary.Tags = api.LayoutPatroni, map[string]string{"role": "primary"}
		s, source := newServer(map[string][]api.Instance{"web": {primary}})
		want(t, s, web, typeA, "10.0.0.1")
		source.set()
		want(t, s, web, typeA, noName)
	})
}
