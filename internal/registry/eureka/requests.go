package eureka

import (
	"context"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/registry"
)

// route is a request that the server knows. serve sends the response, unless it returns an error.
type route struct {
	auth.Request
	serve func(*call, context.Context) error
}

const deltaRoute = "GET /eureka/apps/delta"

func routes() map[string]route {
	return map[string]route{
		"POST /eureka/apps/NAME":             {registry.Writes(), (*call).register},
		"PUT /eureka/apps/NAME/ID":           {registry.Writes(), (*call).heartbeat},
		"DELETE /eureka/apps/NAME/ID":        {registry.Writes(), (*call).deregister},
		"PUT /eureka/apps/NAME/ID/status":    {registry.Writes(), (*call).override},
		"DELETE /eureka/apps/NAME/ID/status": {registry.Writes(), (*call).endOverride},
		"PUT /eureka/apps/NAME/ID/metadata":  {registry.Writes(), (*call).addMetadata},
		"GET /eureka/apps":                   {registry.Reads(), (*call).getAll},
		deltaRoute:                           {registry.Reads(), (*call).getDelta},
		"GET /eureka/apps/NAME":              {registry.Reads(), (*call).getApplication},
		"GET /eureka/apps/NAME/ID":           {registry.Reads(), (*call).getInstance},
		"GET /eureka/instances/NAME":         {registry.Reads(), (*call).findInstance},
		"GET /eureka/vips/NAME":              {registry.Reads(), getVirtual(func(in *instance) string { return in.VIP })},
		"GET /eureka/svips/NAME":             {registry.Reads(), getVirtual(func(in *instance) string { return in.SecureVIP })},
	}
}

// Requests returns the rows of all requests, by method and path.
func Requests() map[string]auth.Request {
	all := map[string]auth.Request{}
	for name, r := range routes() {
		all[name] = r.Request
	}
	return all
}
