package dns

import (
	"net"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// A client drops an answer that does not come from the address that it has asked. A socket for all addresses of a
// machine would send from the address of the route. So each answer names its source.

// controlBytesMax is enough for the control messages of both versions of IP.
const controlBytesMax = 128

// reportDestinations makes a socket for all addresses report where each query was sent. A socket may lack one version
// of IP, and a system may lack the option. Then the route decides.
func reportDestinations(conn *net.UDPConn) {
	if local, is := conn.LocalAddr().(*net.UDPAddr); !is || !local.IP.IsUnspecified() {
		return
	}
	_ = ipv4.NewPacketConn(conn).SetControlMessage(ipv4.FlagDst, true) // See above.
	_ = ipv6.NewPacketConn(conn).SetControlMessage(ipv6.FlagDst, true) // See above.
}

// sourceFor returns the control message of an answer, for the control messages of its query.
func sourceFor(control []byte) []byte {
	var v4 ipv4.ControlMessage
	var v6 ipv6.ControlMessage
	if v6.Parse(control) == nil && v6.Dst != nil && v6.Dst.To4() == nil {
		return (&ipv6.ControlMessage{Src: v6.Dst}).Marshal()
	}
	if v4.Parse(control) != nil || v4.Dst == nil {
		v4.Dst = v6.Dst
	}
	if v4.Dst == nil {
		return nil
	}
	return (&ipv4.ControlMessage{Src: v4.Dst}).Marshal()
}
