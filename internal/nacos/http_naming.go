package nacos

import (
	"cmp"
	"context"
	"maps"
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
)

// The codes in the response to a beat.
const (
	beatAccepted      = 10200
	beatRegisterAgain = 20404
)

func (c *httpCall) postInstance(ctx context.Context) (any, error) {
	if c.r.Form.Get("port") == "" {
		return nil, invalid("an instance needs a port")
	}
	return text("ok"), c.register(ctx)
}

func (c *httpCall) deleteInstance(ctx context.Context) (any, error) {
	return text("ok"), c.deregister(ctx)
}

// putInstance changes an instance as an operator, also one of a session. Omitted fields keep their values.
func (c *httpCall) putInstance(ctx context.Context) (any, error) {
	var change api.Registration
	in, has := &c.Instance, c.r.Form.Has
	if has("enabled") || has("enable") || has("healthy") || has("weight") {
		change.Status = (&services.Nacos{Weight: in.Weight, Healthy: in.Healthy, Enabled: in.Enabled}).Status()
	}
	if in.Weight < 0 || in.Weight > services.WeightNormal {
		return nil, invalid("weight %v: an update takes 0 to %d", in.Weight, services.WeightNormal)
	}
	if has("weight") && in.Weight > 0 {
		change.Weight = new((&services.Nacos{Weight: in.Weight}).CommonWeight())
	}
	return text("ok"), c.put(ctx, 0, func(old *services.Record) (services.Record, error) {
		if old == nil {
			return services.Record{}, c.notRegistered()
		}
		r, err := old.Apply(&change, "")
		r.Metadata = map[string]string{}
		maps.Copy(r.Metadata, old.Metadata)
		maps.Copy(r.Metadata, in.Metadata)
		return r, cmp.Or(err, checkSize(&r))
	})
}

func (c *httpCall) notRegistered() error {
	return refuse(http.StatusNotFound, "%s is not registered in %s", c.Instance.id(), c.grouped())
}

// beat renews an instance. A beat that describes the instance also registers it.
func (c *httpCall) beat(ctx context.Context) (any, error) {
	in, described := &c.Instance, c.r.Form.Get("beat")
	fields := struct {
		IP, Cluster *string
		Port        *int
		Weight      *float64
		Metadata    *map[string]string
	}{&in.IP, &in.ClusterName, &in.Port, &in.Weight, &in.Metadata}
	if err := decodeParameter("beat", described, &fields); err != nil {
		return nil, err
	}
	in.Ephemeral = true
	err := c.put(ctx, beatTTL, func(old *services.Record) (services.Record, error) {
		switch {
		case old == nil && described == "":
			return services.Record{}, c.notRegistered()
		case old == nil:
			return in.record(c.serviceName, "")
		case old.ServiceType == permanent || connectionOf(old) != "":
			return *old, refuse(http.StatusNotModified, "it needs no beats")
		}
		return *old, nil
	})
	response := object{"code": beatAccepted, "clientBeatInterval": tickTime.Milliseconds(), "lightBeatEnabled": true}
	switch admin.StatusOf(err) {
	case http.StatusNotFound:
		response["code"], err = beatRegisterAgain, nil
	case http.StatusNotModified:
		err = nil
	}
	return response, err
}

func (c *httpCall) getInstances(ctx context.Context) (any, error) {
	info, err := c.currentList(ctx)
	if err == nil {
		info["name"] = c.grouped()
	}
	return info, err
}

func (c *httpCall) getServices(ctx context.Context) (any, error) {
	page, err := c.listServices(ctx)
	return object{"count": page["count"], "doms": page["serviceNames"]}, err
}
