package tool

import (
	"strings"
	"testing"
)

// TestPasswordInAccessList: with a password in place of its hash, an access list would lock everybody out. The error
// has the right entry.
func TestPasswordInAccessList(t *testing.T) {
	t.Parallel()
	const right = "digest:ann:7RJfAeIvrl4zdj6sS2fXrQHDvHM=:cdrwa"
	for entry, refused := range map[string]bool{
		right: false, "digest:ann:" + strings.Repeat("A", 43) + "=:r": false, "world:anyone:r": false, "ip:fd00::1:r": false, "auth::cdrwa": false,
		"digest:ann:secret:cdrwa": true, "digest:ann:x:cdrwa": true, "digest:ann:cdrwa": true,
	} {
		if _, err := parseACL(entry); refused != (err != nil) {
			t.Errorf("%s: %v", entry, err)
		}
	}
	if _, err := parseACL("digest:ann:secret:cdrwa"); err == nil || !strings.Contains(err.Error(), "write digest:ann:") {
		t.Fatal(err)
	} else if _, entry, _ := strings.Cut(err.Error(), "write "); entry != right {
		t.Errorf("the error has %s, want %s", entry, right)
	}
}
