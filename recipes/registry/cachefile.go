package registry

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	cacheBytesMax = 256 << 20
	// leftoverAge is the age from which a temporary file counts as left by a crash.
	leftoverAge = time.Hour
)

// cacheFile keeps the list of one service across restarts. Its first line has the version of the format and a checksum
// of the rest, which is JSON.
//
// Several processes may share it without a lock. Each writes a file of its own and renames it, so a reader gets one
// whole list.
type cacheFile struct {
	path string
	// origin names the servers, the folder and the service. A file with another origin is not used.
	origin string
}

// cachedList is the JSON in a cache file.
type cachedList struct {
	Origin string `json:"origin"`
	// Time is when the list was last known to be current.
	Time      time.Time         `json:"time"`
	Instances []cachedInstance  `json:"instances"`
	Marks     map[string]string `json:"marks,omitempty"`
}

type cachedInstance struct {
	ID       string            `json:"id"`
	Address  string            `json:"address"`
	Weight   int               `json:"weight"`
	Zone     string            `json:"zone,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	Status   Status            `json:"status"`
}

func newCacheFile(dir, service, origin string) *cacheFile {
	sum := sha256.Sum256([]byte(origin))
	name := fmt.Sprintf("%s-%x.list", strings.ReplaceAll(service, ":", "_"), sum[:8])
	return &cacheFile{path: filepath.Join(dir, name), origin: origin}
}

// load returns the list, and when it was last known to be current.
func (f *cacheFile) load() (*snapshot, error) {
	stat, err := os.Stat(f.path)
	if err != nil {
		return nil, err
	}
	if !stat.Mode().IsRegular() || stat.Size() > cacheBytesMax {
		return nil, errors.New("not a regular file, or too large")
	}
	content, err := os.ReadFile(f.path)
	if err != nil {
		return nil, err
	}
	header, body, _ := bytes.Cut(content, []byte("\n"))
	if string(header) != cacheHeader(body) {
		return nil, errors.New("damaged, or of another format")
	}
	var list cachedList
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, err
	}
	if list.Origin != f.origin {
		return nil, fmt.Errorf("list of %.200q", list.Origin)
	}
	instances := make([]Instance, len(list.Instances))
	for i, cached := range list.Instances {
		in := Instance(cached)
		instances[i] = in
		if in.Status == Doubtful {
			in.Status = Up
		}
		if err := in.validate(); err != nil {
			return nil, err
		}
	}
	return &snapshot{instances: instances, marks: list.Marks, source: FromFile, staleSince: list.Time}, nil
}

func (f *cacheFile) save(s *snapshot, current time.Time) error {
	list := cachedList{Origin: f.origin, Time: current.UTC(), Instances: make([]cachedInstance, len(s.instances)), Marks: s.marks}
	for i, in := range s.instances {
		list.Instances[i] = cachedInstance(in)
	}
	body, err := json.Marshal(list)
	if err != nil {
		return err
	}
	dir, name := filepath.Dir(f.path), filepath.Base(f.path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	temp, err := os.CreateTemp(dir, name+".tmp")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(temp, "%s\n%s", cacheHeader(body), body)
	if err = errors.Join(err, temp.Sync(), temp.Close()); err == nil {
		err = os.Rename(temp.Name(), f.path)
	}
	if err != nil {
		os.Remove(temp.Name())
		return err
	}
	// Not every system can sync a folder. Without the sync, a power cut may bring back the list before this one.
	if folder, err := os.Open(dir); err == nil {
		folder.Sync()
		folder.Close()
	}
	return nil
}

// removeLeftovers removes the temporary files of processes that crashed in save.
func (f *cacheFile) removeLeftovers() {
	dir, name := filepath.Dir(f.path), filepath.Base(f.path)
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		if !strings.HasPrefix(file.Name(), name+".tmp") {
			continue
		}
		if stat, err := file.Info(); err == nil && time.Since(stat.ModTime()) > leftoverAge {
			os.Remove(filepath.Join(dir, file.Name()))
		}
	}
}

func cacheHeader(body []byte) string {
	return fmt.Sprintf("okapi-registry 1 %08x", crc32.ChecksumIEEE(body))
}
