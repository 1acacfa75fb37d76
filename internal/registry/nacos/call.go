package nacos

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/registry"
)

// call is one request, of either transport.
type call struct {
	*Server
	parameters
	caller  command.Caller
	session *session // nil over HTTP
	began   time.Time
}

// parameters are the fields of all requests, with their names in gRPC's JSON.
type parameters struct {
	RequestID string

	serviceName
	Type                   string
	Instance               instance
	Instances              []instance
	Cluster, Clusters      string
	Subscribe, HealthyOnly bool
	PageNo, PageSize       int
	Selector               string

	configName
	Content, CasMD5, Tag string
	AdditionMap          struct{ Tag, BetaIPs, EncryptedDataKey string }
	Listen               bool
	ConfigListenContexts []knownConfig
}

// The parts of responses.
type (
	object = registry.Object
	text   = registry.Text
)

// identify finds the caller, and checks that it may make a request.
func (c *call) identify(ctx context.Context, name string, row auth.Request, remote string, by registry.Login) (err error) {
	by.Advice = "set username and password to those of an etcd user"
	c.caller, err = c.Identify(ctx, name, row, remote, by)
	return err
}

func unsupported(what string) error { return registry.Unsupported(protocol, what) }

// isFinal reports whether repeating an attempt would give the same result.
func isFinal(err error) bool {
	status := admin.StatusOf(err)
	return status < http.StatusInternalServerError && status != http.StatusConflict // A conflict ends, as with a cutover.
}

var errNoMemory = errors.New("this member has no memory for more subscriptions, listeners and instances: use fewer, or another member")
