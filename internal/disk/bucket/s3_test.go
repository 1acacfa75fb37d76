package bucket

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPrefixes(t *testing.T) {
	for location, want := range map[string]string{
		"s3://backups": "log/1", "s3://backups/": "log/1", "s3://backups/a/b": "a/b/log/1", "s3://backups/a/b/": "a/b/log/1", "s3://backups//a": "a/log/1",
	} {
		server := startS3(t)
		b := open(t, location)
		put(t, b, "log/1", "content")
		server.locked(func() {
			if got := slices.Collect(maps.Keys(server.objects)); !slices.Equal(got, []string{want}) {
				t.Errorf("%s: the server has %q, want %s", location, got, want)
			}
			server.objects[strings.TrimSuffix(want, "1")] = nil // Consoles make such an object for a folder.
		})
		wantNames(t, b, "", "", "log")
		wantNames(t, b, "log", "", "1")
	}
}

func TestFailedFileLeavesNoPieces(t *testing.T) {
	server := startS3(t)
	err := open(t, "s3://backups").Put(t.Context(), "large", failAfter(noise(pieceBytes+1)))
	server.locked(func() {
		if !errors.Is(err, errFill) || server.begun != 1 || len(server.uploads)+len(server.objects) != 0 {
			t.Errorf("got %v, %d uploads of %d, and %d files; want %v, 0 of 1, and 0", err, len(server.uploads), server.begun, len(server.objects), errFill)
		}
	})
}

// TestLostAnswers lets the server do a request, and closes the connection instead of the answer.
func TestLostAnswers(t *testing.T) {
	server := startS3(t)
	b := open(t, "s3://backups")
	loseNext := func(method string) {
		server.locked(func() {
			server.fault = func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
				if r.Method == method {
					server.fault = nil
					panic(http.ErrAbortHandler)
				}
				pass(w, answer)
			}
		})
	}
	content := noise(pieceBytes + 1)
	loseNext(http.MethodPut)
	put(t, b, "large", content)
	wantContent(t, b, "large", content)

	server.locked(func() { server.uploads["id"] = &fakeUpload{Key: "half", UploadId: "id", Initiated: time.Unix(1, 0)} })
	loseNext(http.MethodDelete)
	if err := b.RemoveUnfinished(t.Context(), "", time.Unix(2, 0)); err != nil {
		t.Errorf("remove an unfinished file: %v", err)
	}
}

func TestCutDownloads(t *testing.T) {
	server := startS3(t)
	b := open(t, "s3://backups")
	content := noise(1000)
	put(t, b, "file", content)
	cutAfter := func(n int, then func(*http.Request)) {
		server.locked(func() {
			server.fault = func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
				cut(w, answer, n)
				then(r)
			}
		})
	}
	cutAfter(100, func(*http.Request) {})
	wantContent(t, b, "file", content)

	cutAfter(0, func(*http.Request) {})
	if _, err := read(t, b, "file"); err == nil || !strings.Contains(err.Error(), "S3 server 127.0.0.1:") {
		t.Errorf("a file that makes no progress gives %v, want an error that names the server", err)
	}

	server.locked(func() {
		server.fault = func(w http.ResponseWriter, _ *http.Request, _ *httptest.ResponseRecorder) {
			whole := httptest.NewRecorder()
			server.serveObject(whole, httptest.NewRequest(http.MethodGet, "/", nil), "file", nil)
			cut(w, whole, 600)
		}
	})
	if got, err := read(t, b, "file"); err == nil || !strings.HasPrefix(content, got) {
		t.Errorf("a server that ignores ranges gives %d bytes and %v, want the beginning and an error", len(got), err)
	}

	cutAfter(600, func(*http.Request) { server.objects["file"] = make([]byte, len(content)) })
	if _, err := read(t, b, "file"); err == nil {
		t.Error("parts of two files were read as one")
	}
}

func TestCancelledListingFails(t *testing.T) {
	startS3(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := open(t, "s3://backups").List(ctx, "", ""); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v: the folder would seem empty", err, context.Canceled)
	}
}

