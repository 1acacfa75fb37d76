//go:build !linux

package porttest

import "net"

// shutdown does nothing: only Linux can shut down a listener.
func shutdown(net.Listener) {}
