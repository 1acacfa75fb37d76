package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

const (
	// snapshotsMax is how many snapshots are sent at the same time.
	snapshotsMax = 2
	// snapshotTimeout is the time without any progress, after which a snapshot is given up.
	snapshotTimeout = 30 * time.Second
	// verdictTimeout is the time for the receiver to store a snapshot that has arrived completely.
	verdictTimeout = 10 * time.Minute
)

// SnapshotHeaderBytesMax is the size in bytes of the largest header of a snapshot stream.
const SnapshotHeaderBytesMax = 1 << 20

// A snapshot stream is a sequence of frames: the header, and then parts that begin with one of these bytes. The end has
// the length and the CRC32C of the whole body. So a stream that was cut between two frames does not pass for a complete
// one. The receiver answers with one frame: a byte, and the text of a refusal.
const (
	partBody  = 0
	partEnd   = 1 // length 8, CRC32C 4
	partAbort = 2 // text

	partBytesMax = 1 + chunkBytes

	verdictStored  = 0
	verdictRefused = 1

	textBytesMax = 512
)

var (
	errSnapshotAborted  = errors.New("sender gave up the snapshot")
	errSnapshotRefused  = errors.New("peer refused the snapshot")
	errSnapshotCut      = errors.New("connection failed before the peer had stored the snapshot")
	errSnapshotDamaged  = errors.New("snapshot stream is damaged")
	errSnapshotUnread   = errors.New("handler accepted a snapshot that it did not read to the end")
	errSnapshotProtocol = errors.New("unexpected frame in a snapshot stream")
)

// snapshotJob is one call of SendSnapshot.
type snapshotJob struct {
	header []byte
	body   io.ReadCloser
}

// SendSnapshot streams a snapshot to a member, on a separate connection, and closes body. It does not block, except
// when it refuses and closes body. header must not be changed afterwards. body.Read must not wait for anything but the
// disk.
//
// Another goroutine then calls SnapshotSent exactly once. It reports false at once in these cases:
//
//   - The member is unknown.
//   - Another snapshot to it is in progress.
//   - The header is larger than SnapshotHeaderBytesMax. This is logged.
//
// It reports false after a pause if the snapshot could not be sent or stored. After Run has returned, there is no
// report.
func (t *Transport) SendSnapshot(to uint64, header []byte, body io.ReadCloser) {
	invariant.Assert(len(header) > 0, "a snapshot has a header")
	p := t.peer(to)
	fits := len(header) <= SnapshotHeaderBytesMax
	if !fits {
		t.log.Error("snapshot not sent: its header is too large",
			t.named(to), slog.Int("bytes", len(header)))
	}
	if p == nil || !fits || !p.giveJob(&snapshotJob{header: header, body: body}) {
		_ = body.Close()
		t.reports.snapshotFailed(to)
	}
}

// giveJob stores a snapshot to send, unless one is in progress.
func (p *peer) giveJob(job *snapshotJob) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.busy {
		return false
	}
	p.job, p.busy = job, true
	wait.Signal(p.jobs)
	return true
}

// takeJob returns the snapshot that waits, or nil.
func (p *peer) takeJob() *snapshotJob {
	p.mu.Lock()
	defer p.mu.Unlock()
	job := p.job
	p.job = nil
	return job
}

func (p *peer) endJob() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy = false
}

// close prevents new snapshots. It returns the one that waits, or nil.
func (p *peer) close() *snapshotJob {
	p.mu.Lock()
	defer p.mu.Unlock()
	job := p.job
	p.job, p.closed = nil, true
	return job
}

// snapshotPauseMax is the longest time between the failure of a snapshot and its report. After the report, the replica
// sends another one at once. So a member with a full disk would get as much as fits, again and again.
const snapshotPauseMax = 30 * time.Second

// runSnapshots sends the snapshots for p one after the other, and reports how each ended.
func (t *Transport) runSnapshots(ctx context.Context, p *peer) {
	pause := backoff{max: snapshotPauseMax}
	for {
		select {
		case <-ctx.Done():
			return // The goroutine that ended ctx also closes p, with the snapshot that waits.
		case <-p.jobs:
		}
		job := p.takeJob()
		if job == nil {
			continue
		}
		stored := t.runSnapshot(ctx, p, job)
		if stored {
			pause = backoff{max: snapshotPauseMax}
		} else {
			pause.wait(ctx, nil)
		}
		p.endJob()
		t.options.Handler.SnapshotSent(p.id, stored)
	}
}

// runSnapshot sends one snapshot, and reports whether the peer has stored it.
func (t *Transport) runSnapshot(ctx context.Context, p *peer, job *snapshotJob) (stored bool) {
	member := t.named(p.id)
	began := time.Now()
	sent, err := t.sendSnapshot(ctx, p, job)
	_ = job.body.Close()
	if err != nil {
		t.log.Warn("snapshot not sent", member, slog.Int64("bytes", sent), slog.Any("reason", err))
	} else {
		t.log.Info("snapshot sent", member, slog.Int64("bytes", sent), slog.Duration("took", time.Since(began)))
	}
	return err == nil
}

