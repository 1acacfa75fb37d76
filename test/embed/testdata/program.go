// This program uses both packages embed with etcd's client. It fails if they have changed the process.
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/embed"
	_ "github.com/okapi-kv/okapi/embed/etcd/embed"
)

func main() {
	m := must(embed.New(embed.WithFlag("enable-pprof", "true")))
	defer m.Close()
	ctx, client := context.Background(), must(clientv3.NewFromURL(m.EtcdAddr()))
	defer client.Close()
	lease := must(client.Grant(ctx, 600)).ID
	must(client.Txn(ctx).If(clientv3.Compare(clientv3.Version("a"), "=", 0)).Then(clientv3.OpPut("a", "b", clientv3.WithLease(lease))).Commit())
	if got := <-client.Watch(ctx, "a", clientv3.WithRev(1)); string(got.Events[0].Kv.Value) != "b" {
		log.Fatalf("watch: %v, want b", got)
	}
	if _, err := client.Get(ctx, "a", clientv3.WithRev(1000)); !errors.Is(err, rpctypes.ErrFutureRev) {
		log.Fatalf("%v, want %v", err, rpctypes.ErrFutureRev)
	}
	for _, path := range []string{"/debug/pprof/heap", "/debug/vars"} {
		if answer := must(http.Get(m.URL() + path)); answer.StatusCode != http.StatusOK {
			log.Fatalf("%s of the member: %s", path, answer.Status)
		}
	}

	if _, pattern := http.DefaultServeMux.Handler(must(http.NewRequest("GET", "/debug/pprof/", nil))); pattern != "" {
		log.Fatalf("http.DefaultServeMux has %s", pattern)
	}
	flag.VisitAll(func(f *flag.Flag) { log.Fatalf("the program has the flag %s", f.Name) })
	for _, family := range must(prometheus.DefaultGatherer.Gather()) {
		if name := family.GetName(); !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") {
			log.Fatalf("the default registry has %s", name)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}
