package load

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
)

// someData returns keys with small numbers, so that requests are easy to read.
func someData() Data {
	d := Data{Prefix: "t/", Keys: 25, KeyBytes: 4, ValueBytes: 3, Page: 10, Parents: 3, Draw: Sequential(25), Stale: true, Lease: 100}
	d.prepare()
	return d
}

// TestMessages checks that this package encodes requests like etcd's own messages.
func TestMessages(t *testing.T) {
	d, seen := someData(), 0
	check := func(name string, body []byte, got, want proto.Message) {
		t.Helper()
		seen++
		if err := proto.Unmarshal(body, got); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	for _, w := range Workloads() {
		var r Request
		if w.ZooKeeper {
			continue
		}
		switch w.make(&d, 11, &r); r.Kind {
		case Put:
			check(w.Name, addPut(nil, &r), new(etcdserverpb.PutRequest), &etcdserverpb.PutRequest{Key: r.Key, Value: r.Value})
		case Get, Range:
			check(w.Name, addRange(nil, &r), new(etcdserverpb.RangeRequest), &etcdserverpb.RangeRequest{Key: r.Key, RangeEnd: r.End, Limit: int64(r.Limit), Serializable: true})
		case DeleteRange:
			check(w.Name, addRange(nil, &r), new(etcdserverpb.DeleteRangeRequest), &etcdserverpb.DeleteRangeRequest{Key: r.Key})
		case Txn:
			check(w.Name, addTxn(nil, &r), new(etcdserverpb.TxnRequest), stockTxn(&r))
		case Grant:
			check(w.Name, addGrant(nil, &r), new(etcdserverpb.LeaseGrantRequest), &etcdserverpb.LeaseGrantRequest{TTL: 600, ID: 111})
		case KeepAlive:
			check(w.Name, addLease(nil, &r), new(etcdserverpb.LeaseKeepAliveRequest), &etcdserverpb.LeaseKeepAliveRequest{ID: 111})
		}
	}
	check("a watch", addWatch(nil, &Request{Key: []byte("k")}), new(etcdserverpb.WatchRequest), &etcdserverpb.WatchRequest{
		RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: &etcdserverpb.WatchCreateRequest{Key: []byte("k")}},
	})
	if seen != 11 {
		t.Errorf("%d kinds of requests were looked at, want 11", seen)
	}
}

// TestRequests checks which requests each workload makes, by their numbers. A new key must come after the existing
// ones.
func TestRequests(t *testing.T) {
	var got []string
	for _, w := range Workloads() {
		p := Plan{Data: someData(), Mix: []Share{{w, 1}}}
		for _, n := range []int64{0, 2} {
			var r Request
			p.make(n, 1, &r)
			line := fmt.Sprintf("%s of %s %d: %s", w.Name, map[bool]string{false: "etcd", true: "ZooKeeper"}[w.ZooKeeper], n, r.Key)
			if len(r.End) > 0 {
				line += fmt.Sprintf(" to %s", r.End)
			}
			if r.Want > 0 || r.Limit > 0 {
				line += fmt.Sprintf(", wants %d of %d", r.Want, r.Limit)
			}
			for _, w := range r.Batch {
				line += fmt.Sprintf(", %s", w.Key)
			}
			if r.ID != 0 {
				line += fmt.Sprintf("lease %d", r.ID)
			}
			got = append(got, line)
		}
	}
	const want = `
put of etcd 0: t/000000000
put of etcd 2: t/000000002
get of etcd 0: t/000000000
get of etcd 2: t/000000002
txn of etcd 0: t/000000000, t/000000000, t/000000001
txn of etcd 2: t/000000002, t/000000002, t/000000003
kube of etcd 0: t/000000025, t/000000025
kube of etcd 2: t/000000027, t/000000027
range of etcd 0: t/000000000 to t/000000010, wants 10 of 0
range of etcd 2: t/000000002 to t/000000012, wants 10 of 0
list of etcd 0: t/000000000 to t/000000025, wants 10 of 10
list of etcd 2: t/000000020 to t/000000025, wants 5 of 10
delete of etcd 0: t/000000000
delete of etcd 2: t/000000002
lease of etcd 0: lease 125
lease of etcd 2: lease 127
keep-alive of etcd 0: lease 100
keep-alive of etcd 2: lease 102
watch of etcd 0: t/000000000
watch of etcd 2: t/000000002
create of ZooKeeper 0: /t/0001/000000025
create of ZooKeeper 2: /t/0000/000000027
set of ZooKeeper 0: /t/0000/000000000
set of ZooKeeper 2: /t/0002/000000002
get of ZooKeeper 0: /t/0000/000000000
get of ZooKeeper 2: /t/0002/000000002
children of ZooKeeper 0: /t/0000, wants 9 of 0
children of ZooKeeper 2: /t/0002, wants 8 of 0
delete of ZooKeeper 0: /t/0000/000000000
delete of ZooKeeper 2: /t/0002/000000002
watch of ZooKeeper 0: /t/0000/000000000
watch of ZooKeeper 2: /t/0002/000000002
sessions of ZooKeeper 0: /t/0000/000000000
sessions of ZooKeeper 2: /t/0002/000000002
`
	if diff := cmp.Diff(strings.Split(strings.TrimSpace(want), "\n"), got); diff != "" {
		t.Errorf("(-want +got):\n%s\n%s", diff, strings.Join(got, "\n"))
	}
}

// TestResult checks that Failed returns the most frequent error. If several are equally frequent, it returns the first
// one by name. The rate must use the measured time.
func TestResult(t *testing.T) {
	r := Result{Times: make([]Histogram, 2), Elapsed: 2 * time.Second, Errors: map[string]int64{"b": 3, "a": 3, "c": 1}}
	for i := range 10 {
		r.Times[i%2].Add(time.Duration(i) * time.Millisecond)
	}
	n, why := r.Failed()
	all := r.All()
	if n != 7 || why != "a" || r.Rate(10) != 5 || all.Count() != 10 || all.Mean() != 4500*time.Microsecond || all.Longest() != 9*time.Millisecond || all.CountUpTo(4*time.Millisecond) != 5 || all.CountUpTo(0) != 1 {
		t.Errorf("%d failed of %s, %v a second, %d in all, mean %v, longest %v, %d within 4 ms, %d within none", n, why, r.Rate(10), all.Count(), all.Mean(), all.Longest(), all.CountUpTo(4*time.Millisecond), all.CountUpTo(0))
	}
	var tally tally
	for i := range 12 {
		tally.fail(errors.New(strings.Repeat("x", i+1)))
	}
	tally.fail(errors.New("x"))
	if tally.errs["x"] != 2 || tally.errs["other errors"] != 2 || len(tally.errs) != causes+1 {
		t.Errorf("errors of many kinds are %v", tally.errs)
	}
	if names := [][]byte{addNumber(nil, 7, 3), addNumber([]byte("a"), 1234, 3)}; !bytes.Equal(names[0], []byte("007")) || !bytes.Equal(names[1], []byte("a234")) {
		t.Errorf("numbers are written as %q", names)
	}
}
