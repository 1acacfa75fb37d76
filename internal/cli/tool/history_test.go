package tool

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// TestHistory: log has one line for each command, and diff has the exit statuses of diff(1).
func TestHistory(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	tell(t, endpoint, []story{{"put /app/config a\nb", "created /app/config\n"}, {"put /app/config a\nc", "changed /app/config\n"}, {"rm -q /none", "error: unknown"}})
	out, err := okapi(t, endpoint, "log", "-r", "/app", "--values")
	lines := strings.Split(out, "\n")
	if err != nil || len(lines) != 4 || !strings.Contains(lines[1], "set /app/config") || !strings.Contains(lines[1], `"a\nc"`) || !strings.Contains(lines[2], "created 2 items, such as /app") {
		t.Errorf("%v, the log is\n%s", err, out)
	}
	if out, _ := okapi(t, endpoint, "log", "/app/config", "-n", "1"); strings.Count(out, "\n") != 2 {
		t.Errorf("the newest change is\n%s", out)
	}
	if since, err := okapi(t, endpoint, "log", "-r", "/app", "--since", "2 hours ago", "--until", "now", "--values"); err != nil || since != out {
		t.Errorf("%v, the log of the last two hours is\n%s", err, since)
	}
	for _, none := range [][]string{{"--until", "yesterday"}, {"--by", "nobody"}} {
		if out, err := okapi(t, endpoint, append([]string{"log", "/app/config"}, none...)...); err != nil || strings.Count(out, "\n") != 1 {
			t.Errorf("%v, the log with %q is\n%s", err, none, out)
		}
	}
	revision := strings.Fields(lines[1])[2]
	tell(t, endpoint, []story{{"put /app/config --acl world:anyone:cdrwa,ip:10.0.0.1:r", "changed /app/config\n"}})
	for _, c := range []struct {
		line, want string
		status     int
	}{
		{"diff /app/config --from before:" + revision, " a\n-b\n", statusDiffers},
		{"diff /app/config --from before:" + revision, " world:anyone:cdrwa\n+ip:10.0.0.1:r\n", statusDiffers},
		{"diff -r /app --from before:" + revision + " --to 0s", "+c\n", statusDiffers},
		{"diff /app/config --from 0s", "", 0},
		{"diff /none --from 0s", "", statusNotFound},
		{"diff /app/config --from tomorrow", "", statusTrouble},
		{"diff /app/config --ago 10m", "", statusTrouble},
	} {
		out, err := okapi(t, endpoint, strings.Fields(c.line)...)
		status, own := 0, exitError{}
		if errors.As(err, &own) {
			status = own.status
		}
		if status != c.status || !strings.Contains(out, c.want) {
			t.Errorf("okapi %s: status %d, want %d (%v)\n%s", c.line, status, c.status, err, out)
		}
	}
}

// TestSentTime: a time without a zone is local time, as okapi log prints it. Members of older versions accept what is
// sent.
func TestSentTime(t *testing.T) {
	now := time.Date(2026, 12, 22, 17, 30, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"17:00": "2026-12-22T17:00:00+01:00", "2026-12-22 16:59:58": "2026-12-22T16:59:58+01:00", "10m": "10m", "2026-12-22T17:00:00Z": "2026-12-22T17:00:00Z", "4711": "4711", "before:7": "before:7", "": "",
		"2 hours ago": "2026-12-22T15:30:00+01:00", "3d": "2026-12-19T17:30:00+01:00", "now": "0s", "before:x": "",
	} {
		if got, err := sentMoment(text, now); got != want || (err == nil) != (want != "") {
			t.Errorf("%q is sent as %q, want %q (%v)", text, got, want, err)
		}
	}
}
