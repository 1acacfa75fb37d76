package etcd

import (
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// authServer serves etcdserverpb.Auth. The state decides who may change or read users and roles.
type authServer struct {
	pb.UnimplementedAuthServer

	kv    *kvServer // proposes and reads
	authn *auth.Authenticator
	log   *slog.Logger
}

// AuthEnable implements etcdserverpb.AuthServer.
func (a *authServer) AuthEnable(ctx context.Context, r *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	c := &command.SetAuth{Enabled: true}
	_, _ = rand.Read(c.TokenKey[:]) // never fails
	h, err := a.change(ctx, r, c)
	if err == nil {
		a.warnOfOpenTree()
	}
	return &pb.AuthEnableResponse{Header: h}, err
}

// warnOfOpenTree logs a warning if ZooKeeper clients can still read znodes of etcd users without logging in. That is
// usual: new znodes have the access list of their parent.
func (a *authServer) warnOfOpenTree() {
	open := false
	a.kv.replica.Read(func(v state.View) {
		s, _ := v.Settings()
		_, code := v.Exists(&command.Caller{Protocol: command.ZooKeeper}, "/")
		open = s.TreePrefix != "" && code == state.OK
	})
	if open {
		a.log.Warn("authentication is on for etcd clients only: ZooKeeper clients can still read the znodes of etcd users without logging in. To protect the znodes "+
			"below /ann for the user ann, run this command in zkCli.sh",
			"command", "setAcl -R /ann etcd:ann:cdrwa")
	}
}

// AuthDisable implements etcdserverpb.AuthServer.
func (a *authServer) AuthDisable(ctx context.Context, r *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	h, err := a.change(ctx, r, &command.SetAuth{})
	return &pb.AuthDisableResponse{Header: h}, err
}

// AuthStatus implements etcdserverpb.AuthServer. All callers may use it.
func (a *authServer) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	out := &pb.AuthStatusResponse{}
	h, err := a.readUsers(ctx, func(_ state.View, _ *command.Caller, users *state.Auth) state.Code {
		out.Enabled, out.AuthRevision = users.Enabled, users.Revision
		return state.OK
	})
	out.Header = h
	return out, err
}

// Authenticate implements etcdserverpb.AuthServer. It ignores the token of the call: that may be the one which the
// client wants to replace.
func (a *authServer) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	limited, cancel := context.WithTimeout(ctx, a.kv.requestTimeout)
	defer cancel()
	token, err := a.authn.Authenticate(limited, r.GetName(), r.GetPassword())
	if err != nil {
		return nil, authError(ctx, err)
	}
	return &pb.AuthenticateResponse{Header: a.kv.header(a.kv.revision()), Token: token}, nil
}

// UserAdd implements etcdserverpb.AuthServer.
func (a *authServer) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	c := &command.ChangeUser{Action: command.AddUser, Name: r.GetName(), NoPassword: r.GetOptions().GetNoPassword()}
	if !c.NoPassword {
		var err error
		if c.PasswordHash, err = a.hash(ctx, r.GetPassword(), r.GetHashedPassword()); err != nil {
			return nil, err
		}
	}
	h, err := a.change(ctx, r, c)
	return &pb.AuthUserAddResponse{Header: h}, err
}

// UserDelete implements etcdserverpb.AuthServer.
func (a *authServer) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	h, err := a.change(ctx, r, &command.ChangeUser{Action: command.DeleteUser, Name: r.GetName()})
	return &pb.AuthUserDeleteResponse{Header: h}, err
}

// UserChangePassword implements etcdserverpb.AuthServer. After an empty password the user cannot log in any more, as in
// etcd.
func (a *authServer) UserChangePassword(ctx context.Context, r *pb.AuthUserChangePasswordRequest) (*pb.AuthUserChangePasswordResponse, error) {
	c := &command.ChangeUser{Action: command.SetPassword, Name: r.GetName()}
	if r.GetPassword() != "" || r.GetHashedPassword() != "" {
		var err error
		if c.PasswordHash, err = a.hash(ctx, r.GetPassword(), r.GetHashedPassword()); err != nil {
			return nil, err
		}
	}
	h, err := a.change(ctx, r, c)
	return &pb.AuthUserChangePasswordResponse{Header: h}, err
}

