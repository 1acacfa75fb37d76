package consul

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/registry"
)

// call is one request.
type call struct {
	*Server
	w http.ResponseWriter
	r *http.Request
	// subject is the rest of the path after the route: a name, an ID or a key.
	subject string
	query   url.Values
	caller  command.Caller
	// node is the caller's IP address.
	node  string
	began time.Time
}

func (c *call) registrantOf(in *instance) admin.Registrant {
	who := in.as(c.caller)
	who.Began = c.began
	return who
}

// partsMax limits the JSON values of a request.
const partsMax = 10_000

// serve sends the response, unless it returns an error.
func (c *call) serve(ctx context.Context, name string, r route) (err error) {
	c.began = time.Now()
	if c.query, err = registry.ParseQuery(c.r.URL.RawQuery); err != nil {
		return registry.Invalid("the parameters cannot be read: %.200v", err)
	}
	if c.caller, err = c.Identify(ctx, name, r.Request, c.r.RemoteAddr, c.login()); err != nil {
		return err
	}
	if c.node = auth.Remote(auth.Origin(c.r.RemoteAddr)); r.Cost == auth.Writes {
		err = c.requireWritable(c.caller)
	}
	if err := cmp.Or(c.checkScope(), err); err != nil {
		return err
	}
	result, err := r.serve(c, ctx)
	if err != nil || result == nil {
		return err
	}
	return registry.Send(ctx, c.w, result)
}

// login reads the token. Clients never renew theirs, so it is mostly a user with its password.
func (c *call) login() registry.Login {
	l := registry.Login{Advice: "set the token to USER:PASSWORD of an etcd user"}
	token := cmp.Or(c.query.Get("token"), c.r.Header.Get("X-Consul-Token"))
	if bearer, is := strings.CutPrefix(c.r.Header.Get("Authorization"), "Bearer "); is {
		token = cmp.Or(token, bearer)
	}
	if user, password, is := strings.Cut(token, ":"); is {
		l.User, l.Password = user, password
	} else if l.Token = token; token == "" {
		l.User, l.Password, _ = c.r.BasicAuth()
	}
	return l
}

// checkScope refuses parameters whose answer would be another one.
func (c *call) checkScope() error {
	for _, name := range [...]string{"filter", "peer", "ns", "partition", "sameness-group"} {
		if value := c.query.Get(name); value != "" && value != "default" {
			return unsupported("the parameter " + name)
		}
	}
	inHeaders := Scope{c.r.Header.Get("X-Consul-Namespace"), c.r.Header.Get("X-Consul-Partition")}
	return cmp.Or(inHeaders.requireDefault(), c.checkDatacenter(c.query.Get("dc")))
}

// Scope is a part of each body. A request for another scope must not change the data of the default one.
type Scope struct{ Namespace, Partition string }

// IsDefault reports whether it is the only scope that okapi has.
func (s Scope) IsDefault() bool {
	return cmp.Or(s.Namespace, "default") == "default" && cmp.Or(s.Partition, "default") == "default"
}

func (s Scope) requireDefault() error {
	if !s.IsDefault() {
		return unsupported("a namespace or partition")
	}
	return nil
}

func (c *call) checkDatacenter(name string) error {
	if own := c.options.Datacenter; name != "" && name != own {
		return registry.Refuse(http.StatusInternalServerError, "there is no datacenter %.80q: this is %s (--consul-datacenter), and it knows no others", name, own)
	}
	return nil
}

// flag reads a parameter that may be bare, empty or false.
func (c *call) flag(name string) bool {
	is, err := strconv.ParseBool(c.query.Get(name))
	return is || err != nil && c.query.Has(name)
}

// number reads a parameter, if it is there.
func (c *call) number(name string, into *uint64) (err error) {
	if !c.query.Has(name) {
		return nil
	}
	if *into, err = strconv.ParseUint(c.query.Get(name), 10, 64); err != nil {
		return registry.Invalid("%s %.40q: want a number", name, c.query.Get(name))
	}
	return nil
}

// decode reads a JSON body. An empty one leaves the defaults.
func (c *call) decode(into any) error {
	body, err := registry.ReadBody(c.w, c.r, 2*valueBytesMax)
	if err != nil || len(body) == 0 {
		return err
	}
	if err = admin.CheckParts(body, partsMax); err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return registry.Invalid("the request cannot be read: %.200v", err)
	}
	if scoped, is := into.(interface{ requireDefault() error }); is {
		return scoped.requireDefault()
	}
	return nil
}

// duration is a text with a unit, or a number of nanoseconds.
type duration time.Duration

// UnmarshalJSON implements json.Unmarshaler.
func (d *duration) UnmarshalJSON(raw []byte) error {
	var text string
	if json.Unmarshal(raw, &text) != nil {
		return json.Unmarshal(raw, (*int64)(d))
	}
	parsed, err := time.ParseDuration(cmp.Or(text, "0"))
	*d = duration(parsed)
	return err
}

// decodeFields decodes an object whose fields may have underscores, as in an agent's files: tls_skip_verify.
func decodeFields(raw []byte, into any) error {
	if !bytes.ContainsRune(raw, '_') {
		return json.Unmarshal(raw, into)
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw, &fields); err != nil {
		return err
	}
	renamed := map[string]json.RawMessage{}
	for name, value := range fields {
		renamed[strings.ReplaceAll(name, "_", "")] = value
	}
	return json.Unmarshal(registry.AppendJSON(nil, renamed), into)
}

// decodeExactly refuses unknown fields. A deletion needs that, because it removes more if a field is missing.
func decodeExactly(raw []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into)
}
