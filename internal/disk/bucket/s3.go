package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	minio "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// s3 is a Bucket at a server that speaks S3.
type s3 struct {
	client         *minio.Core
	bucket, prefix string
	credentials    *credentialChain
	encryption     encrypt.ServerSide // nil for the default of the bucket
	// listsV1 is set when the server has turned out to lack ListObjectsV2.
	listsV1 *atomic.Bool
}

// key returns the key of the object with a name.
func (s s3) key(name string) string { return strings.TrimPrefix(path.Join("/", s.prefix, name), "/") }

// folderKey returns how the keys in a folder begin.
func (s s3) folderKey(folder string) string { return strings.TrimPrefix(s.key(folder)+"/", "/") }

// Put implements Bucket. A large file is sent in pieces, so a failed request repeats only one piece.
func (s s3) Put(ctx context.Context, name string, fill func(to io.Writer) error) error {
	u := &upload{s3: s, ctx: ctx, key: s.key(name)}
	err := fill(u)
	if err == nil {
		err = s.explain(u.finish())
	}
	if err != nil && u.id != "" {
		_ = s.client.AbortMultipartUpload(ctx, s.bucket, u.key, u.id) // If this fails, RemoveUnfinished does it.
	}
	return err
}

// pieceBytes is the size of a piece of a large file. S3 allows 10,000 pieces.
const pieceBytes = 8 << 20

// upload is a file that is being sent.
type upload struct {
	s3     s3
	ctx    context.Context
	key    string
	id     string // of the upload in pieces; empty before the first piece
	piece  []byte // not sent yet
	pieces []minio.CompletePart
}

// Write implements io.Writer.
func (u *upload) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		if len(u.piece) == pieceBytes {
			if err := u.sendPiece(); err != nil {
				return 0, u.s3.explain(err)
			}
		}
		n := min(len(rest), pieceBytes-len(u.piece))
		u.piece, rest = append(u.piece, rest[:n]...), rest[n:]
	}
	return len(b), nil
}

func (u *upload) sendPiece() (err error) {
	if u.id == "" {
		if u.id, err = u.s3.client.NewMultipartUpload(u.ctx, u.s3.bucket, u.key, minio.PutObjectOptions{ServerSideEncryption: u.s3.encryption}); err != nil {
			return err
		}
	}
	options := minio.PutObjectPartOptions{DisableContentSha256: true}
	options.Md5Base64, options.Sha256Hex = checksums(u.piece)
	number := len(u.pieces) + 1
	sent, err := u.s3.client.PutObjectPart(u.ctx, u.s3.bucket, u.key, u.id, number, bytes.NewReader(u.piece), int64(len(u.piece)), options)
	u.piece, u.pieces = u.piece[:0], append(u.pieces, minio.CompletePart{PartNumber: number, ETag: sent.ETag})
	return err
}

// finish sends the rest, and makes the file appear.
func (u *upload) finish() (err error) {
	if u.id == "" {
		md5Sum, sha256Sum := checksums(u.piece)
		_, err = u.s3.client.PutObject(u.ctx, u.s3.bucket, u.key, bytes.NewReader(u.piece), int64(len(u.piece)),
			md5Sum, sha256Sum, minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: u.s3.encryption})
		return err
	}
	if err = u.sendPiece(); err == nil {
		_, err = u.s3.client.CompleteMultipartUpload(u.ctx, u.s3.bucket, u.key, u.id, u.pieces, minio.PutObjectOptions{})
	}
	return err
}

// checksums returns the sums that the server compares with what it gets. With them, a request needs no signature for
// each chunk, which some servers do not understand. Buckets with an object lock require MD5.
func checksums(b []byte) (md5Base64, sha256Hex string) {
	m, s := md5.Sum(b), sha256.Sum256(b)
	return base64.StdEncoding.EncodeToString(m[:]), hex.EncodeToString(s[:])
}

// Get implements Bucket.
func (s s3) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	body, object, _, err := s.client.GetObject(ctx, s.bucket, s.key(name), minio.GetObjectOptions{})
	if err != nil {
		return nil, s.explain(err)
	}
	return &download{s3: s, ctx: ctx, key: s.key(name), etag: object.ETag, size: object.Size, body: body}, nil
}

// download is a file that is being read. If its connection breaks, it asks for the rest. Otherwise one broken
// connection would end a restore of a thousand files, or make a good snapshot count as damaged.
type download struct {
	s3           s3
	ctx          context.Context
	key, etag    string
	size, offset int64
	body         io.ReadCloser
}

