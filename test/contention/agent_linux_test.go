package contention

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/okapi-kv/okapi/test/harness"
)

// user is an actor inside an agent that is written in Go.
type user interface {
	// call performs an operation. ctx ends when the actor is closed.
	call(ctx context.Context, operation string, args []string) (any, error)
	// close ends the calls that ignore their context, and the session if the actor has its own.
	close()
}

// errBroken marks an error that the recipe must not return.
var errBroken = errors.New("unexpected error")

// runAgent serves requests until its input ends. kind is etcd for etcd's own recipes, or else the name of our agent.
func runAgent(kind, zooKeepers, etcds string) {
	newUser := func(_, recipe, path string) user { return newEtcdUser(etcds, recipe, path) }
	if kind != etcd {
		newUser = ourUsers(kind, zooKeepers, etcds)
	}
	type openActor struct {
		user
		ctx    context.Context
		cancel context.CancelFunc
		calls  sync.WaitGroup
	}
	actors := map[string]*openActor{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		id, operation, args := words[0], words[1], words[2:]
		if operation == "open" {
			ctx, cancel := context.WithCancel(context.Background())
			actors[id] = &openActor{user: newUser(args[0], args[1], args[2]), ctx: ctx, cancel: cancel}
		}
		a := actors[id]
		if operation != "close" {
			a.calls.Go(func() { fmt.Println(id, formatReply(a.call(a.ctx, operation, args))) })
			continue
		}
		delete(actors, id)
		go func() {
			a.cancel()
			a.close()
			a.calls.Wait()
			fmt.Println(id, "closed")
		}()
	}
}

// agentTLS returns nil if the run has no logins and no TLS.
func agentTLS() *tls.Config {
	if os.Getenv(envCA) == "" {
		return nil
	}
	config, err := harness.TrustingTLS(os.Getenv(envCA))
	if err != nil {
		panic(err)
	}
	return config
}

func formatReply(result any, err error) string {
	switch {
	case errors.Is(err, errBroken):
		return fmt.Sprintf("broken %q", err)
	case err != nil:
		return fmt.Sprintf("failed %q", err)
	case result == nil:
		return "ok"
	}
	return fmt.Sprint("ok ", result)
}
