package nacos

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/registry"
)

// The separators in Listening-Configs.
const (
	endOfConfig = "\x01"
	endOfField  = "\x02"
)

const (
	// pollMax limits the wait of a listener, and pollMargin lets the response arrive before the client gives up.
	pollMax    = 2 * time.Minute
	pollMargin = 500 * time.Millisecond
	// polledMax limits the configurations of a poll. Clients put 3000 into one.
	polledMax = 10_000
)

func (c *httpCall) getConfig(ctx context.Context) (any, error) {
	if slices.ContainsFunc([]string{"search", "show", "export", "exportV2"}, c.r.Form.Has) {
		return nil, unsupported("the admin API")
	}
	found, err := c.currentConfig(ctx)
	if err == nil {
		c.w.Header().Set("Config-Type", typeOf(c.DataID))
		c.w.Header().Set("Content-MD5", found.md5())
	}
	return text(found.content), err
}

func (c *httpCall) postConfig(ctx context.Context) (any, error) {
	_, err := c.publishConfig(ctx)
	return text("true"), err
}

func (c *httpCall) deleteConfig(ctx context.Context) (any, error) {
	_, err := c.removeConfig(ctx)
	return text("true"), err
}

// pollConfigs waits until a configuration differs from what the client has.
func (c *httpCall) pollConfigs(ctx context.Context) (_ any, err error) {
	if c.ConfigListenContexts, err = parseListening(c.r.Form.Get("Listening-Configs")); err != nil {
		return nil, err
	}
	end := time.Now().Add(c.pollTime())
	if err := registry.AllowWait(c.w, end); err != nil {
		return nil, err
	}
	w := c.newWatches()
	defer w.close()
	if err := c.watchConfigs(ctx, w); err != nil {
		return nil, err
	}
	for {
		if changed, err := c.changedConfigs(ctx); err != nil || len(changed) > 0 {
			return formatChanged(changed), err
		}
		select {
		case <-w.changed:
			continue
		case <-time.After(time.Until(end)):
		case <-c.Member.Draining:
		case <-ctx.Done():
		}
		return text(""), c.RequireQuorum() // Otherwise a client would stay with a member that learns of no change.
	}
}

func (c *httpCall) pollTime() time.Duration {
	ms, err := strconv.ParseUint(c.r.Header.Get("Long-Pulling-Timeout"), 10, 32)
	if err != nil || strings.EqualFold(c.r.Header.Get("Long-Pulling-Timeout-No-Hangup"), "true") {
		return 0
	}
	return min(time.Duration(ms)*time.Millisecond, pollMax) - pollMargin
}

// md5OfNothing is what Go's 1.x client sends for a missing configuration.
const md5OfNothing = "d41d8cd98f00b204e9800998ecf8427e"

func parseListening(list string) (all []knownConfig, _ error) {
	for one := range strings.SplitSeq(strings.TrimSuffix(list, endOfConfig), endOfConfig) {
		fields := append(strings.SplitN(one, endOfField, 4), "")
		if len(fields) < 4 || len(all) == polledMax {
			return nil, registry.Invalid("Listening-Configs: want 1 to %d of dataId%%02group%%02md5[%%02tenant]%%01", polledMax)
		}
		if fields[2] == md5OfNothing {
			fields[2] = ""
		}
		all = append(all, knownConfig{configName{DataID: fields[0], Group: fields[1], Tenant: fields[3]}, fields[2]})
	}
	return all, nil
}

func formatChanged(all []configName) (list text) {
	for _, n := range all {
		list = append(list, url.QueryEscape(strings.TrimSuffix(n.DataID+endOfField+n.Group+endOfField+n.Tenant, endOfField)+endOfConfig)...)
	}
	return list
}
