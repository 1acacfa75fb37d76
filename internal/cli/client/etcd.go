package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// etcdPath begins the paths of etcd's API in its JSON form. An etcd serves it since version 3.4.
const etcdPath = "/v3/"

// AskEtcd reads something by etcd's API in its JSON form. path is the part behind /v3/. It also works with an etcd.
func (c *Client) AskEtcd(ctx context.Context, path string, request, answer any) error {
	err := c.ChangeEtcd(ctx, path, request, answer)
	if CodeOf(err) == unknownCode {
		return Problem{api.Problem{Code: timeoutCode, Error: "there was no answer in time: try again"}}
	}
	return err
}

// ChangeEtcd is AskEtcd for requests that change something.
func (c *Client) ChangeEtcd(ctx context.Context, path string, request, answer any) error {
	return c.ChangeEtcdAt(ctx, c.Addresses(), path, request, answer)
}

// ChangeEtcdAt is ChangeEtcd for one member, which has these endpoints.
func (c *Client) ChangeEtcdAt(ctx context.Context, endpoints []string, path string, request, answer any) error {
	if err := c.logIn(ctx); err != nil {
		return err
	}
	response, err := c.First(ctx, endpoints, http.MethodPost, etcdPath+path, request)
	if err != nil {
		return err
	}
	return ReadAnswer(response, answer)
}

// logIn gets a token for the user, if there is one and authentication is on.
func (c *Client) logIn(ctx context.Context) error {
	name, password, given := strings.Cut(c.User, ":")
	if !given || c.token != "" {
		return nil
	}
	var login struct {
		Token string `json:"token"`
	}
	err := c.ask(ctx, http.MethodPost, etcdPath+"auth/authenticate", map[string]string{"name": name, "password": password}, &login)
	if CodeOf(err) == AuthOff {
		return nil
	}
	c.token = login.Token
	return err
}

// addCredentials adds the user to a request. path lacks the sub-path of a proxy.
func (c *Client) addCredentials(request *http.Request, path string) {
	if strings.HasPrefix(path, etcdPath) {
		if c.token != "" {
			request.Header.Set("Authorization", c.token)
		}
		return
	}
	if name, password, given := strings.Cut(c.User, ":"); given {
		request.SetBasicAuth(name, password)
	}
	if c.ZooKeeperUser != "" {
		request.Header.Set(api.AccessHeader, "digest "+c.ZooKeeperUser)
	}
}

// The codes of problems that etcd's API reports by a text. The others have the code "refused".
const (
	AuthOff     = "auth-off"
	NoRootUser  = "no-root-user"
	NoRootRole  = "no-root-role"
	timeoutCode = api.CodeTimeout
	unknownCode = api.CodeUnknownOutcome
)

// etcdProblems are errors of etcd's API that need other words for users of okapi's commands.
var etcdProblems = map[string]api.Problem{
	"authentication is not enabled":     {Code: AuthOff, Error: "authentication is off"},
	"root user does not exist":          {Code: NoRootUser, Error: "there is no user root"},
	"root user does not have root role": {Code: NoRootRole, Error: "the user root does not have the role root"},
	"user name already exists":          {Code: "user-exists", Error: "there is a user with this name already"},
	"user name not found":               {Code: "user-not-found", Error: "there is no user with this name: okapi user list shows all"},
	"role name already exists":          {Code: "role-exists", Error: "there is a role with this name already"},
	"role name not found":               {Code: "role-not-found", Error: "there is no role with this name: okapi role list shows all"},
	"role is not granted to the user":   {Code: "role-not-granted", Error: "the user does not have this role"},
	"permission is not granted to the role": {
		Code:  "permission-not-granted",
		Error: "the role has no permission for exactly these keys: okapi role get shows its permissions",
	},
	"invalid auth management": {
		Code:  "invalid-auth-change",
		Error: "while authentication is on, the user root and its role root must stay",
	},
	"user name is empty": {Code: api.CodeUnauthenticated, Error: "authentication is on: give --user name:password"},
	"invalid auth token": {Code: api.CodeUnauthenticated, Error: "authentication is on: give --user name:password"},
	"authentication failed, invalid user ID or password": {Code: api.CodeUnauthenticated, Error: "the name or the password in --user is wrong"},
	"permission denied": {
		Code:  api.CodePermissionDenied,
		Error: "only a user with the role root may do this: give --user name:password",
	},
	"mvcc: required revision has been compacted":   {Code: "compacted", Error: "this revision was compacted already"},
	"mvcc: required revision is a future revision": {Code: "future-revision", Error: "this revision has not been reached yet"},
	"not capable": {
		Code:  "not-capable",
		Error: "not all members know users and roles yet: start those that are down, and upgrade the old ones",
	},
	"no leader":      {Code: timeoutCode, Error: "there is no leader: see okapi status"},
	"leader changed": {Code: api.CodeNotDone, Error: "the leader has changed, and nothing was done: try again"},
}

// noCertificate begins the answer of an etcd to a client with a certificate, if authentication is on.
const noCertificate = "CommonName of client"

// etcdProblem returns the Problem for an error of etcd's API in its JSON form. It is nil if the text is none.
func etcdProblem(endpoint string, text []byte) error {
	var refused struct {
		Code    int    `json:"code"` // that of gRPC
		Message string `json:"message"`
		Error   string `json:"error"` // the message of etcd 3.4
	}
	if bytes.HasPrefix(text, []byte(noCertificate)) {
		return Problem{api.Problem{
			Code: api.CodePermissionDenied,
			Error: "authentication is on, and certificates do not count for this command: give --user name:password. " +
				"An etcd also refuses a certificate with a common name: give another one, or none",
		}}
	}
	if json.Unmarshal(text, &refused) != nil || refused.Code == 0 {
		return nil
	}
	message := strings.TrimPrefix(strings.TrimPrefix(cmp.Or(refused.Message, refused.Error), "etcdserver: "), "okapi: ")
	if p, known := etcdProblems[message]; known {
		return Problem{p}
	}
	const deadlineExceeded, unavailable = 4, 14
	switch {
	case refused.Code == deadlineExceeded, strings.Contains(message, "timed out"):
		return unknownOutcome(endpoint, message)
	case refused.Code == unavailable:
		return fmt.Errorf("%s does not serve: %s", endpoint, message)
	}
	return Problem{api.Problem{Code: "refused", Error: message}}
}