// Read implements io.Reader.
func (d *download) Read(b []byte) (int, error) {
	for try := 1; ; try++ {
		n, err := d.body.Read(b)
		d.offset += int64(n)
		switch {
		case err == nil || err == io.EOF:
			return n, err
		case d.offset == d.size:
			return n, io.EOF
		case n == 0 && try == triesMax:
			return 0, d.s3.explain(err)
		}
		if err := d.resume(); err != nil || n > 0 {
			return n, d.s3.explain(err)
		}
	}
}

// resume asks for the rest of the same file. Two leaders may write the same name, and encrypt it differently.
func (d *download) resume() error {
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	body, rest, _, err := d.s3.client.GetObject(d.ctx, d.s3.bucket, d.key, options)
	if err != nil {
		return err
	}
	if rest.ETag != d.etag || rest.Size != d.size-d.offset {
		return errors.Join(errors.New("the connection broke, and the server does not send the rest of the same file: try again"), body.Close())
	}
	_ = d.body.Close() // It has failed already.
	d.body = body
	return nil
}

// Close implements io.Closer.
func (d *download) Close() error { return d.body.Close() }

// List implements Bucket.
func (s s3) List(ctx context.Context, folder, after string) (files []File, err error) {
	options := minio.ListObjectsOptions{Prefix: s.folderKey(folder), UseV1: s.listsV1.Load()}
	if after != "" {
		options.StartAfter = options.Prefix + after
	}
	for object := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if !options.UseV1 && minio.ToErrorResponse(object.Err).Code == minio.NotImplemented {
			s.listsV1.Store(true)
			return s.List(ctx, folder, after)
		}
		if object.Err != nil {
			return nil, s.explain(object.Err)
		}
		if name := strings.TrimSuffix(strings.TrimPrefix(object.Key, options.Prefix), "/"); name > after {
			files = append(files, File{name, object.Size})
		}
	}
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files, ctx.Err() // If ctx has ended, the list may be incomplete.
}

// Remove implements Bucket.
func (s s3) Remove(ctx context.Context, name string) error {
	return s.explain(exceptCode(minio.NoSuchKey, s.client.RemoveObject(ctx, s.bucket, s.key(name), minio.RemoveObjectOptions{})))
}

// uploadsMax is how many unfinished uploads one call of RemoveUnfinished looks at.
const uploadsMax = 1000

// RemoveUnfinished implements Bucket.
func (s s3) RemoveUnfinished(ctx context.Context, folder string, before time.Time) error {
	found, err := s.client.ListMultipartUploads(ctx, s.bucket, s.folderKey(folder), "", "", "", uploadsMax)
	for _, u := range found.Uploads {
		if err == nil && !u.Initiated.IsZero() && u.Initiated.Before(before) {
			err = exceptCode(minio.NoSuchUpload, s.client.AbortMultipartUpload(ctx, s.bucket, u.Key, u.UploadID))
		}
	}
	return s.explain(err)
}

// exceptCode returns an error, unless it is the server's answer with this code.
func exceptCode(code string, err error) error {
	if minio.ToErrorResponse(err).Code == code {
		return nil
	}
	return err
}

// explain adds the server to an error, and what the user can do.
func (s s3) explain(err error) error {
	if err == nil {
		return nil
	}
	advice := ""
	if _, is := errors.AsType[x509.UnknownAuthorityError](err); is {
		advice = "; name the file with the server's CA in AWS_CA_BUNDLE"
	}
	answer := minio.ToErrorResponse(err)
	if answer.Code != "" {
		answer.Message = strings.TrimSuffix(answer.Error(), ".")
		err = answer
	}
	switch answer.Code {
	case "AuthorizationHeaderMalformed", "PermanentRedirect":
		advice = "; check AWS_REGION"
	case "PathStyleDomainForbidden", "SecondLevelDomainForbidden":
		advice = "; set AWS_S3_ADDRESSING_STYLE=virtual"
	case "NoSuchBucket":
		advice = "; create the bucket " + s.bucket
	case "AccessDenied", "InvalidAccessKeyId", "SignatureDoesNotMatch":
		advice = "; check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the profile or role, and its permissions for the bucket " +
			s.bucket + s.credentials.explain()
	}
	return fmt.Errorf("S3 server %s: %w%s", s.client.EndpointURL().Host, err, advice)
}