// TestCredentials takes away one source after the other.
func TestCredentials(t *testing.T) {
	server := startS3(t)
	home := filepath.Join(os.Getenv("HOME"), ".aws")
	profile := func(name, id string) string {
		return fmt.Sprintf("[%s]\naws_access_key_id = %s\naws_secret_access_key = secret\n", name, id)
	}
	writeFile(t, filepath.Join(home, "credentials"), profile("default", "from-default")+profile("backup", "from-profile"))
	writeFile(t, filepath.Join(home, "config"), profile("default", "from-config"))
	want := func(id, region string) {
		t.Helper()
		wantNames(t, open(t, "s3://backups"), "", "")
		server.locked(func() {
			if got := server.authorization; !strings.Contains(got, "Credential="+id+"/") || !strings.Contains(got, "/"+region+"/s3/") {
				t.Errorf("the request is signed as %q, want %s in the region %s", got, id, region)
			}
		})
	}
	t.Setenv("AWS_PROFILE", "backup")
	t.Setenv("AWS_REGION", "first")
	t.Setenv("AWS_DEFAULT_REGION", "second")
	want("from-variables", "first")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_REGION", "")
	want("from-profile", "second")
	t.Setenv("AWS_PROFILE", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	want("from-default", "from-server")
	writeFile(t, filepath.Join(home, "credentials"), "")
	want("from-config", "from-server")
	if n := len(newCredentialChain().sources); n != 2 {
		t.Errorf("with AWS_EC2_METADATA_DISABLED there are %d sources, want only the variables and the files", n)
	}
}

func TestErrorsSayWhatToDo(t *testing.T) {
	server := startS3(t)
	t.Setenv("AWS_REGION", "here")
	for code, advice := range map[string]string{
		"NoSuchBucket":                 "; create the bucket backups",
		"AccessDenied":                 "; check AWS_ACCESS_KEY_ID",
		"SignatureDoesNotMatch":        "; check AWS_ACCESS_KEY_ID",
		"AuthorizationHeaderMalformed": "; check AWS_REGION",
		"QuotaExceeded":                "",
	} {
		server.locked(func() {
			server.fault = func(w http.ResponseWriter, _ *http.Request, _ *httptest.ResponseRecorder) {
				refuse(w, http.StatusForbidden, code)
			}
		})
		b := open(t, "s3://backups")
		_, getErr := read(t, b, "file")
		_, listErr := b.List(t.Context(), "", "")
		want := "S3 server " + strings.TrimPrefix(os.Getenv("AWS_ENDPOINT_URL"), "http://") + ": It is " + code + advice
		for i, err := range []error{getErr, listErr, b.Put(t.Context(), "file", writing("")), b.Remove(t.Context(), "file"), b.RemoveUnfinished(t.Context(), "", time.Time{})} {
			if err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("call %d: got %v, want %s", i, err, want)
			}
		}
	}
}

func TestWrongEndpoints(t *testing.T) {
	startS3(t)
	host := strings.TrimPrefix(os.Getenv("AWS_ENDPOINT_URL"), "http://")
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		for _, form := range []string{"%s", "ftp://%s", "http:/%s", "http://%s/backups", "http://ann:hunter2@%s", "ann:hunter2@%s", "http://ann:hunter2/@%s", "http://%s?key=hunter2"} {
			t.Setenv(name, fmt.Sprintf(form, host))
			if _, err := Open("s3://backups"); err == nil || !strings.HasPrefix(err.Error(), name+` "`) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s=%s: got %v, want an error that names the variable and no password", name, form, err)
			}
		}
	}
}

func TestPrivateAuthority(t *testing.T) {
	bundle := filepath.Join(t.TempDir(), "authority.pem")
	startS3With(t, func(s *httptest.Server) {
		s.StartTLS()
		writeFile(t, bundle, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	})
	if _, err := open(t, "s3://backups").List(t.Context(), "", ""); err == nil || !strings.Contains(err.Error(), "AWS_CA_BUNDLE") {
		t.Errorf("an unknown authority gives %v, want an error that names AWS_CA_BUNDLE", err)
	}
	t.Setenv("AWS_CA_BUNDLE", bundle)
	checkFiles(t, open(t, "s3://backups"))
	writeFile(t, bundle, "something else")
	if _, err := Open("s3://backups"); err == nil || !strings.Contains(err.Error(), "has no certificate") {
		t.Errorf("a file without a certificate gives %v, want an error that says so", err)
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}