// UserGrantRole implements etcdserverpb.AuthServer.
func (a *authServer) UserGrantRole(ctx context.Context, r *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	h, err := a.change(ctx, r, &command.ChangeUser{Action: command.GrantRole, Name: r.GetUser(), Role: r.GetRole()})
	return &pb.AuthUserGrantRoleResponse{Header: h}, err
}

// UserRevokeRole implements etcdserverpb.AuthServer.
func (a *authServer) UserRevokeRole(ctx context.Context, r *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	h, err := a.change(ctx, r, &command.ChangeUser{Action: command.RevokeRole, Name: r.GetName(), Role: r.GetRole()})
	return &pb.AuthUserRevokeRoleResponse{Header: h}, err
}

// UserGet implements etcdserverpb.AuthServer. Users may read their own record.
func (a *authServer) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	out := &pb.AuthUserGetResponse{}
	h, err := a.readUsers(ctx, func(v state.View, who *command.Caller, users *state.Auth) state.Code {
		if code := mayReadUser(v, who, who.User == r.GetName()); code != state.OK {
			return code
		}
		user := users.User(r.GetName())
		if user == nil {
			return state.UserNotFound
		}
		out.Roles = user.Roles
		return state.OK
	})
	out.Header = h
	return out, err
}

// UserList implements etcdserverpb.AuthServer.
func (a *authServer) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	out := &pb.AuthUserListResponse{}
	h, err := a.readUsers(ctx, func(v state.View, who *command.Caller, users *state.Auth) state.Code {
		for i := range users.Users {
			out.Users = append(out.Users, users.Users[i].Name)
		}
		return v.MayManage(who)
	})
	out.Header = h
	return out, err
}

// RoleAdd implements etcdserverpb.AuthServer.
func (a *authServer) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	h, err := a.change(ctx, r, &command.ChangeRole{Action: command.AddRole, Name: r.GetName()})
	return &pb.AuthRoleAddResponse{Header: h}, err
}

// RoleDelete implements etcdserverpb.AuthServer.
func (a *authServer) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	h, err := a.change(ctx, r, &command.ChangeRole{Action: command.DeleteRole, Name: r.GetRole()})
	return &pb.AuthRoleDeleteResponse{Header: h}, err
}

// RoleGrantPermission implements etcdserverpb.AuthServer.
func (a *authServer) RoleGrantPermission(ctx context.Context, r *pb.AuthRoleGrantPermissionRequest) (*pb.AuthRoleGrantPermissionResponse, error) {
	p := r.GetPerm()
	if p == nil {
		if _, err := a.readUsers(ctx, func(v state.View, who *command.Caller, _ *state.Auth) state.Code { return v.MayManage(who) }); err != nil {
			return nil, err
		}
		return nil, rpctypes.ErrGRPCPermissionNotGiven
	}
	h, err := a.change(ctx, r, &command.ChangeRole{
		Action: command.GrantPermission, Name: r.GetName(), Key: string(p.GetKey()), End: string(p.GetRangeEnd()), Use: command.KeyUse(p.GetPermType()),
	})
	return &pb.AuthRoleGrantPermissionResponse{Header: h}, err
}

// RoleRevokePermission implements etcdserverpb.AuthServer.
func (a *authServer) RoleRevokePermission(ctx context.Context, r *pb.AuthRoleRevokePermissionRequest) (*pb.AuthRoleRevokePermissionResponse, error) {
	h, err := a.change(ctx, r, &command.ChangeRole{
		Action: command.RevokePermission, Name: r.GetRole(), Key: string(r.GetKey()), End: string(r.GetRangeEnd()),
	})
	return &pb.AuthRoleRevokePermissionResponse{Header: h}, err
}

