package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

//go:embed dist
var dist embed.FS

// files are the files of the bundle, by name. Each is read and compressed at its first request, so that a console that
// nobody opens takes no memory.
type files map[string]func() file

// file is one file of the bundle.
type file struct {
	plain, compressed []byte
	digest            string
}

func newFiles() files {
	all := files{}
	entries, _ := fs.ReadDir(dist, "dist") // The compiler has checked that the folder is there.
	for _, entry := range entries {
		all[entry.Name()] = sync.OnceValue(func() file { return readFile("dist/" + entry.Name()) })
	}
	return all
}

func readFile(name string) file {
	plain, _ := dist.ReadFile(name) // It is in the program.
	var compressed bytes.Buffer
	out := gzip.NewWriter(&compressed)
	_, _ = out.Write(plain) // A buffer takes everything.
	_ = out.Close()
	digest := sha256.Sum256(plain)
	return file{plain: plain, compressed: compressed.Bytes(), digest: fmt.Sprintf("%x", digest[:12])}
}

// serve answers with a file, compressed if the client accepts that.
func (f files) serve(w http.ResponseWriter, r *http.Request, name string) {
	read, known := f[name]
	if !known {
		http.NotFound(w, r)
		return
	}
	one := read()
	body, tag := one.plain, one.digest
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		body, tag = one.compressed, one.digest+"-gzip"
		w.Header().Set("Content-Encoding", "gzip")
	}
	w.Header().Set("Content-Type", contentType(name))
	w.Header().Set("ETag", `"`+tag+`"`)
	w.Header().Add("Vary", "Accept-Encoding")
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
}

// contentType returns the type of a file. Package mime would ask the system, which may have wrong types.
func contentType(name string) string {
	switch path.Ext(name) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	}
	return "text/plain; charset=utf-8"
}
