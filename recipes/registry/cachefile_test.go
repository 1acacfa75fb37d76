package registry

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"
)

const goldenCache = "okapi-registry 1 5f7fd01c\n" + `{"origin":"o","time":"2026-01-02T03:04:05Z","instances":[` +
	`{"id":"a","address":"a:80","weight":7,"zone":"z","metadata":{"k":"v"},"status":"doubtful"}]}`

func TestCacheFileFormat(t *testing.T) {
	f := newCacheFile(filepath.Join(t.TempDir(), "new"), "web", "o")
	want := []Instance{{ID: "a", Address: "a:80", Weight: 7, Zone: "z", Metadata: map[string]string{"k": "v"}, Status: Doubtful}}
	when := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	if err := f.save(&snapshot{instances: want}, when); err != nil {
		t.Fatal(err)
	}
	if content, _ := os.ReadFile(f.path); string(content) != goldenCache {
		t.Errorf("file %q, want %q", content, goldenCache)
	}
	if got, err := f.load(); err != nil || !reflect.DeepEqual(got.instances, want) || !got.staleSince.Equal(when) {
		t.Errorf("loaded %+v (%v), want %+v of %v", got, err, want, when)
	}
}

func TestBadCacheFilesAreRefused(t *testing.T) {
	f := newCacheFile(t.TempDir(), "web", "o")
	refuse := func(f *cacheFile, content []byte) {
		t.Helper()
		if err := os.WriteFile(f.path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := f.load(); err == nil {
			t.Fatalf("%q: loaded %+v, want an error", content, got)
		}
	}
	for i := range len(goldenCache) {
		flipped := []byte(goldenCache)
		flipped[i] ^= 1
		refuse(f, flipped)
		refuse(f, []byte(goldenCache[:i]))
	}
	refuse(newCacheFile(t.TempDir(), "web", "another origin"), []byte(goldenCache))
	body := `{"origin":"o","instances":[{"id":"a","address":"a:80","weight":0,"status":"up"}]}`
	refuse(f, []byte(cacheHeader([]byte(body))+"\n"+body))
}

func TestConcurrentWritersDoNotMix(t *testing.T) {
	dir := t.TempDir()
	var wg sync.WaitGroup
	for writer := 1; writer <= 3; writer++ {
		wg.Go(func() {
			f := newCacheFile(dir, "web", "o")
			for range 10 {
				if err := f.save(&snapshot{instances: slices.Repeat(named(strconv.Itoa(writer)), 300*writer)}, time.Now()); err != nil {
					t.Error(err)
				}
				s, err := f.load()
				if err != nil {
					t.Error(err)
				} else if got := s.instances; got[0].ID != strconv.Itoa(len(got)/300) || got[len(got)-1].ID != got[0].ID {
					t.Errorf("loaded %d instances, want the list of one writer", len(got))
				}
			}
		})
	}
	wg.Wait()
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("files %v, want one", files)
	}
}

func TestOnlyOldLeftoversAreRemoved(t *testing.T) {
	f := newCacheFile(t.TempDir(), "web", "o")
	for suffix, age := range map[string]time.Duration{"": 2 * time.Hour, ".tmp1": 2 * time.Hour, ".tmp2": 0} {
		os.WriteFile(f.path+suffix, nil, 0o600)
		os.Chtimes(f.path+suffix, time.Time{}, time.Now().Add(-age))
	}
	f.removeLeftovers()
	if got, _ := filepath.Glob(f.path + "*"); !slices.Equal(got, []string{f.path, f.path + ".tmp2"}) {
		t.Errorf("files %v, want the list and the new temporary file", got)
	}
}
