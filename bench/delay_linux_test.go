package bench

import (
	"context"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// delayProxy adds latency to TCP connections. It keeps reading while earlier bytes wait, so it does not limit the
// bandwidth. Unlike a real link, it does not delay TCP's acknowledgements.
type delayProxy struct {
	t      testing.TB
	to     string
	oneWay time.Duration
	chunks sync.Pool
}

// chunk is the result of one read.
type chunk struct {
	bytes [128 << 10]byte
	n     int
	due   time.Time
}

// chunksMax bounds one direction of a connection. At the bound, the proxy stops reading.
const chunksMax = 1024

// startDelayProxy forwards connections from one address to another until the test ends.
func startDelayProxy(t testing.TB, from, to string, roundTrip time.Duration) {
	listener, err := net.Listen("tcp", from)
	must(t, err)
	p := &delayProxy{t: t, to: to, oneWay: roundTrip / 2, chunks: sync.Pool{New: func() any { return new(chunk) }}}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			all.Go(func() { p.serve(c) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		all.Wait()
	})
}

func (p *delayProxy) serve(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", p.to)
	// A ZooKeeper follower may connect before its leader listens. It retries a refused connection, but not a closed one.
	for try := 0; err != nil && try < 40; try++ {
		time.Sleep(pollInterval)
		server, err = net.Dial("tcp", p.to)
	}
	if err != nil {
		return
	}
	defer context.AfterFunc(p.t.Context(), func() { client.Close(); server.Close() })()
	var all sync.WaitGroup
	for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
		queue := make(chan *chunk, chunksMax)
		all.Go(func() { p.receive(ends[0], queue) })
		all.Go(func() { p.deliver(ends[1], queue) })
	}
	all.Wait()
}

func (p *delayProxy) receive(from net.Conn, queue chan<- *chunk) {
	defer close(queue)
	for {
		c := p.chunks.Get().(*chunk)
		n, err := from.Read(c.bytes[:])
		if err != nil {
			return
		}
		c.n, c.due = n, time.Now().Add(p.oneWay)
		queue <- c
	}
}

func (p *delayProxy) deliver(to net.Conn, queue <-chan *chunk) {
	defer to.Close()
	timer := newExactTimer(p.t)
	defer timer.file.Close()
	for c := range queue {
		timer.sleep(time.Until(c.due))
		if _, err := to.Write(c.bytes[:c.n]); err != nil {
			to.Close() // This ends the other direction, which closes the source of the queue.
		}
		p.chunks.Put(c)
	}
}

// exactTimer is a timerfd. In an idle process, Go's own timers are up to a millisecond late.
type exactTimer struct {
	t    testing.TB
	fd   int
	file *os.File
}

func newExactTimer(t testing.TB) exactTimer {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		t.Errorf("create timer: %v", err)
	}
	return exactTimer{t, fd, os.NewFile(uintptr(fd), "timer")}
}

func (e exactTimer) sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	err := unix.TimerfdSettime(e.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
	if err == nil {
		_, err = io.ReadFull(e.file, make([]byte, 8))
	}
	if err != nil {
		e.t.Errorf("wait for timer: %v", err)
	}
}

// startWithSlowSyncs starts the member's command so that each fsync and fdatasync first waits for syncDelay. The
// process inherits a seccomp filter from the thread that starts it. Unlike strace, the filter stops no other system
// call. It needs Linux 5.19.
func (m *member) startWithSlowSyncs() error {
	started := make(chan error)
	var thread sync.WaitGroup
	thread.Go(func() {
		runtime.LockOSThread() // Never unlocked, so the thread and its filter end with the goroutine.
		listener, err := filterSyncs()
		if err != nil {
			started <- err
			return
		}
		defer listener.Close()
		thread.Go(func() { m.serveSyncs(listener) })
		started <- m.cmd.Start()
		<-m.t.Context().Done()
		if m.cmd.Process != nil {
			_ = m.cmd.Process.Kill() // Without the listener, its syncs would fail.
		}
	})
	m.t.Cleanup(thread.Wait)
	return <-started
}

// filterSyncs makes the syncs of this thread and its children wait for an answer on the returned file.
func filterSyncs() (*os.File, error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return nil, os.NewSyscallError("prctl", err)
	}
	// Without the second flag, a signal would restart the delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, os.NewSyscallError("seccomp", errno)
	}
	err := unix.SetNonblock(int(fd), true)
	return os.NewFile(fd, "seccomp"), err
}

// serveSyncs lets each sync continue after the delay, until the listener is closed. Syncs do not wait for each other.
func (m *member) serveSyncs(listener *os.File) {
	raw, _ := listener.SyscallConn() // It fails only for nil.
	var all sync.WaitGroup
	defer all.Wait()
	for m.t.Context().Err() == nil {
		var notification [10]uint64 // seccomp_notif, which begins with its id
		// Read also fails if a signal interrupts the kernel's poll of the listener, so only the context ends the loop.
		err := raw.Read(func(fd uintptr) bool { return isReadable(fd) })
		if err != nil || !m.seccompControl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&notification)) {
			continue
		}
		all.Go(func() {
			timer := newExactTimer(m.t)
			defer timer.file.Close()
			timer.sleep(m.syncDelay)
			response := struct {
				id, _    uint64
				_, flags uint32
			}{id: notification[0], flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			m.seccompControl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response))
		})
	}
}

// isReadable is needed because receiving a notification ignores O_NONBLOCK.
func isReadable(fd uintptr) bool {
	for {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, 0); err != unix.EINTR && fds[0].Revents&unix.POLLERR == 0 {
			return fds[0].Revents&unix.POLLIN != 0
		}
	}
}

// seccompControl makes an ioctl. It returns false if the sync was interrupted or the listener is closed.
func (m *member) seccompControl(listener *os.File, request uintptr, argument unsafe.Pointer) bool {
	raw, _ := listener.SyscallConn()
	errno := unix.EINTR
	for errno == unix.EINTR {
		if raw.Control(func(fd uintptr) { _, _, errno = unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(argument)) }) != nil {
			return false
		}
	}
	if errno != 0 && errno != unix.ENOENT {
		m.t.Errorf("delay sync: %v", errno)
	}
	return errno == 0
}
