package server

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/server/boot"
)

// --check names each damaged file that a start would refuse, and changes none.
func TestCheckFindsDamage(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newSite(t, "serve", 1)
		a := s.machines[0]
		a.alone()
		a.write()
		s.down(a)
		for _, pattern := range []string{"snap/*.snap", "wal/*.wal", "okapi.origin", "okapi.founders", "okapi.peers"} {
			cfg := a.config()
			cfg.DataDir = a.copyDisk()
			name := filepath.Join(cfg.DataDir, pattern)
			if matches, _ := filepath.Glob(name); len(matches) > 0 {
				name = matches[0]
			}
			must(t, os.WriteFile(name, []byte("damage"), 0o600))
			writeFile(t, filepath.Join(cfg.DataDir, "snap/0000000000000002-0000000000000009.snap.tmp"), nil)
			before := filesIn(t, cfg.DataDir)
			found, _ := boot.Check(cfg)
			if text := fmt.Sprint(found); !strings.Contains(text, name) || !maps.Equal(before, filesIn(t, cfg.DataDir)) {
				t.Errorf("%s is damaged, and the check finds %s, or changes files", pattern, text)
			}
		}
		if found, _ := boot.Check(a.config()); strings.Contains(fmt.Sprint(found), a.disk) {
			t.Errorf("nothing is damaged, and the check finds %v", found)
		}
	})
}
