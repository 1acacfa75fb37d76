package nacos

import (
	"context"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/registry"
)

// route is a request that the server knows.
type route struct {
	auth.Request
	// response is the type of a gRPC response.
	response string
	serve    func(*call, context.Context) (object, error)
}

// serverCheck is the only call that comes before the session.
const serverCheck = "ServerCheckRequest"

func grpcRoutes() map[string]route {
	return map[string]route{
		serverCheck:                 {registry.Probes(), "ServerCheckResponse", (*call).checkServer},
		"HealthCheckRequest":        {registry.Probes(), "HealthCheckResponse", (*call).checkHealth},
		"InstanceRequest":           {registry.Writes(), "InstanceResponse", (*call).changeInstances},
		"BatchInstanceRequest":      {registry.Writes(), "BatchInstanceResponse", (*call).changeInstances},
		"PersistentInstanceRequest": {registry.Writes(), "InstanceResponse", (*call).changePersistent},
		"SubscribeServiceRequest":   {registry.Waits(), "SubscribeServiceResponse", (*call).subscribe},
		"ServiceQueryRequest":       {registry.Reads(), "QueryServiceResponse", (*call).queryService},
		"ServiceListRequest":        {registry.Reads(), "ServiceListResponse", (*call).listServices},
		"ConfigQueryRequest":        {registry.Reads(), "ConfigQueryResponse", (*call).queryConfig},
		"ConfigPublishRequest":      {registry.Writes(), "ConfigPublishResponse", (*call).publishConfig},
		"ConfigRemoveRequest":       {registry.Writes(), "ConfigRemoveResponse", (*call).removeConfig},
		"ConfigBatchListenRequest":  {registry.Waits(), "ConfigChangeBatchListenResponse", (*call).listen},
	}
}

// httpRoute is a route of the HTTP API. serve returns an object, or plain text.
type httpRoute struct {
	auth.Request
	serve func(*httpCall, context.Context) (any, error)
}

func httpRoutes() map[string]httpRoute {
	return map[string]httpRoute{
		"POST /nacos/v1/auth/login":          {registry.LogsIn(), (*httpCall).login},
		"POST /nacos/v1/auth/users/login":    {registry.LogsIn(), (*httpCall).login},
		"POST /nacos/v3/auth/user/login":     {registry.LogsIn(), (*httpCall).login},
		"GET /nacos/v1/ns/operator/metrics":  {registry.Probes(), (*httpCall).getStatus},
		"POST /nacos/v1/ns/instance":         {registry.Writes(), (*httpCall).postInstance},
		"PUT /nacos/v1/ns/instance":          {registry.Writes(), (*httpCall).putInstance},
		"DELETE /nacos/v1/ns/instance":       {registry.Writes(), (*httpCall).deleteInstance},
		"PUT /nacos/v1/ns/instance/beat":     {registry.Writes(), (*httpCall).beat},
		"GET /nacos/v1/ns/instance":          {registry.Reads(), (*httpCall).getInstance},
		"GET /nacos/v1/ns/instance/list":     {registry.Reads(), (*httpCall).getInstances},
		"GET /nacos/v1/ns/service/list":      {registry.Reads(), (*httpCall).getServices},
		"GET /nacos/v1/cs/configs":           {registry.Reads(), (*httpCall).getConfig},
		"POST /nacos/v1/cs/configs":          {registry.Writes(), (*httpCall).postConfig},
		"DELETE /nacos/v1/cs/configs":        {registry.Writes(), (*httpCall).deleteConfig},
		"POST /nacos/v1/cs/configs/listener": {registry.Waits(), (*httpCall).pollConfigs},
	}
}

// Requests returns the rows of all requests, by gRPC type or by HTTP method and path.
func Requests() map[string]auth.Request {
	all := map[string]auth.Request{}
	for name, r := range grpcRoutes() {
		all[name] = r.Request
	}
	for name, r := range httpRoutes() {
		all[name] = r.Request
	}
	return all
}
