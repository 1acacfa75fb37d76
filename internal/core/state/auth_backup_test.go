package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestMayCopy: a backup has all data, so each access list in it must allow it.
func TestMayCopy(t *testing.T) {
	stranger := command.Caller{Protocol: command.Etcd, Identities: []command.Identity{{Scheme: "ip", ID: "10.0.0.1"}}}
	super := command.Caller{Protocol: command.Etcd, Identities: []command.Identity{{Scheme: "super"}}}
	closed, reading := []command.ACL{acl(31, "ip", "10.9.9.9")}, []command.ACL{acl(1, "world", "anyone")}
	withList := func(path string, list []command.ACL) *command.Create {
		c := newNode(path)
		c.ACL = list
		return c
	}
	for _, tt := range []struct {
		name string
		do   []command.Command
		want Code
	}{
		{"all open", []command.Command{newNode("/a"), withFlags("/e", command.FlagEphemeral)}, OK},
		{"one for reading alone", []command.Command{withList("/a", reading)}, OK},
		{"one closed", []command.Command{newNode("/a"), withList("/a/b", closed)}, PermissionDenied},
		{"one that was closed", []command.Command{withList("/a", closed), &command.SetACL{Path: "/a", ACL: openList(), Version: -1}}, PermissionDenied},
		{"one that was closed, and is gone", []command.Command{withList("/a", closed), &command.Delete{Path: "/a", Version: -1}}, PermissionDenied},
		{"one with a hash", []command.Command{withList("/a", append([]command.ACL{acl(31, "digest", "ann:hash")}, reading...))}, PermissionDenied},
		{"an ephemeral one that others may not delete", []command.Command{newNode("/a"), withFlags("/a/e", command.FlagEphemeral), &command.SetACL{Path: "/a", ACL: reading, Version: -1}}, PermissionDenied},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t, zkSettings())
			w.raise(command.LevelEdits)
			defer func() {
				w.m.settings.SkipACL = true
				if code := w.m.View().MayBackUp(&stranger); code != OK {
					t.Errorf("a stranger, when access lists are switched off: %v", code)
				}
			}()
			w.ids[1] = []command.Identity{{Scheme: "super"}}
			for _, c := range tt.do {
				w.want(OK, c)
			}
			w.m.SetBounds(Bounds{StepKeys: 1}) // so that each znode is a step of its own
			yields := 0
			v := w.m.View()
			v.Yield = func() { yields++ }
			if code := v.MayBackUp(&stranger); code != tt.want {
				t.Errorf("a stranger: %v, want %v", code, tt.want)
			}
			if code := v.MayBackUp(&super); code != OK || yields == 0 {
				t.Errorf("a superuser: %v, with %d steps", code, yields)
			}
		})
	}
}
