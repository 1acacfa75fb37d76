package command

// The list of all kinds. Every kind has one implementation.
var (
	_ Command = (*Put)(nil)
	_ Command = (*Range)(nil)
	_ Command = (*DeleteRange)(nil)
	_ Command = (*Txn)(nil)
	_ Command = (*Compact)(nil)
	_ Command = (*LeaseGrant)(nil)
	_ Command = (*LeaseRevoke)(nil)
	_ Command = (*Alarm)(nil)
	_ Command = (*SetAuth)(nil)
	_ Command = (*ChangeUser)(nil)
	_ Command = (*ChangeRole)(nil)
	_ Command = (*Create)(nil)
	_ Command = (*Delete)(nil)
	_ Command = (*SetData)(nil)
	_ Command = (*SetACL)(nil)
	_ Command = (*Check)(nil)
	_ Command = (*Multi)(nil)
	_ Command = (*OpenSession)(nil)
	_ Command = (*AttachSession)(nil)
	_ Command = (*CloseSession)(nil)
	_ Command = (*DeleteTree)(nil)
	_ Command = (*Bootstrap)(nil)
	_ Command = (*Expire)(nil)
	_ Command = (*Reap)(nil)
	_ Command = (*PublishMember)(nil)
	_ Command = (*ChangeMembers)(nil)
	_ Command = (*SetLevel)(nil)
	_ Command = (*Declare)(nil)
	_ Command = (*Edit)(nil)
	_ Command = (*Follow)(nil)
	_ Command = (*Replay)(nil)
	_ Command = (*FollowEtcd)(nil)
	_ Command = (*ReplayKeys)(nil)
	_ Command = (*Forget)(nil)
	_ Command = (*Renumber)(nil)
	_ Command = (*NoteSource)(nil)
)

// String returns the name of the kind, for metrics, logs and tests. It is "unknown" for an unknown kind.
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return "unknown"
}

var kindNames = [...]string{
	KindPut:         "put",
	KindRange:       "range",
	KindDeleteRange: "delete_range",
	KindTxn:         "txn",
	KindCompact:     "compact",
	KindLeaseGrant:  "lease_grant",
	KindLeaseRevoke: "lease_revoke",
	KindAlarm:       "alarm",
	KindSetAuth:     "set_auth",
	KindChangeUser:  "change_user",
	KindChangeRole:  "change_role",

	KindCreate:        "create",
	KindDelete:        "delete",
	KindSetData:       "set_data",
	KindSetACL:        "set_acl",
	KindCheck:         "check",
	KindMulti:         "multi",
	KindOpenSession:   "open_session",
	KindAttachSession: "attach_session",
	KindCloseSession:  "close_session",
	KindDeleteTree:    "delete_tree",

	KindBootstrap: "bootstrap",
	KindExpire:    "expire",
	KindReap:      "reap",

	KindPublishMember: "publish_member",
	KindChangeMembers: "change_members",
	KindSetLevel:      "set_level",
	KindDeclare:       "declare",
	KindEdit:          "edit",
	KindFollow:        "follow",
	KindReplay:        "replay",
	KindFollowEtcd:    "follow_etcd",
	KindReplayKeys:    "replay_keys",
	KindForget:        "forget",
	KindRenumber:      "renumber",
	KindNoteSource:    "note_source",
}
