package nacos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/registry"
)

// httpCall is a request of the HTTP API.
type httpCall struct {
	call
	w http.ResponseWriter
	r *http.Request
}

func (s *Server) serveHTTP(w http.ResponseWriter, r *http.Request) (name string, err error) {
	name = r.Method + " " + path.Clean(r.URL.Path)
	if route, isKnown := s.routes[name]; isKnown {
		err = (&httpCall{call{Server: s, began: time.Now()}, w, r}).serve(r.Context(), name, route)
	} else {
		name, err = registry.UnknownRequest, unsupported(name)
	}
	if err != nil {
		err = fmt.Errorf("okapi: %w", err)
	}
	return name, err
}

// serve sends the response, unless it returns an error.
func (c *httpCall) serve(ctx context.Context, name string, route httpRoute) error {
	if err := c.parseForm(); err != nil {
		return registry.Invalid("the request cannot be read: %.200v", err)
	}
	token := cmp.Or(c.value("accessToken"), strings.TrimPrefix(c.r.Header.Get("Authorization"), "Bearer "))
	login := registry.Login{Token: token, User: c.r.Form.Get("username"), Password: c.r.Form.Get("password")} // Node's client has no token.
	if err := c.identify(ctx, name, route.Request, c.r.RemoteAddr, login); err != nil {
		return err
	}
	if err := c.readParameters(); err != nil {
		return err
	}
	result, err := route.serve(c, ctx)
	if err != nil {
		return err
	}
	if _, isText := result.(text); !isText { // Java 1.x reads the charset from here.
		c.w.Header().Set("Content-Type", "application/json;charset=UTF-8")
	}
	return registry.Send(ctx, c.w, result)
}

// parseForm reads the query and the body. net/http refuses semicolons, and drops the body of a DELETE and a
// multipart one. Without its namespace, a request would change the public one.
func (c *httpCall) parseForm() (err error) {
	var body []byte
	switch kind, _, _ := strings.Cut(strings.ToLower(c.r.Header.Get("Content-Type")), ";"); strings.TrimSpace(kind) {
	case "multipart/form-data":
		err = errors.New("want a URL-encoded form, not a multipart one")
	case "application/x-www-form-urlencoded":
		body, err = io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, c.bodyBytesMax()))
	}
	first, second := string(body), c.r.URL.RawQuery
	if c.r.Method == http.MethodDelete { // A body must not change what the URL deletes.
		first, second = second, first
	}
	if err == nil {
		c.r.Form, err = registry.ParseQuery(first + "&" + second)
	}
	return err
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
	if len(value) > registry.RecordBytesMax {
		return registry.Invalid("%s has %d bytes: want at most %d", name, len(value), registry.RecordBytesMax)
	}
	if err := json.Unmarshal([]byte(cmp.Or(value, "null")), into); err != nil {
		return registry.Invalid("%s %.40q cannot be read: %.200v", name, value, err)
	}
	return nil
}

// login returns an etcd token. It needs no quorum, because lists must go on without one.
func (c *httpCall) login(ctx context.Context) (any, error) {
	c.CatchUp(ctx)
	user := c.r.Form.Get("username")
	token, err := c.Member.Authenticator.AuthenticateLocally(ctx, user, c.r.Form.Get("password"))
	switch {
	case errors.Is(err, auth.ErrOff):
		token, err = "authentication-is-off", nil
	case registry.IsWrongLogin(err):
		err = registry.Refuse(http.StatusForbidden, "%v", auth.ErrPassword)
	}
	// Clients log in again only shortly before the end, and look every 5 s.
	return object{"accessToken": token, "tokenTtl": max(c.options.TokenTTL/2/time.Second, 1), "globalAdmin": false, "username": user}, err
}

func (*httpCall) getStatus(context.Context) (any, error) { return object{"status": "UP"}, nil }
