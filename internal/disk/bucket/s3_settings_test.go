package bucket

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// No request is sent: the URL is only signed.
func TestAddresses(t *testing.T) {
	for _, c := range []struct{ endpoint, profile, want string }{
		{"", "", "https://backups.s3.eu-west-1.amazonaws.com/f?"},
		{"", "use_dualstack_endpoint = true", "https://backups.s3.dualstack.eu-west-1.amazonaws.com/f?"},
		{"https://cos.ap-beijing.myqcloud.com", "", "https://backups.cos.ap-beijing.myqcloud.com/f?"},
		{"https://s3.example", "", "https://s3.example/backups/f?"},
		{"https://s3.example", "s3 =\n  addressing_style = virtual", "https://backups.s3.example/f?"},
	} {
		startS3(t)
		config := filepath.Join(t.TempDir(), "config")
		if err := os.WriteFile(config, []byte("[profile p]\n"+c.profile), 0o600); err != nil {
			t.Fatal(err)
		}
		for name, value := range map[string]string{"ENDPOINT_URL": c.endpoint, "REGION": "eu-west-1", "PROFILE": "p", "CONFIG_FILE": config} {
			t.Setenv("AWS_"+name, value)
		}
		got, err := open(t, "s3://backups").(s3).client.PresignedGetObject(t.Context(), "backups", "f", time.Minute, url.Values{})
		if err != nil || !strings.HasPrefix(got.String(), c.want) {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

// The server wants a header for encryption, and lacks ListObjectsV2.
func TestStrictOldServer(t *testing.T) {
	server := startS3(t)
	t.Setenv("AWS_SSE_KMS_KEY_ID", "key")
	server.fault = func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder) {
		switch query := r.URL.Query(); {
		case query.Has("list-type"):
			refuse(w, http.StatusNotImplemented, "NotImplemented")
		case r.Method != http.MethodGet && !query.Has("uploadId") && r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != "key":
			refuse(w, http.StatusForbidden, "AccessDenied")
		default:
			pass(w, answer)
		}
	}
	b := open(t, "s3://backups")
	put(t, b, "large", noise(pieceBytes+1))
	put(t, b, "small", "content")
	wantNames(t, b, "", "", "large", "small")
}

func TestMissingCredentialsAreNamed(t *testing.T) {
	startS3(t).fault = func(w http.ResponseWriter, _ *http.Request, _ *httptest.ResponseRecorder) {
		refuse(w, http.StatusForbidden, "AccessDenied")
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "misspelled"))
	if _, err := open(t, "s3://backups").List(t.Context(), "", ""); !strings.Contains(fmt.Sprint(err), "misspelled") {
		t.Errorf("got %v, want the name of the missing file", err)
	}
}
