// Package etcd is okapi's protocol server for etcd v3. In front of a replica, it serves the gRPC API of etcd 3.7, and
// the HTTP paths that etcd answers on the same port.
//
// Each step of a request has its file:
//
//   - listener.go accepts the connection and finds out its protocol; tls.go does the TLS handshake.
//   - call_auth.go identifies the caller.
//   - validate.go refuses what etcd refuses before consensus.
//   - translate.go makes a command of the request.
//   - kv.go or lease.go proposes the command. Reads go to kv_read.go instead, and keep-alives to lease_keepalive.go.
//   - reply.go and encode.go make the response; errors.go makes the status of a refused request.
//
// The calls of other services are in the file of their service, and HTTP is in http.go and http_health.go. The
// functions of translate.go and reply.go are pure.
//
// Watches have files of their own. watch.go handles the requests of a stream. watch_hub.go finds the watches that a
// change concerns. watch_send.go reads the changes through watch_log.go, and watch_response.go sends them.
// watch_event.go and codec.go encode an event once for all its receivers. call_needs_leader.go ends streams on a member
// without a leader.
//
// The package reaches the replica only through the interfaces Replica, Leases, Maintenance and Members. It decides
// nothing that depends on the state: whether a lease exists or a revision is compacted is decided when the command is
// applied. If a behaviour looks odd, it is etcd's, and a comment names the file of etcd's source.
package etcd
