package eureka

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry"
)

// registrant returns the instance that the call writes, if it can be written now.
func (c *call) registrant() (admin.Registrant, error) {
	return admin.Registrant{Caller: c.caller, Service: strings.ToLower(c.name), ID: c.id + "@" + protocol, Protocol: protocol},
		cmp.Or(registry.CheckName("app", c.name), registry.CheckName("instanceId", c.id), c.RequireEntries())
}

func (c *call) put(ctx context.Context, seconds number, change admin.RecordChange) error {
	who, err := c.registrant()
	if err == nil {
		_, err = c.Registry.Put(ctx, who, time.Duration(seconds)*time.Second, change)
	}
	return err
}

func (c *call) register(ctx context.Context) error {
	in, err := c.decode()
	if err := cmp.Or(err, in.check(c.name)); err != nil {
		return err
	}
	in.normalize()
	c.id = in.id()
	err = c.put(ctx, in.Lease.Seconds, func(r *services.Record) (services.Record, error) {
		next, old := in, registered(r)
		switch {
		case old == nil:
			return next.storeIn(services.NewRecord(strings.ToLower(c.name), c.id+"@"+protocol, time.Now()))
		case old.DirtyMS.ms() > next.DirtyMS.ms(): // It was overtaken.
			return *r, nil
		case old.Override != statusUnknown:
			next.Override = old.Override
		}
		next.Lease.UpSinceMS = old.Lease.UpSinceMS
		return next.storeIn(*r)
	})
	if err == nil {
		c.w.WriteHeader(http.StatusNoContent)
	}
	return err
}

func (c *call) decode() (instance, error) {
	sent := struct{ Instance instance }{newInstance()}
	body, err := registry.ReadBody(c.w, c.r, registry.RecordBytesMax)
	if err != nil {
		return sent.Instance, err
	}
	if bytes.HasPrefix(bytes.TrimSpace(body), []byte("<")) {
		err = xml.Unmarshal(body, &sent.Instance)
	} else {
		err = json.Unmarshal(body, &sent)
	}
	if err != nil {
		err = registry.Invalid("the instance cannot be read: %.200v", err)
	}
	return sent.Instance, err
}

// check also refuses what Java's client cannot decode, because it would drop the whole list.
func (in *instance) check(app string) error {
	numbers := []number{in.Port.Number, in.SecurePort.Number, in.CountryID, in.Lease.Seconds, in.Lease.RenewalSeconds}
	switch {
	case strings.TrimSpace(in.HostName) == "" || in.IP == "":
		return registry.Invalid("an instance needs hostName and ipAddr")
	case !strings.EqualFold(in.App, app):
		return registry.Invalid("app %.80q: want %.80q, as in the path", in.App, app)
	case !slices.Contains([]string{ownDataCenter, amazon, "Netflix"}, in.DataCenter.Name):
		return registry.Invalid("dataCenterInfo: want the name MyOwn or Amazon")
	case slices.Min(numbers) < math.MinInt32 || slices.Max(numbers) > math.MaxInt32:
		return registry.Invalid("ports, countryId and leaseInfo: want numbers of 32 bits")
	}
	return nil
}

// normalize gives a registration the values that Eureka would store.
func (in *instance) normalize() {
	status, _ := commonStatus(strings.ToUpper(in.Status))
	in.Status, in.DirtyMS = eurekaStatus(status), scalarOf(cmp.Or(in.DirtyMS.ms(), time.Now().UnixMilli()))
	in.Port, in.SecurePort = portOf(in.Port.Number, in.Port.isEnabled()), portOf(in.SecurePort.Number, in.SecurePort.isEnabled())
	if in.AppGroup = strings.ToUpper(in.AppGroup); in.SID == "na" {
		in.SID = ""
	}
	in.Lease = lease{
		RenewalSeconds: cmp.Or(max(in.Lease.RenewalSeconds, 0), renewalSecondsDefault), Seconds: cmp.Or(max(in.Lease.Seconds, 0), leaseSecondsDefault),
	}
}

func (c *call) heartbeat(ctx context.Context) error {
	who, err := c.registrant()
	if err != nil {
		return err
	}
	var outdated error
	err = c.Registry.Heartbeat(ctx, who, func(r *services.Record) (services.Record, time.Duration, error) {
		in := registered(r)
		if in == nil || in.Status == statusUnknown {
			return services.Record{}, 0, c.notRegistered()
		}
		if scalar(c.r.URL.Query().Get("lastDirtyTimestamp")).ms() > in.DirtyMS.ms() {
			outdated = registry.Refuse(http.StatusNotFound, "the registration is older than this heartbeat: register again")
		}
		return r.WithStatus(r.Reported, r.Override), time.Duration(in.Lease.Seconds) * time.Second, nil // This undoes half a removal.
	})
	return cmp.Or(err, outdated)
}

func (c *call) notRegistered() error {
	return registry.Refuse(http.StatusNotFound, "no Eureka client has registered %.256q in %.256q", c.id, c.name)
}

func (c *call) deregister(ctx context.Context) error {
	who, err := c.registrant()
	if err != nil {
		return err
	}
	wasThere := false
	if err = c.Registry.Remove(ctx, who, func(*services.Record) bool { wasThere = true; return true }); err == nil && !wasThere {
		return c.notRegistered()
	}
	return err
}

// update changes an instance as an operator. It does not renew the lease.
func (c *call) update(ctx context.Context, change func(*instance)) error {
	return c.put(ctx, 0, func(r *services.Record) (services.Record, error) {
		in := registered(r)
		if in == nil {
			return services.Record{}, c.notRegistered()
		}
		change(in)
		return in.storeIn(*r)
	})
}

func (c *call) override(ctx context.Context) error {
	status := c.r.URL.Query().Get("value")
	if err := checkStatus(status); err != nil {
		return err
	}
	return c.update(ctx, func(in *instance) {
		if in.Override = status; status == statusUnknown || in.Status != statusUp { // The client's own wins at its next registration.
			in.Status = status
		}
	})
}

// endOverride leaves the status unknown, unless one is given. The next heartbeat then makes the client send its own.
func (c *call) endOverride(ctx context.Context) error {
	status := cmp.Or(c.r.URL.Query().Get("value"), statusUnknown)
	if err := checkStatus(status); err != nil {
		return err
	}
	return c.update(ctx, func(in *instance) {
		if in.Override != statusUnknown {
			in.Override, in.Status = statusUnknown, status
		}
	})
}

func checkStatus(status string) error {
	if _, isValid := commonStatus(status); !isValid {
		return registry.Invalid("value %.40q: want UP, DOWN, STARTING, OUT_OF_SERVICE or UNKNOWN", status)
	}
	return nil
}

func (c *call) addMetadata(ctx context.Context) error {
	added, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return registry.Invalid("the parameters cannot be read: %.200v", err)
	}
	return c.update(ctx, func(in *instance) {
		for key := range added {
			in.Metadata[key] = scalar(added.Get(key))
		}
	})
}
