package telemetry

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

// TestSlowRequests: the log has requests that take longer than the limit. It has at most five lines a second, each with
// the number of slow requests.
func TestSlowRequests(t *testing.T) {
	var traffic Traffic
	var log strings.Builder
	now := time.Unix(1_700_000_000, 0)
	traffic.LogSlow(300*time.Millisecond, slog.New(slog.NewTextHandler(&log, nil)), func() time.Time { return now })
	if traffic.Wants(300*time.Millisecond) || !traffic.Wants(301*time.Millisecond) {
		t.Error("only what takes longer than 300 ms is slow")
	}
	ask := func(name, end string, took time.Duration) string {
		log.Reset()
		traffic.Note(Request{Protocol: ProtocolEtcd, Kind: "Range", Name: name, End: end, Client: "10.0.0.1", User: "shop", Took: took, Bytes: 7, AnswerBytes: 8})
		return log.String()
	}
	if got := ask("quick", "", 300*time.Millisecond); got != "" {
		t.Errorf("a quick request is logged: %s", got)
	}
	first := ask("a", "b", time.Second)
	for _, want := range []string{
		"request stats", "level=WARN", "protocol=etcd", "method=Range", "key=a", "range_end=b", "took=1s", "request_bytes=7", "answer_bytes=8", "remote=10.0.0.1", "slow=1",
		"user=shop",
	} {
		if !strings.Contains(first, want) {
			t.Errorf("the line lacks %s: %s", want, first)
		}
	}
	lines, told := 0, ""
	for range 1000 { // one each millisecond
		now = now.Add(time.Millisecond)
		if got := ask("c", "", time.Second); got != "" {
			lines, told = lines+1, got
		}
	}
	if lines != 5 || !strings.Contains(told, "slow=200") || strings.Contains(told, "range_end") {
		t.Errorf("a second has %d lines, the last is %s", lines, told)
	}
}
