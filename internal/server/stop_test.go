package server

import (
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestLeaderTransfersAtStop checks that the others have a leader, and accept a write, as soon as their leader has
// stopped. Its idle clients do not delay that.
func TestLeaderTransfersAtStop(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newTrio(t)
		for _, await := range []func(){c.start(0), c.start(1), c.start(2)} {
			await()
		}
		leader := 0
		var clients [3]pb.KVClient
		for i, address := range c.clients {
			conn := dialEtcd(t, address)
			defer conn.Close()
			clients[i] = pb.NewKVClient(conn)
			status, err := pb.NewMaintenanceClient(conn).Status(t.Context(), &pb.StatusRequest{})
			if err != nil {
				t.Fatal(err)
			}
			if status.GetLeader() == status.GetHeader().GetMemberId() {
				leader = i
			}
		}
		defer c.stop[(leader+1)%3]()
		defer c.stop[(leader+2)%3]()

		start := time.Now()
		c.stop[leader]()
		_, err := clients[(leader+1)%3].Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		const most = 30 * time.Millisecond // of simulated time. Without a transfer, the fastest election takes longer.
		if took := time.Since(start); err != nil || took > most {
			t.Errorf("the stop and a write took %v (%v), want at most %v", took, err, most)
		}
	})
}
