package harness

import (
	"errors"
	"os"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/testcache"
)

// The commits that operators run: the newest of feature levels 2, 4, 5, 6, 7 and 8.
const (
	SecondLevel     = "4061f9778ab28a0daaeb85998466dc38954358f7"
	FourthLevel     = "b7a9a5e63a9e6131c11afa2541d88f9c6553bbd6"
	FifthLevel      = "9b64e63ee95a7540bb29e1f8c0530cdc60157e2b"
	SixthLevel      = "f7c5af47e7895ec4fbef4c71586f68601575910f"
	SeventhLevel    = "791f11702b5c0d4eebcc6b490668818f9d1fb589"
	EighthLevel     = "c3ce8ab7a073d355082fed8d1e1d0bd87061cc6c"
	NinthLevel      = "f9c60a249dd12a8a63e9fe7efb3c22e769b541d2"
	TenthLevel      = "6d4477438fee2ccd91c17b66761385d558e42746"
	EleventhLevel   = "ef1d5a5107ebb09020b1c56fbdcb2632608b2385"
	TwelfthLevel    = "4af811961d88191399b2061fd5933a1741c725a3"
	ThirteenthLevel = "5988bd6f07f203767f865ecf348e3a70380a64d3"
	FourteenthLevel = "24ddef2d0bf0325dba9e760198081719749ae0fb"
	FifteenthLevel  = "ff1c3a879a246c26d14f348abc0af77e43e6895d"
	SixteenthLevel  = "d43fb87b43b1c53c45f79d1dadc730ac7e157730"

	// NewestRelease is the last of them.
	NewestRelease = SixteenthLevel
)

// ReleasedProgram returns the program of a released commit. It is built once from the history of this clone, and kept
// in the user's cache. Without that commit it skips the test, except in CI.
func ReleasedProgram(t testing.TB, commit string) string {
	t.Helper()
	root, err := ProjectRoot()
	if err != nil {
		t.Fatal(err)
	}
	program, err := testcache.Release{Clone: root, Commit: commit, Package: "cmd/okapi"}.Program()
	if errors.Is(err, testcache.ErrNoCommit) && os.Getenv("CI") == "" {
		t.Skipf("skipped: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return program
}