func (t *Transport) sendSnapshot(ctx context.Context, p *peer, job *snapshotJob) (sent int64, err error) {
	select {
	case t.sendSlots <- struct{}{}:
		defer func() { <-t.sendSlots }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	conn, err := t.dial(ctx, p, linkSnapshot)
	if err != nil {
		return 0, err
	}
	s := &snapshotSender{
		conn:           &timedConn{Conn: conn.Conn, idle: t.options.SnapshotTimeout},
		bytesPerSecond: t.options.SnapshotBytesPerSecond,
		verdict:        make(chan error, 1),
	}
	readerEnded := make(chan struct{})
	t.runGo(ctx, "transport.verdict", func(context.Context) {
		defer close(readerEnded)
		s.verdict <- readVerdict(conn)
	})
	err = s.run(ctx, job, t.options.VerdictTimeout)
	conn.release()
	<-readerEnded
	return s.sent, err
}

// snapshotSender writes one stream. Another goroutine reads the verdict, because the receiver may refuse in the middle.
type snapshotSender struct {
	conn           net.Conn
	bytesPerSecond int
	verdict        chan error
	sent           int64
	sum            uint32
}

// run returns nil when the receiver has stored the snapshot.
func (s *snapshotSender) run(ctx context.Context, job *snapshotJob, verdictTimeout time.Duration) error {
	if err := s.write(ctx, job); err != nil {
		return s.reason(ctx, err)
	}
	timeout := time.NewTimer(verdictTimeout)
	defer timeout.Stop()
	select {
	case verdict := <-s.verdict:
		return verdict
	case <-timeout.C:
		return wrap("wait for the peer to store the snapshot", context.DeadlineExceeded)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// reason returns the receiver's refusal, if there is one, instead of the broken connection that followed from it.
func (s *snapshotSender) reason(ctx context.Context, err error) error {
	if !errors.Is(err, errSnapshotCut) {
		return err
	}
	timeout := time.NewTimer(lingerTime)
	defer timeout.Stop()
	select {
	case verdict := <-s.verdict:
		if errors.Is(verdict, errSnapshotRefused) {
			return verdict
		}
	case <-timeout.C:
	case <-ctx.Done():
	}
	return err
}

func (s *snapshotSender) write(ctx context.Context, job *snapshotJob) error {
	out := bufio.NewWriterSize(s.conn, chunkBytes)
	if err := writeFrame(out, job.header); err != nil {
		return cut(err)
	}
	pace := newRateLimit(s.bytesPerSecond)
	part := make([]byte, partBytesMax)
	for {
		n, readErr := fill(part[1:], job.body)
		if readErr != nil && readErr != io.EOF {
			s.abort(out, readErr)
			return wrap("read snapshot", readErr)
		}
		if n > 0 {
			part[0] = partBody
			s.sum = crc32.Update(s.sum, castagnoli, part[1:1+n])
			s.sent += int64(n)
			if err := writeFrame(out, part[:1+n]); err != nil {
				return cut(err)
			}
		}
		if readErr != nil {
			break
		}
		if err := s.throttle(ctx, pace, n); err != nil {
			return err
		}
	}
	end := binary.BigEndian.AppendUint64([]byte{partEnd}, uint64(s.sent))
	end = binary.BigEndian.AppendUint32(end, s.sum)
	if err := writeFrame(out, end); err != nil {
		return cut(err)
	}
	if err := out.Flush(); err != nil {
		return cut(err)
	}
	return nil
}

// fill reads until part is full or body ends. Only io.EOF itself is the end of the body. An error that wraps it, and
// io.ErrUnexpectedEOF, come from inside body and mean that something is missing.
func fill(part []byte, body io.Reader) (n int, err error) {
	for n < len(part) && err == nil {
		var more int
		more, err = body.Read(part[n:])
		n += more
	}
	return n, err
}

// cut returns the error of a snapshot whose connection failed.
func cut(err error) error {
	return fmt.Errorf("%w: %w", errSnapshotCut, err)
}

// throttle keeps to the rate limit, and returns an error if the receiver has refused.
func (s *snapshotSender) throttle(ctx context.Context, pace *rateLimit, n int) error {
	if err := pace.wait(ctx, n); err != nil {
		return err
	}
	select {
	case verdict := <-s.verdict:
		if verdict == nil {
			verdict = errSnapshotProtocol
		}
		return verdict
	default:
		return nil
	}
}

// abort tells the receiver that the body could not be read.
func (s *snapshotSender) abort(out *bufio.Writer, reason error) {
	if writeFrame(out, append([]byte{partAbort}, shorten(reason)...)) == nil {
		_ = out.Flush()
	}
}

// rateLimit spreads a stream over time.
type rateLimit struct {
	bytesPerSecond int
	// due is the time at which all bytes so far may have been sent.
	due time.Time
}

// catchUpMax is how much delay a stream may make up for. Without this limit, a stream that was held up for long would
// take the whole link afterwards.
const catchUpMax = time.Second

func newRateLimit(bytesPerSecond int) *rateLimit {
	return &rateLimit{bytesPerSecond: bytesPerSecond, due: time.Now()}
}

// wait returns when n more bytes may be sent.
func (p *rateLimit) wait(ctx context.Context, n int) error {
	if p.bytesPerSecond <= 0 {
		return ctx.Err()
	}
	if earliest := time.Now().Add(-catchUpMax); p.due.Before(earliest) {
		p.due = earliest
	}
	p.due = p.due.Add(time.Duration(n) * time.Second / time.Duration(p.bytesPerSecond))
	timer := time.NewTimer(time.Until(p.due))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// readVerdict reads the receiver's answer. It has no deadline: the caller closes the connection.
func readVerdict(conn net.Conn) error {
	frame, err := readFrame(bufio.NewReaderSize(conn, 1024), 1+textBytesMax)
	switch {
	case err != nil:
		return cut(err)
	case len(frame) == 0:
		return errSnapshotProtocol
	case frame[0] == verdictStored:
		return nil
	}
	return fmt.Errorf("%w: %q", errSnapshotRefused, frame[1:])
}

// serveSnapshot receives one stream.
func (a *acceptor) serveSnapshot(conn net.Conn, from uint64) {
	timed := &timedConn{Conn: conn, idle: a.t.options.SnapshotTimeout}
	member := a.t.named(from)
	began := time.Now()
	received, err := a.receiveSnapshot(timed, from)
	verdict := []byte{verdictStored}
	if err != nil {
		verdict = append([]byte{verdictRefused}, shorten(err)...)
		a.t.log.Warn("snapshot not received", member, slog.Int64("bytes", received), slog.Any("reason", err))
	} else {
		a.t.log.Info("snapshot received", member, slog.Int64("bytes", received), slog.Duration("took", time.Since(began)))
	}
	if writeFrameNow(timed, verdict) == nil {
		linger(conn)
	}
}

func (a *acceptor) receiveSnapshot(conn net.Conn, from uint64) (received int64, err error) {
	in := bufio.NewReaderSize(conn, chunkBytes)
	header, err := readFrame(in, SnapshotHeaderBytesMax)
	if err != nil {
		return 0, wrap("read snapshot header", err)
	}
	if header == nil {
		return 0, errSnapshotProtocol
	}
	body := &snapshotBody{in: in, part: make([]byte, partBytesMax)}
	if err := a.t.options.Handler.ReceiveSnapshot(from, header, body); err != nil {
		return body.received, err
	}
	if !errors.Is(body.err, io.EOF) {
		return body.received, errSnapshotUnread
	}
	return body.received, nil
}

// snapshotBody is the body of a stream, for the handler. It returns io.EOF only when the end part agrees with
// everything that was read. Any other end is another error. Later reads return the same error.
type snapshotBody struct {
	in *bufio.Reader
	// part is the memory for the current part, and rest is what was not read of it yet.
	part     []byte
	rest     []byte
	received int64
	sum      uint32
	err      error
}

// Read reads from the stream. It blocks until there are bytes, or the stream ends or is dead.
func (b *snapshotBody) Read(p []byte) (int, error) {
	for len(b.rest) == 0 && b.err == nil && len(p) > 0 {
		b.rest, b.err = b.next()
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	if n > 0 || len(p) == 0 {
		return n, nil
	}
	return 0, b.err
}

// next reads one part.
func (b *snapshotBody) next() ([]byte, error) {
	part, err := readFrameInto(b.in, partBytesMax, b.part)
	if err != nil {
		return nil, wrap("read snapshot stream", unexpected(err))
	}
	switch {
	case len(part) > 1 && part[0] == partBody:
		b.received += int64(len(part) - 1)
		b.sum = crc32.Update(b.sum, castagnoli, part[1:])
		return part[1:], nil
	case len(part) > 0 && part[0] == partAbort:
		return nil, fmt.Errorf("%w: %q", errSnapshotAborted, part[1:])
	case len(part) == 13 && part[0] == partEnd:
		if binary.BigEndian.Uint64(part[1:]) != uint64(b.received) || binary.BigEndian.Uint32(part[9:]) != b.sum {
			return nil, errSnapshotDamaged
		}
		return nil, io.EOF
	}
	return nil, errSnapshotProtocol
}

// shorten returns the text of an error, cut to fit a frame.
func shorten(err error) []byte {
	text := []byte(err.Error())
	return text[:min(len(text), textBytesMax)]
}
