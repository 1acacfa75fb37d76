package nacos

import (
	"context"

	"github.com/okapi-kv/okapi/internal/auth"
)

// route is a request that the server knows.
type route struct {
	auth.Request
	// response is the type of a gRPC response.
	response string
	serve    func(*call, context.Context) (object, error)
}

// The rows of requests.
func probes() auth.Request {
	return auth.Request{Who: auth.Everybody, Cost: auth.Little, Budget: auth.Unbounded}
}
func logsIn() auth.Request {
	return auth.Request{Who: auth.Everybody, Cost: auth.Hash, Budget: auth.Processors}
}
func reads() auth.Request {
	return auth.Request{Who: auth.PerItem, Cost: auth.Found, Budget: auth.Answers}
}
func waits() auth.Request {
	return auth.Request{Who: auth.PerItem, Cost: auth.Waits, Budget: auth.Answers}
}
func writes() auth.Request {
	return auth.Request{Who: auth.PerItem, Cost: auth.Writes, Budget: auth.Commands}
}

// serverCheck is the only call that comes before the session.
const serverCheck = "ServerCheckRequest"

func grpcRoutes() map[string]route {
	return map[string]route{
		serverCheck:                 {probes(), "ServerCheckResponse", (*call).checkServer},
		"HealthCheckRequest":        {probes(), "HealthCheckResponse", (*call).checkHealth},
		"InstanceRequest":           {writes(), "InstanceResponse", (*call).changeInstances},
		"BatchInstanceRequest":      {writes(), "BatchInstanceResponse", (*call).changeInstances},
		"PersistentInstanceRequest": {writes(), "InstanceResponse", (*call).changePersistent},
		"SubscribeServiceRequest":   {waits(), "SubscribeServiceResponse", (*call).subscribe},
		"ServiceQueryRequest":       {reads(), "QueryServiceResponse", (*call).queryService},
		"ServiceListRequest":        {reads(), "ServiceListResponse", (*call).listServices},
		"ConfigQueryRequest":        {reads(), "ConfigQueryResponse", (*call).queryConfig},
		"ConfigPublishRequest":      {writes(), "ConfigPublishResponse", (*call).publishConfig},
		"ConfigRemoveRequest":       {writes(), "ConfigRemoveResponse", (*call).removeConfig},
		"ConfigBatchListenRequest":  {waits(), "ConfigChangeBatchListenResponse", (*call).listen},
	}
}

// httpRoute is a route of the HTTP API. serve returns an object, or plain text.
type httpRoute struct {
	auth.Request
	serve func(*httpCall, context.Context) (any, error)
}

func httpRoutes() map[string]httpRoute {
	return map[string]httpRoute{
		"POST /nacos/v1/auth/login":          {logsIn(), (*httpCall).login},
		"POST /nacos/v1/auth/users/login":    {logsIn(), (*httpCall).login},
		"POST /nacos/v3/auth/user/login":     {logsIn(), (*httpCall).login},
		"GET /nacos/v1/ns/operator/metrics":  {probes(), (*httpCall).getStatus},
		"POST /nacos/v1/ns/instance":         {writes(), (*httpCall).postInstance},
		"PUT /nacos/v1/ns/instance":          {writes(), (*httpCall).putInstance},
		"DELETE /nacos/v1/ns/instance":       {writes(), (*httpCall).deleteInstance},
		"PUT /nacos/v1/ns/instance/beat":     {writes(), (*httpCall).beat},
		"GET /nacos/v1/ns/instance":          {reads(), (*httpCall).getInstance},
		"GET /nacos/v1/ns/instance/list":     {reads(), (*httpCall).getInstances},
		"GET /nacos/v1/ns/service/list":      {reads(), (*httpCall).getServices},
		"GET /nacos/v1/cs/configs":           {reads(), (*httpCall).getConfig},
		"POST /nacos/v1/cs/configs":          {writes(), (*httpCall).postConfig},
		"DELETE /nacos/v1/cs/configs":        {writes(), (*httpCall).deleteConfig},
		"POST /nacos/v1/cs/configs/listener": {waits(), (*httpCall).pollConfigs},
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
