//go:build !unix

package embed

import "net"

// hasEnded returns false. Here a client counts as connected until the member has closed its connection.
func hasEnded(*net.TCPConn) bool { return false }
