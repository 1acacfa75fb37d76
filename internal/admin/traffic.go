package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

const (
	trafficTime    = 2 * time.Second
	trafficTimeMax = time.Minute
	// trafficNames is how many names and clients are listed.
	trafficNames = 50
	// trafficLargest is how many more are listed for their bytes.
	trafficLargest = 10
)

// trafficOf records the requests of clients for a while, and answers with the result.
func (d handlers) trafficOf(t *telemetry.Traffic) serve {
	return func(w http.ResponseWriter, r *http.Request, caller command.Caller) {
		took, err := trafficTimeOf(r.URL)
		if err != nil {
			answerBadRequest(w, err)
			return
		}
		look, began := t.Begin(), time.Now()
		timer := time.NewTimer(took)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-r.Context().Done():
		}
		t.End(look)
		out := wireTraffic(look, time.Since(began))
		d.redactTraffic(&out, &caller)
		answer(w, http.StatusOK, out)
	}
}

// trafficTimeOf returns how long a request wants to record.
func trafficTimeOf(request *url.URL) (time.Duration, error) {
	text := cmp.Or(request.Query().Get("for"), trafficTime.String())
	took, err := time.ParseDuration(text)
	if err != nil || took <= 0 || took > trafficTimeMax {
		return 0, fmt.Errorf("for %q: want a time span up to %v, such as 2s", text, trafficTimeMax)
	}
	return took, nil
}

func wireTraffic(l *telemetry.TrafficSample, took time.Duration) api.Traffic {
	out := api.Traffic{Seconds: took.Seconds(), Requests: busiest(l.Kinds), Names: busiest(l.Names), Clients: busiest(l.Clients)}
	for i := range out.Names {
		out.Names[i].Name = ItemName(out.Names[i].Protocol, out.Names[i].Name)
	}
	for _, r := range l.Slowest {
		out.Slowest = append(out.Slowest, api.Request{
			Protocol: r.Protocol,
			Kind:     r.Kind,
			Name:     ItemName(r.Protocol, r.Name),
			Client:   r.Client,
			TookMS:   milliseconds(r.Took),
		})
	}
	return out
}

// ItemName returns the name of a znode or key in the form that other requests accept.
func ItemName(door, name string) string {
	if door != telemetry.ProtocolEtcd || name == "" || name == telemetry.Others {
		return name
	}
	return api.Name{Key: name}.String()
}

// busiest returns the groups with the most requests, and then the others with the most bytes.
func busiest(all map[telemetry.TallyKey]*telemetry.Tally) (most []api.Tally) {
	for key, t := range all { // The order does not matter: they are sorted below.
		most = append(most, api.Tally{
			Protocol:  key.Protocol,
			Name:      telemetry.Short(key.Name),
			Count:     t.Count,
			Bytes:     t.Bytes,
			TotalMS:   milliseconds(t.Total),
			LongestMS: milliseconds(t.Longest),
		})
	}
	slices.SortFunc(most, func(a, b api.Tally) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Name, b.Name))
	})
	if len(most) <= trafficNames {
		return most
	}
	slices.SortStableFunc(most[trafficNames:], func(a, b api.Tally) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return most[:min(len(most), trafficNames+trafficLargest)]
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
