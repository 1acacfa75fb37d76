package foreign

import (
	"bufio"
	"cmp"
	"context"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// metrics are the values at /metrics, by their names with labels.
type metrics map[string]float64

// readMetrics reads the metrics of a server.
func readMetrics(ctx context.Context, s Server) (metrics, error) {
	body, err := httpGet(ctx, s, "/metrics")
	if err != nil {
		return nil, err
	}
	defer body.Close()
	all, lines := metrics{}, bufio.NewScanner(body)
	for lines.Scan() {
		cut := strings.LastIndexByte(lines.Text(), ' ')
		if cut < 0 || strings.HasPrefix(lines.Text(), "#") {
			continue
		}
		if value, err := strconv.ParseFloat(lines.Text()[cut+1:], 64); err == nil {
			all[lines.Text()[:cut]] = value
		}
	}
	return all, lines.Err()
}

var (
	// unaryCall matches the metrics of requests that have one answer.
	unaryCall  = regexp.MustCompile(`^grpc_server_(handled_total|handling_seconds_sum)\{.*grpc_method="(\w+)".*grpc_type="unary"`)
	ownRequest = []string{"Status", "MemberList"} // okapi makes them to find the servers.
)

// Traffic implements admin.ForeignServers. An etcd only counts the requests of each kind. It has their durations if it
// was started with --metrics=extensive.
func (e *etcd) Traffic(ctx context.Context, server string, length time.Duration) (t api.Traffic, err error) {
	at, began := e.options.server(server), time.Now()
	before, err := readMetrics(ctx, at)
	if err != nil {
		return t, admin.Refuse(http.StatusNotImplemented, "no-metrics",
			"an etcd says only in its metrics what clients ask for, and they cannot be read here: "+err.Error())
	}
	if !wait.Sleep(ctx, length) {
		return t, ctx.Err()
	}
	after, err := readMetrics(ctx, at)
	if err != nil {
		return t, err
	}
	t.Seconds = time.Since(began).Seconds()
	tallies := map[string]*api.Tally{}
	for name, value := range after {
		m := unaryCall.FindStringSubmatch(name)
		if m == nil || value == before[name] || slices.Contains(ownRequest, m[2]) {
			continue
		}
		one := tallies[m[2]]
		if one == nil {
			one = &api.Tally{Protocol: "etcd", Name: strings.ToLower(m[2])}
			tallies[m[2]] = one
		}
		if m[1] == "handled_total" {
			one.Count += int64(value - before[name])
		} else {
			one.TotalMS += (value - before[name]) * 1000
		}
	}
	for _, one := range tallies {
		t.Requests = append(t.Requests, *one)
	}
	slices.SortFunc(t.Requests, func(a, b api.Tally) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(a.Name, b.Name))
	})
	return t, nil
}
