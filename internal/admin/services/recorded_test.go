package services

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func TestRecordedEntries(t *testing.T) {
	text, err := os.ReadFile("testdata/recorded.txt")
	if err != nil {
		t.Fatal(err)
	}
	for store := range strings.SplitSeq(string(text), "\n\n") {
		source, entries, want := parseRecording(t, store)
		got := map[string]string{}
		for _, s := range source.find(entries) {
			for _, in := range s.Instances {
				got[in.Name.String()] = fmt.Sprintf("%s %s %v %t", s.Layout, s.DNSLabel, in.Endpoints, in.Status == api.InstanceUp)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%.40s (-want +got)\n%s", store, diff)
		}
	}
}

func parseRecording(t *testing.T, text string) (source items, entries []Entry, want map[string]string) {
	source, want = items{}, map[string]string{}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var name, value, shown string
		var lease int64
		if _, err := fmt.Sscanf(line, "%q %d %q %q", &name, &lease, &value, &shown); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		e := entryAt(name, value)
		if source[name], e.Owner = value, lease; lease != 0 {
			entries = append(entries, e)
		}
		if shown != "" {
			want[name] = shown
		}
	}
	return source, entries, want
}
