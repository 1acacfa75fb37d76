package api

// Login is a user's request for a token.
type Login struct {
	Name     string `json:"name"`
	Password string `json:"password"`
}

// Token is the answer to a Login. All members accept it as a bearer token.
type Token struct {
	Token string `json:"token"`
}

// Caller is the user that a member has authenticated for a request.
type Caller struct {
	// ClusterName is the member's --console-name.
	ClusterName string `json:"cluster_name,omitempty"`
	// Authentication says that callers must log in.
	Authentication bool `json:"authentication"`
	// User is the name of the user, and Roles are its roles. They are empty without authentication.
	User  string   `json:"user,omitempty"`
	Roles []string `json:"roles,omitempty"`
	// Manages says that the caller may make requests about the whole cluster.
	Manages bool `json:"manages"`
	// Monitors says that the caller may see the health of the cluster.
	Monitors bool `json:"monitors"`
	// Limited says that roles keep the caller from some items. Readable then has the first name of each range that it
	// may read.
	Limited  bool   `json:"limited,omitempty"`
	Readable []Name `json:"readable,omitempty"`
}

// Rights says what a user or an identity may do with an item, and which roles cover it.
type Rights struct {
	// Actions has read, write and delete for a key. For a znode it also has create, which is about children, and admin,
	// which is about the access list.
	Actions []Right `json:"actions"`
	// Roles are the roles with a permission for the item. Only a caller that manages the cluster gets them.
	Roles []RoleRight `json:"roles,omitempty"`
}

// Right says whether one action is allowed, and what decides that.
type Right struct {
	Action  string `json:"action"`
	Allowed bool   `json:"allowed"`
	// Role is a role that allows the action, and Entry an entry of an access list that allows it.
	Role  string `json:"role,omitempty"`
	Entry *ACL   `json:"entry,omitempty"`
	// RefusedBy is "roles" or "access list", if the action is not allowed. For the removal of the root znode it is
	// "reserved".
	RefusedBy string `json:"refused_by,omitempty"`
}

// RoleRight is what a role allows for an item, and which users have the role.
type RoleRight struct {
	Role  string   `json:"role"`
	Read  bool     `json:"read"`
	Write bool     `json:"write"`
	Users []string `json:"users"`
}
