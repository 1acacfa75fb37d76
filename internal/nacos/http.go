package nacos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// httpCall is a request of the HTTP API.
type httpCall struct {
	call
	w http.ResponseWriter
	r *http.Request
}

type linkKey struct{}

func (s *Server) newHTTP() *http.Server {
	routes := httpRoutes()
	web := s.NewWebServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := r.Method + " " + path.Clean(r.URL.Path)
		var err error
		if route, isKnown := routes[name]; isKnown {
			err = (&httpCall{call{Server: s}, w, r}).serve(r.Context(), name, route)
		} else {
			name, err = unknownRequest, unsupported(name)
		}
		if s.count(name, err); err != nil {
			http.Error(w, "okapi: "+err.Error(), admin.StatusOf(err))
		}
	}))
	contextOf := web.ConnContext
	web.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(contextOf(ctx, conn), linkKey{}, conn)
	}
	return web
}

// serve sends the response, unless it returns an error.
func (c *httpCall) serve(ctx context.Context, name string, route httpRoute) error {
	if l, _ := ctx.Value(linkKey{}).(*link); !l.admit() {
		c.w.Header().Set("Connection", "close")
		return errTooManyClients
	}
	c.r.Body = http.MaxBytesReader(c.w, c.r.Body, c.bodyBytesMax())
	if err := c.r.ParseForm(); err != nil {
		return invalid("the request cannot be read: %.200v", err)
	}
	token := cmp.Or(c.value("accessToken"), strings.TrimPrefix(c.r.Header.Get("Authorization"), "Bearer "))
	if err := c.identify(ctx, name, route.Request, c.r.RemoteAddr, login{token, c.r.Form.Get("username"), c.r.Form.Get("password")}); err != nil {
		return err
	}
	if err := c.readParameters(); err != nil {
		return err
	}
	result, err := route.serve(c, ctx)
	if err == nil {
		err = budget.Prepare(ctx, sizeOf(result))
	}
	if err == nil {
		c.send(result)
	}
	return err
}

func (c *httpCall) send(result any) {
	body, isText := result.(text)
	contentType := "text/plain;charset=UTF-8"
	if !isText {
		body, contentType = appendJSON(nil, result), "application/json;charset=UTF-8"
	}
	c.w.Header().Set("Content-Type", contentType)
	c.w.Header().Set("X-Content-Type-Options", "nosniff")
	c.w.Header().Set("Cache-Control", "no-store")
	_, _ = c.w.Write(body) // An error means that the client has gone.
}

// value returns a parameter that clients may also send as a header.
func (c *httpCall) value(name string) string { return cmp.Or(c.r.Form.Get(name), c.r.Header.Get(name)) }

func (c *httpCall) readParameters() error {
	get, in := c.r.Form.Get, &c.Instance
	c.serviceName = serviceName{get("namespaceId"), get("groupName"), get("serviceName")}
	if group, name, is := strings.Cut(c.ServiceName, separator); is {
		c.GroupName, c.ServiceName = group, name
	}
	*in = newInstance()
	in.IP, in.ClusterName, c.Cluster, c.Selector = get("ip"), cmp.Or(get("clusterName"), get("cluster")), get("clusters"), get("selector")
	c.configName = configName{get("tenant"), get("group"), get("dataId")}
	c.Content, c.CasMD5, c.Tag = get("content"), c.value("casMd5"), cmp.Or(get("tag"), get("beta"))
	c.AdditionMap.BetaIPs, c.AdditionMap.EncryptedDataKey = c.value("betaIps"), get("encryptedDataKey")
	return cmp.Or(c.scalar("port", &in.Port), c.scalar("weight", &in.Weight), c.scalar("healthy", &in.Healthy), c.scalar("enable", &in.Enabled),
		c.scalar("enabled", &in.Enabled), c.scalar("ephemeral", &in.Ephemeral), c.scalar("healthyOnly", &c.HealthyOnly),
		c.scalar("pageNo", &c.PageNo), c.scalar("pageSize", &c.PageSize), in.Metadata.parse(get("metadata")))
}

// scalar reads a number or a boolean. Python writes True.
func (c *httpCall) scalar(name string, into any) error {
	return decodeParameter(name, strings.ToLower(c.r.Form.Get(name)), into)
}

func decodeParameter(name, value string, into any) error {
	if len(value) > recordBytesMax {
		return invalid("%s has %d bytes: want at most %d", name, len(value), recordBytesMax)
	}
	if err := json.Unmarshal([]byte(cmp.Or(value, "null")), into); err != nil {
		return invalid("%s %.40q cannot be read: %.200v", name, value, err)
	}
	return nil
}

// login returns an etcd token. It needs no quorum, because lists must go on without one.
func (c *httpCall) login(ctx context.Context) (any, error) {
	c.catchUp(ctx)
	user := c.r.Form.Get("username")
	token, err := c.Member.Authenticator.AuthenticateLocally(ctx, user, c.r.Form.Get("password"))
	switch {
	case errors.Is(err, auth.ErrOff):
		token, err = "authentication-is-off", nil
	case isWrongLogin(err):
		err = refuse(http.StatusForbidden, "%v", auth.ErrPassword)
	}
	// Clients log in again only shortly before the end, and look every 5 s.
	return object{"accessToken": token, "tokenTtl": max(c.TokenTTL/2/time.Second, 1), "globalAdmin": false, "username": user}, err
}

func (*httpCall) getStatus(context.Context) (any, error) { return object{"status": "UP"}, nil }
