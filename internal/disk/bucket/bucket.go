// Package bucket stores files outside of a member: in a folder, or at a server that speaks S3. It can encrypt them.
//
// A file appears whole or not at all, and does not change. Names have slashes between folders.
package bucket

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Bucket is a place for files. All methods are safe for concurrent use.
type Bucket interface {
	// Put stores what fill writes. It replaces a file of the same name. After an error the file may be there or not.
	Put(ctx context.Context, name string, fill func(to io.Writer) error) error
	// Get opens a file.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns what is in a folder, sorted by name, and only the names above after. The top folder is "". A folder
	// that does not exist is empty.
	List(ctx context.Context, folder, after string) ([]File, error)
	// Remove removes a file. It is no error if there is none.
	Remove(ctx context.Context, name string) error
	// RemoveUnfinished removes what interrupted calls of Put have left in a folder, if they began before a time.
	RemoveUnfinished(ctx context.Context, folder string, before time.Time) error
}

// File is a file or a folder in a listing. Name is without the listed folder, and without a slash.
type File struct {
	Name  string
	Bytes int64
}

// s3Scheme begins the location of a bucket at an S3 server.
const s3Scheme = "s3://"

// IsS3 reports whether a location is at an S3 server.
func IsS3(location string) bool { return strings.HasPrefix(location, s3Scheme) }

// CheckLocation returns an error if a location is neither s3://BUCKET/PREFIX nor a folder.
func CheckLocation(location string) error {
	if name, _ := splitS3(location); IsS3(location) && s3utils.CheckValidBucketName(name) == nil &&
		!strings.ContainsAny(location, "?@") && !strings.Contains(name, ":") {
		return nil
	}
	if first, _, _ := strings.Cut(location, "/"); strings.Contains(location, "://") ||
		strings.HasSuffix(first, ":") || strings.HasPrefix(strings.ToLower(first), "s3:") { // also host:/folder
		return fmt.Errorf("%s: want s3://BUCKET/PREFIX or a directory; for another server than AWS, also set AWS_ENDPOINT_URL", withoutSecrets(location))
	}
	return nil
}

// withoutSecrets returns a wrong URL for a message: without what is before an @ or after a ?. It does not parse the
// URL, because secret keys have slashes.
func withoutSecrets(url string) string {
	scheme, rest := "", url
	if before, after, ok := strings.Cut(url, "://"); ok && !strings.ContainsAny(before, ":@?") {
		scheme, rest = before+"://", after
	}
	rest, query, hasQuery := strings.Cut(rest, "?")
	if strings.Contains(query, "@") {
		return scheme + "***"
	}
	if at := strings.LastIndex(rest, "@"); at >= 0 {
		rest = "***" + rest[at:]
	}
	if hasQuery {
		rest += "?***"
	}
	return scheme + rest
}

// splitS3 returns the parts of s3://BUCKET/PREFIX.
func splitS3(location string) (name, prefix string) {
	name, prefix, _ = strings.Cut(strings.TrimPrefix(location, s3Scheme), "/")
	return name, prefix
}

// Open returns the bucket at a location. It does not connect yet.
func Open(location string) (Bucket, error) {
	if err := CheckLocation(location); err != nil {
		return nil, err
	}
	if IsS3(location) {
		return openS3(splitS3(location))
	}
	return Folder{FS: vfs.OS(), Path: location}, nil
}