// RoleGet implements etcdserverpb.AuthServer. Users may read their own roles. The role root shows the one permission
// that it is equal to.
func (a *authServer) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	out := &pb.AuthRoleGetResponse{}
	h, err := a.readUsers(ctx, func(v state.View, who *command.Caller, users *state.Auth) state.Code {
		user := users.User(who.User)
		if code := mayReadUser(v, who, user != nil && user.Has(r.GetRole())); code != state.OK {
			return code
		}
		role := users.Role(r.GetRole())
		if role == nil {
			return state.RoleNotFound
		}
		out.Perm = permissions(role)
		return state.OK
	})
	out.Header = h
	return out, err
}

// RoleList implements etcdserverpb.AuthServer.
func (a *authServer) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	out := &pb.AuthRoleListResponse{}
	h, err := a.readUsers(ctx, func(v state.View, who *command.Caller, users *state.Auth) state.Code {
		for i := range users.Roles {
			out.Roles = append(out.Roles, users.Roles[i].Name)
		}
		return v.MayManage(who)
	})
	out.Header = h
	return out, err
}

// mayReadUser checks whether a caller may read a user or role. own says that it is the caller's own.
func mayReadUser(v state.View, who *command.Caller, own bool) state.Code {
	if own {
		return v.IsLoggedIn(who)
	}
	return v.MayManage(who)
}

// permissions returns the permissions of a role as messages.
func permissions(r *state.Role) []*authpb.Permission {
	if r.Name == "root" {
		return []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}}
	}
	var out []*authpb.Permission
	for _, p := range r.Permissions {
		out = append(out, &authpb.Permission{PermType: authpb.Permission_Type(p.Use), Key: []byte(p.Key), RangeEnd: []byte(p.End)})
	}
	return out
}

// readUsers calls fn with a linearizable view. It returns the header of the response. Its error is a status for the
// client.
func (a *authServer) readUsers(ctx context.Context, fn func(v state.View, who *command.Caller, users *state.Auth) state.Code) (*pb.ResponseHeader, error) {
	revision := int64(0)
	err := a.kv.readAs(ctx, false, func(v state.View, who *command.Caller) state.Code {
		revision = v.Revision()
		return fn(v, who, v.Auth())
	})
	if err != nil {
		return nil, err
	}
	return a.kv.header(revision), nil
}

// change proposes a command. Its error is a status for the client.
func (a *authServer) change(ctx context.Context, r proto.Message, c command.Command) (*pb.ResponseHeader, error) {
	if err := a.awaitLevel(ctx); err != nil {
		return nil, err
	}
	result, err := a.kv.propose(ctx, r, c)
	if err != nil {
		return nil, err
	}
	return a.kv.header(result.Revision), nil
}

// levelInterval is the time between two checks of the cluster's feature level.
const levelInterval = 50 * time.Millisecond

// awaitLevel waits until all members understand users and roles. A new cluster finds that out in its first seconds, and
// an upgraded one when its last member is upgraded.
func (a *authServer) awaitLevel(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, a.kv.requestTimeout)
	defer cancel()
	tick := time.NewTicker(levelInterval)
	defer tick.Stop()
	for {
		level := uint64(0)
		a.kv.replica.Read(func(v state.View) { level = v.Level() })
		if level >= command.LevelUsers {
			return nil
		}
		select {
		case <-tick.C:
		case <-limited.Done():
			a.log.Warn("users and roles cannot be changed yet: the cluster does not know whether all members understand them; start the members that are down, and upgrade the old ones")
			return rpctypes.ErrGRPCNotCapable
		}
	}
}

// hash returns the hash of a password, which the client may have computed itself. Hashing takes much processor time, so
// it first checks whether the caller may change users.
func (a *authServer) hash(ctx context.Context, password, hashed string) (string, error) {
	who, err := identify(ctx, a.authn)
	if err != nil {
		return "", err
	}
	code := state.OK
	a.kv.replica.Read(func(v state.View) { code = v.MayManage(&who) })
	if code != state.OK {
		return "", refusal(code, "")
	}
	if password == "" && hashed != "" {
		return checkHashedPassword(hashed)
	}
	hash, err := a.authn.Hash(ctx, password)
	if err != nil {
		return "", writeError(err)
	}
	return hash, nil
}
