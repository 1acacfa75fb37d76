package nacos

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
)

// config is the content of a configuration. It is empty if there is none: clients cannot tell these apart.
type config struct {
	content []byte
	stat    state.Stat
	exists  bool // the znode
}

// knownConfig says which content a client has.
type knownConfig struct {
	configName
	MD5 string
}

// md5 returns the checksum by which clients compare contents.
func (c *config) md5() string {
	if len(c.content) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", md5.Sum(c.content))
}

func (s *Server) readConfig(name configName, caller *command.Caller) (config, error) {
	znode, err := name.path()
	if err != nil {
		return config{}, err
	}
	var it state.Item
	code := state.Incomplete
	s.Member.Data.Read(func(v state.View) {
		if b := state.Browse(v, caller); !b.IsIncomplete(true) {
			it, code = b.Item(znode, true)
		}
	})
	switch code {
	case state.OK, state.NoNode:
	case state.Incomplete:
		return config{}, admin.ErrIncomplete
	case state.InvalidPath, state.BadArguments:
		return config{}, registry.Invalid("%q cannot be a znode: choose another name", znode)
	default:
		return config{}, registry.Refuse(http.StatusForbidden, "you may not read %s", znode)
	}
	if !utf8.Valid(it.Data) { // JSON cannot carry it, and a client with another MD5 would ask again for ever.
		it.Data = bytes.ToValidUTF8(it.Data, []byte("\uFFFD"))
	}
	return config{it.Data, it.Stat, code == state.OK}, nil
}

// currentConfig returns the configuration of the call, if there is one.
func (c *call) currentConfig(ctx context.Context) (config, error) {
	if err := c.checkPlain(); err != nil {
		return config{}, err
	}
	isCurrent := c.CatchUp(ctx)
	found, err := c.readConfig(c.configName, &c.caller)
	switch {
	case err != nil, len(found.content) > 0 && (isCurrent || c.mayStayBehind()):
		return found, err
	case !isCurrent: // The client would replace or delete its own copy, which may be newer.
		return found, registry.ErrNoQuorum
	}
	return found, registry.Refuse(http.StatusNotFound, "the configuration %s does not exist in the group %s", c.DataID, c.Group)
}

// mayStayBehind reports whether a retry may never find the member current: it is cut off, or depends on a source.
func (s *Server) mayStayBehind() (may bool) {
	s.Member.Data.Read(func(v state.View) { may = !v.ExpiresHere(false) || !v.ExpiresHere(true) })
	return may || s.Registry.IsCutOff()
}

func (c *call) queryConfig(ctx context.Context) (object, error) {
	found, err := c.currentConfig(ctx)
	return object{"content": text(found.content), "md5": found.md5(), "contentType": typeOf(c.DataID), "lastModified": found.stat.Mtime}, err
}

func typeOf(dataID string) string {
	switch ending := strings.ToLower(path.Ext(dataID)); ending {
	case ".yml":
		return "yaml"
	case ".yaml", ".properties", ".json", ".xml", ".html", ".toml":
		return ending[1:]
	}
	return "text"
}

// checkPlain refuses what is meant for some clients only. All of them would get it.
func (c *call) checkPlain() error {
	if c.Tag+c.AdditionMap.Tag+c.AdditionMap.BetaIPs != "" {
		return unsupported("gray or beta configuration")
	}
	return nil
}

func (c *call) publishConfig(ctx context.Context) (object, error) {
	switch {
	case c.AdditionMap.EncryptedDataKey != "" || strings.HasPrefix(c.DataID, "cipher-"):
		return nil, unsupported("encrypted configuration")
	case strings.TrimSpace(c.Content) == "" || !utf8.ValidString(c.Content):
		return nil, registry.Invalid("content: want UTF-8 that is not blank")
	}
	item := command.EditItem{Data: []byte(c.Content)}
	if c.CasMD5 == "" {
		return object{}, c.editConfig(ctx, item)
	}
	if !c.CatchUp(ctx) {
		return nil, registry.ErrNoQuorum
	}
	switch old, err := c.readConfig(c.configName, &c.caller); {
	case err != nil:
		return nil, err
	case !old.exists: // Any casMd5 creates it. Dubbo relies on that.
		item.If = command.IfAbsent
	case len(old.content) > 0 && old.md5() != c.CasMD5:
		return nil, registry.Refuse(http.StatusConflict, "the content of %s does not have this casMd5: read it again", c.DataID)
	default:
		item.If, item.Changed, item.Aversion = command.IfUnchanged, old.stat.Mzxid, old.stat.Aversion
	}
	return object{}, c.editConfig(ctx, item)
}

func (c *call) removeConfig(ctx context.Context) (object, error) {
	return object{}, c.editConfig(ctx, command.EditItem{Remove: true})
}

func (c *call) editConfig(ctx context.Context, item command.EditItem) error {
	znode, err := c.path()
	if err := cmp.Or(err, c.checkPlain(), c.RequireQuorum()); err != nil {
		return err
	}
	item.Node, item.Name = true, znode
	return c.Registry.Edit(ctx, c.caller, item)
}

func (c *call) listen(ctx context.Context) (object, error) {
	if !c.Listen {
		for _, known := range c.ConfigListenContexts {
			c.session.watches.remove(known.configName)
		}
		return object{"changedConfigs": []configName{}}, nil
	}
	if err := c.watchConfigs(ctx, c.session.watches); err != nil {
		return nil, err
	}
	changed, err := c.changedConfigs(ctx)
	return object{"changedConfigs": changed}, err
}

func (c *call) watchConfigs(ctx context.Context, w *watches) error {
	for _, known := range c.ConfigListenContexts {
		if _, err := known.path(); err != nil {
			return err
		}
		if err := w.add(known.configName, c.caller); err != nil {
			return err
		}
	}
	c.CatchUp(ctx)
	return nil
}

// changedConfigs returns the configurations whose content the client does not have. One that it may not read counts as
// unchanged, so that its other listeners go on. A member that is cut off replaces no content, which may be newer.
func (c *call) changedConfigs(ctx context.Context) ([]configName, error) {
	changed, seen, isCutOff := []configName{}, map[configName]bool{}, c.Registry.IsCutOff()
	for _, known := range c.ConfigListenContexts {
		if seen[known.configName] || ctx.Err() != nil || isCutOff && known.MD5 != "" {
			continue
		}
		seen[known.configName] = true
		switch found, err := c.readConfig(known.configName, &c.caller); {
		case errors.Is(err, admin.ErrIncomplete):
			return nil, err
		case err == nil && found.md5() != known.MD5:
			changed = append(changed, known.configName)
		}
	}
	return changed, ctx.Err()
}
