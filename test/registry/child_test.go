package registry_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	etcdresolver "go.etcd.io/etcd/client/v3/naming/resolver"
	"go.uber.org/zap"
	"google.golang.org/grpc/resolver"

	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/registry"
)

// envChild makes the test program a child. Its value is the library that the child uses: "registry" or "naming".
const envChild = "OKAPI_REGISTRY_CHILD"

// A job is the command line of a child, which clients/Discovery.java also understands.
//
// A child prints "ready", and reads lines with a port. In the role "instances" it registers the instances with that
// port, and prints "registered". In the role "watchers" it prints "seen" when each client has all instances with that
// port, and "clean" when none has another. It ends with its input. Nothing connects to the registered addresses.
type job struct {
	role, url, service string
	instances, clients int
	ttl                time.Duration
}

func (j job) args() []string {
	return []string{j.role, j.url, j.service, strconv.Itoa(j.instances), strconv.Itoa(j.clients), strconv.Itoa(int(j.ttl.Seconds()))}
}

// A child is a process that can crash.
type child struct {
	input io.Writer
	lines chan string
	kill  func()
	cmd   *exec.Cmd
}

func goChild(library string) func(job) *exec.Cmd {
	return func(j job) *exec.Cmd {
		cmd := exec.Command(os.Args[0], j.args()...)
		cmd.Env = append(os.Environ(), envChild+"="+library)
		return cmd
	}
}

func startChild(t *testing.T, cmd *exec.Cmd) *child {
	t.Helper()
	input, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	// A child prints two lines for each line that it gets, so the channel does not fill.
	c := &child{cmd: cmd, input: input, lines: make(chan string, 64), kill: sync.OnceFunc(func() { cmd.Process.Kill(); cmd.Wait() })}
	t.Cleanup(c.kill)
	go func() {
		defer close(c.lines)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			c.lines <- lines.Text()
		}
	}()
	if !c.prints(limited(t), "ready") {
		t.Fatalf("%v does not start", cmd.Args)
	}
	return c
}

func (c *child) send(port int) { fmt.Fprintln(c.input, port) }

// end kills the child, and returns the processor time that it has used.
func (c *child) end() time.Duration {
	c.kill()
	return (c.cmd.ProcessState.UserTime() + c.cmd.ProcessState.SystemTime()).Round(100 * time.Millisecond)
}

// prints waits for a line. It returns false if ctx or the child ends first.
func (c *child) prints(ctx context.Context, want string) bool {
	for {
		select {
		case line, ok := <-c.lines:
			if !ok || line == want {
				return ok
			}
		case <-ctx.Done():
			return false
		}
	}
}

// crash registers the instances 0 to n-1 in a process, and kills it.
func crash(t *testing.T, url, service string, n int, ttl time.Duration) {
	t.Helper()
	c := startChild(t, goChild("registry")(job{"instances", url, service, n, n, ttl}))
	c.send(1)
	if !c.prints(limited(t), "registered") {
		t.Fatal("the instances are not registered")
	}
	c.kill()
}

// A library has the two sides of a registry. Each call makes a client of its own, and leaves it running.
type library struct {
	register func(j job, id, address string)
	watch    func(j job, update func(addresses []string))
}

var libraries = map[string]library{"registry": {registerByRegistry, watchByRegistry}, "naming": {registerByNaming, watchByNaming}}

func runChild(args []string) {
	number := func(i int) int { return must(strconv.Atoi(args[i])) }
	j, lib := job{args[0], args[1], args[2], number(3), number(4), time.Duration(number(5)) * time.Second}, libraries[os.Getenv(envChild)]
	var lists []*atomic.Pointer[[]string]
	for j.role == "watchers" && len(lists) < j.clients {
		list := new(atomic.Pointer[[]string])
		list.Store(new([]string))
		lib.watch(j, func(addresses []string) { list.Store(&addresses) })
		lists = append(lists, list)
	}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if j.role == "watchers" {
			go report(lists, j.instances, lines.Text())
		} else {
			go registerAll(j, lib, lines.Text())
		}
	}
}

func registerAll(j job, lib library, port string) {
	var wg sync.WaitGroup
	for i := range j.instances {
		wg.Go(func() { lib.register(j, strconv.Itoa(i), fmt.Sprintf("127.1.%d.%d:%s", i/256, i%256, port)) })
	}
	wg.Wait()
	fmt.Println("registered")
}

func report(lists []*atomic.Pointer[[]string], n int, port string) {
	for _, word := range []string{"seen", "clean"} {
		for _, list := range lists {
			for ; ; time.Sleep(50 * time.Millisecond) {
				addresses, current := *list.Load(), 0
				for _, address := range addresses {
					if strings.HasSuffix(address, ":"+port) {
						current++
					}
				}
				if current >= n && (word == "seen" || current == len(addresses)) {
					break
				}
			}
		}
		fmt.Println(word)
	}
}

func registerByRegistry(j job, id, address string) {
	r := registry.New(must(recipes.Open(j.url, recipes.WithTTL(j.ttl))), nil)
	must(r.Register(context.Background(), j.service, registry.Instance{ID: id, Address: address}, nil))
}

func watchByRegistry(j job, update func([]string)) {
	r := registry.New(must(recipes.Open(j.url, recipes.WithTTL(j.ttl))), nil)
	go func() {
		for list, err := range r.Watch(context.Background(), j.service) {
			var addresses []string
			for _, in := range must(list, err).Instances {
				if in.Status == registry.Up {
					addresses = append(addresses, in.Address)
				}
			}
			update(addresses)
		}
	}()
}

// namingClient knows one random member, so that it has one connection as the other clients have. It would connect to
// all members that it knows, and 30,000 connections are more than a process may have.
func namingClient(j job) *clientv3.Client {
	hosts := strings.Split(strings.TrimPrefix(j.url, "etcd://"), ",")
	return must(clientv3.New(clientv3.Config{Endpoints: []string{hosts[rand.N(len(hosts))]}, Logger: zap.NewNop()}))
}

// registerByNaming adds the loop that naming/endpoints leaves to its user: after an error or the loss of the lease, it
// waits a second and begins again.
func registerByNaming(j job, id, address string) {
	ctx, client := context.Background(), namingClient(j)
	manager := must(endpoints.NewManager(client, j.service))
	var once sync.Once
	registered := make(chan struct{})
	go func() {
		for ; ; time.Sleep(time.Second) {
			lease, err := client.Grant(ctx, int64(j.ttl.Seconds()))
			if err != nil {
				continue
			}
			alive, stop := context.WithCancel(ctx)
			renewals, err := client.KeepAlive(alive, lease.ID)
			if err == nil && manager.AddEndpoint(ctx, j.service+"/"+id, endpoints.Endpoint{Addr: address}, clientv3.WithLease(lease.ID)) == nil {
				once.Do(func() { close(registered) })
				for range renewals {
				}
			}
			stop()
		}
	}()
	<-registered
}

func watchByNaming(j job, update func([]string)) {
	var target resolver.Target
	target.URL.Path = "/" + j.service
	must(must(etcdresolver.NewBuilder(namingClient(j))).Build(target, listConn{update: update}, resolver.BuildOptions{}))
}

// listConn takes the place of a gRPC client, so that nothing connects to the instances.
type listConn struct {
	resolver.ClientConn
	update func([]string)
}

func (c listConn) UpdateState(state resolver.State) error {
	var addresses []string
	for _, e := range state.Endpoints {
		addresses = append(addresses, e.Addresses[0].Addr)
	}
	c.update(addresses)
	return nil
}

// must ends a child at an error.
func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
