package tool

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// TestReadSize: a size may have a unit.
func TestReadSize(t *testing.T) {
	for text, want := range map[string]string{"": "", "7": "7", "1k": "1024", "1K": "1024", "2M": "2097152", "1G": "1073741824", "1KB": "1000"} {
		if got, err := readSize(text); err != nil || got != want {
			t.Errorf("--larger %s is %s, %v, want %s", text, got, err, want)
		}
	}
}

// TestProgressText: the rest of the time is estimated only if the whole is known.
func TestProgressText(t *testing.T) {
	p := progress{verb: "done"}
	for _, c := range []struct {
		done, total int
		want        string
	}{{0, 10, "done 0"}, {1, 10, "done 1 of 10 (10 %), 18s left"}, {10, 10, "done 10 of 10 (100 %), 0s left"}, {11, 10, "done 11"}, {5, 0, "done 5"}} {
		if got := p.text(c.done, c.total, 2*time.Second); got != c.want {
			t.Errorf("%d of %d: %s, want %s", c.done, c.total, got, c.want)
		}
	}
}

// TestEditedName: the file for the editor has the end of the item's name, in characters that every file system has.
func TestEditedName(t *testing.T) {
	long := "x"
	for len(long) < editedNameMax {
		long += "y"
	}
	for name, want := range map[api.Name]string{
		{Path: "/app/limits.yaml"}: "limits.yaml", {Path: "/azAZ09-_."}: "azAZ09-_.", {Key: "dir/`a{z@A[Z"}: "_a_z_A_Z", {Key: "0:9,1"}: "0_9_1", {Path: "/"}: "value", {}: "value", {Path: "/..ä"}: "value", {Path: "/" + long}: long, {Path: "/a" + long}: long,
	} {
		if got := editedName(name); got != want {
			t.Errorf("%v is edited as %s, want %s", name, got, want)
		}
	}
}
