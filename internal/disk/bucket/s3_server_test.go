package bucket

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// fakeS3 is a small S3 server with the bucket "backups". It does not check signatures: the real server in test/backups
// does.
type fakeS3 struct {
	mu      sync.Mutex
	objects map[string][]byte
	uploads map[string]*fakeUpload // by id
	begun   int                    // number of uploads
	// authorization is the header of the last request.
	authorization string
	// fault, if set, sends each answer or something else.
	fault func(w http.ResponseWriter, r *http.Request, answer *httptest.ResponseRecorder)
}

// fakeUpload is a file that comes in pieces.
type fakeUpload struct {
	Key, UploadId string
	Initiated     time.Time
	pieces        map[int][]byte
}

// pageNames is how many names one answer to a listing has.
const pageNames = 2

// startS3 starts a server, and makes the environment name it and nothing else.
func startS3(t *testing.T) *fakeS3 { return startS3With(t, (*httptest.Server).Start) }

func startS3With(t *testing.T, start func(*httptest.Server)) *fakeS3 {
	f := &fakeS3{objects: map[string][]byte{}, uploads: map[string]*fakeUpload{}}
	server := httptest.NewUnstartedServer(f)
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	start(server)
	t.Cleanup(server.Close)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ACCESS_KEY_ID", "from-variables")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	return f
}

// locked calls fn while no request is served.
func (f *fakeS3) locked(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
}

// ServeHTTP implements http.Handler.
func (f *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // A part of it has the wrong checksum.
	f.mu.Lock()
	defer f.mu.Unlock()
	f.authorization = r.Header.Get("Authorization")
	answer := httptest.NewRecorder()
	sum := md5.Sum(body)
	switch bucket, key, _ := strings.Cut(r.URL.Path[1:], "/"); {
	case bucket != "backups":
		refuse(answer, http.StatusNotFound, "NoSuchBucket")
	case r.Method == http.MethodPut && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]):
		refuse(answer, http.StatusBadRequest, "BadDigest")
	case key == "":
		f.serveBucket(answer, r)
	case r.URL.Query().Has("uploadId"):
		f.serveUpload(answer, r, body)
	default:
		f.serveObject(answer, r, key, body)
	}
	if f.fault != nil {
		f.fault(w, r, answer)
		return
	}
	pass(w, answer)
}

func (f *fakeS3) serveBucket(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	prefix := query.Get("prefix")
	if query.Has("location") {
		fmt.Fprint(w, "<LocationConstraint>from-server</LocationConstraint>")
		return
	}
	if query.Has("uploads") {
		all := slices.Collect(maps.Values(f.uploads))
		reply(w, struct{ Upload []*fakeUpload }{slices.DeleteFunc(all, func(u *fakeUpload) bool { return !strings.HasPrefix(u.Key, prefix) })})
		return
	}
	type item struct {
		Key, Prefix string
		Size        int
	}
	var page struct {
		Contents, CommonPrefixes []item
		IsTruncated              bool
		NextContinuationToken    string
	}
	last := query.Get("continuation-token")
	for _, key := range slices.Sorted(maps.Keys(f.objects)) {
		rest, below := strings.CutPrefix(key, prefix)
		name := prefix + strings.SplitAfter(rest, "/")[0]
		switch {
		case !below || key <= query.Get("start-after") || name <= last:
			continue
		case len(page.Contents)+len(page.CommonPrefixes) == pageNames:
			page.IsTruncated, page.NextContinuationToken = true, last
			continue
		case strings.Contains(rest, "/"):
			page.CommonPrefixes = append(page.CommonPrefixes, item{Prefix: name})
		default:
			page.Contents = append(page.Contents, item{Key: key, Size: len(f.objects[key])})
		}
		last = name
	}
	reply(w, page)
}

func (f *fakeS3) serveObject(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	content, exists := f.objects[key]
	switch {
	case r.Method == http.MethodPost:
		f.begun++
		id := strconv.Itoa(f.begun)
		f.uploads[id] = &fakeUpload{key, id, time.Now(), map[int][]byte{}}
		reply(w, f.uploads[id])
	case r.Method == http.MethodPut:
		f.objects[key] = body
	case !exists: // Some servers say so for a removal too.
		refuse(w, http.StatusNotFound, "NoSuchKey")
	case r.Method == http.MethodDelete:
		delete(f.objects, key)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(content)))
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(content))
	}
}

func (f *fakeS3) serveUpload(w http.ResponseWriter, r *http.Request, body []byte) {
	u := f.uploads[r.URL.Query().Get("uploadId")]
	switch {
	case u == nil:
		refuse(w, http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodPut:
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
		u.pieces[number] = body
		w.Header().Set("ETag", fmt.Sprintf(`"piece%d"`, number))
	case r.Method == http.MethodDelete:
		delete(f.uploads, u.UploadId)
		w.WriteHeader(http.StatusNoContent)
	default:
		var content []byte
		for number := 1; number <= len(u.pieces); number++ {
			if !bytes.Contains(body, fmt.Appendf(nil, "piece%d", number)) || len(u.pieces[number]) < 5<<20 && number < len(u.pieces) {
				refuse(w, http.StatusBadRequest, "InvalidPart")
				return
			}
			content = append(content, u.pieces[number]...)
		}
		f.objects[u.Key] = content
		delete(f.uploads, u.UploadId)
		reply(w, struct{ Bucket string }{"backups"})
	}
}

func reply(w io.Writer, value any) {
	_ = xml.NewEncoder(w).EncodeElement(value, xml.StartElement{Name: xml.Name{Local: "Result"}}) // The client notices.
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>It is %[1]s.</Message></Error>", code)
}

// pass sends an answer.
func pass(w http.ResponseWriter, answer *httptest.ResponseRecorder) {
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = answer.Body.WriteTo(w) // The client notices.
}

// cut sends at most n bytes of an answer. If there are more, it closes the connection.
func cut(w http.ResponseWriter, answer *httptest.ResponseRecorder, n int) {
	answer.Body.Truncate(min(n, answer.Body.Len()))
	pass(w, answer) // The server closes the connection if Content-Length has promised more.
}
