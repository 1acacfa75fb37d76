package telemetry

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestCallTimes: the time of a call is shown by method, as in gRPC servers, and by type and result, as in etcd.
func TestCallTimes(t *testing.T) {
	m := NewMetrics(Labels{})
	put := m.Call("etcdserverpb.KV", "Put", "unary", []string{"OK"})
	put.Took(3*time.Millisecond, true)
	put.Took(time.Second, false)
	m.Call("etcdserverpb.KV", "Compact", "unary", nil).Took(time.Second, true)
	m.Call("etcdserverpb.KV", "Txn", "unary", nil) // It is never called.
	m.Call("etcdserverpb.Auth", "UserAdd", "unary", nil).Took(time.Second, true)
	m.Call("etcdserverpb.Auth", "Authenticate", "unary", nil).Took(time.Second, true)
	m.Call("etcdserverpb.Auth", "RoleAdd", "unary", nil).Took(time.Second, false)
	m.Call("etcdserverpb.Maintenance", "Status", "unary", nil).Took(time.Second, true)
	got := lines(t, m)
	for _, want := range []string{
		`grpc_server_handling_seconds_bucket{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary",le="0.002"} 0`,
		`grpc_server_handling_seconds_bucket{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary",le="0.004"} 1`,
		`grpc_server_handling_seconds_bucket{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary",le="8.192"} 2`,
		`grpc_server_handling_seconds_sum{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1.003`,
		`grpc_server_handling_seconds_count{grpc_method="Status",grpc_service="etcdserverpb.Maintenance",grpc_type="unary"} 1`,
		`etcd_server_request_duration_seconds_bucket{success="true",type="Put",le="0.004"} 1`,
		`etcd_server_request_duration_seconds_count{success="true",type="Put"} 1`,
		`etcd_server_request_duration_seconds_count{success="false",type="Put"} 1`,
		`etcd_server_request_duration_seconds_count{success="true",type="Compaction"} 1`,
		`etcd_server_request_duration_seconds_count{success="true",type="AuthUserAdd"} 1`,
		`etcd_server_request_duration_seconds_count{success="true",type="Authenticate"} 1`,
	} {
		if !got[want] {
			t.Errorf("no line %q", want)
		}
	}
	for line := range got {
		for _, absent := range []string{`seconds_count{grpc_method="Txn"`, `type="Txn"`, `type="Status"`, `type=""`, `success="true",type="AuthRoleAdd"`, `success="false",type="Compaction"`} {
			if strings.Contains(line, absent) {
				t.Errorf("there is %s", line)
			}
		}
	}
}

// TestClientVersions: requests are counted by the version that clients send, up to a limit of versions.
func TestClientVersions(t *testing.T) {
	m := NewMetrics(Labels{})
	long := strings.Repeat("x", versionBytesMax)
	m.Client("unary", long+"x").Inc()
	m.Client("unary", long).Inc()
	for range 2 {
		m.Client("unary", "3.7").Inc()
		m.Client("stream", "").Inc()
	}
	for i := range 2 * versionsMax {
		m.Client("unary", fmt.Sprint("x", i)).Inc()
	}
	got := lines(t, m)
	for _, want := range []string{
		`etcd_server_client_requests_total{client_api_version="3.7",type="unary"} 2`,
		`etcd_server_client_requests_total{client_api_version="unknown",type="stream"} 2`,
		`etcd_server_client_requests_total{client_api_version="x0",type="unary"} 1`,
		`etcd_server_client_requests_total{client_api_version="` + long + `",type="unary"} 1`,
		fmt.Sprintf(`etcd_server_client_requests_total{client_api_version="other",type="unary"} %d`, versionsMax+4),
	} {
		if !got[want] {
			t.Errorf("no line %q", want)
		}
	}
}
