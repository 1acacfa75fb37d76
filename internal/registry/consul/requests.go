package consul

import (
	"context"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// route is a request that the server knows.
type route struct {
	auth.Request
	serve handler
}

// handler returns what registry.Send takes, or nil for an empty response.
type handler func(*call, context.Context) (any, error)

// routes returns all routes. A name that ends with a slash is followed by the subject of the request.
func routes() map[string]route {
	blocks := auth.Request{Who: auth.PerItem, Cost: auth.Waits, Budget: auth.Connections}
	return map[string]route{
		"GET /v1/status/leader":              {registry.Probes(), (*call).getLeader},
		"GET /v1/status/peers":               {registry.Reads(), (*call).getPeers},
		"GET /v1/agent/self":                 {registry.Reads(), (*call).getSelf},
		"GET /v1/agent/services":             {registry.Reads(), (*call).getAgentServices},
		"GET /v1/agent/service/":             {registry.Reads(), (*call).getAgentService},
		"GET /v1/agent/checks":               {registry.Reads(), (*call).getAgentChecks},
		"PUT /v1/agent/service/register":     {registry.Writes(), (*call).registerService},
		"PUT /v1/agent/service/deregister/":  {registry.Writes(), (*call).deregisterService},
		"PUT /v1/agent/service/maintenance/": {registry.Writes(), (*call).setMaintenance},
		"PUT /v1/agent/check/register":       {registry.Writes(), (*call).registerCheck},
		"PUT /v1/agent/check/deregister/":    {registry.Writes(), (*call).deregisterCheck},
		"PUT /v1/agent/check/pass/":          {registry.Writes(), reportAs(probe.Passing)},
		"PUT /v1/agent/check/warn/":          {registry.Writes(), reportAs(probe.Warning)},
		"PUT /v1/agent/check/fail/":          {registry.Writes(), reportAs(probe.Critical)},
		"PUT /v1/agent/check/update/":        {registry.Writes(), (*call).updateCheck},
		"PUT /v1/catalog/register":           {registry.Writes(), (*call).registerExternal},
		"PUT /v1/catalog/deregister":         {registry.Writes(), (*call).deregisterExternal},
		"GET /v1/catalog/datacenters":        {registry.Probes(), (*call).getDatacenters},
		"GET /v1/catalog/services":           {blocks, (*call).getServices},
		"GET /v1/catalog/service/":           {blocks, (*call).getService},
		"GET /v1/catalog/nodes":              {blocks, (*call).getNodes},
		"GET /v1/catalog/node/":              {blocks, (*call).getNode},
		"GET /v1/health/service/":            {blocks, (*call).getHealth},
		"GET /v1/health/checks/":             {blocks, (*call).getServiceChecks},
		"GET /v1/health/node/":               {blocks, (*call).getNodeChecks},
		"GET /v1/health/state/":              {blocks, (*call).getChecksInState},
		"GET /v1/kv/":                        {blocks, (*call).getKV},
		"PUT /v1/kv/":                        {registry.Writes(), (*call).putKV},
		"DELETE /v1/kv/":                     {registry.Writes(), (*call).deleteKV},
		"PUT /v1/txn":                        {registry.Writes(), (*call).runTxn},
		"PUT /v1/session/create":             {registry.Writes(), (*call).createSession},
		"PUT /v1/session/renew/":             {registry.Writes(), (*call).renewSession},
		"PUT /v1/session/destroy/":           {registry.Writes(), (*call).destroySession},
		"GET /v1/session/info/":              {blocks, (*call).getSession},
		"GET /v1/session/list":               {blocks, (*call).getSessions},
		"GET /v1/session/node/":              {blocks, (*call).getSessions},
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
