package dns

import (
	"net"
	"net/netip"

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

// destinationOf returns the address to which a query was sent, if its control messages have it.
func destinationOf(control []byte) (ip netip.Addr) {
	var v4 ipv4.ControlMessage
	var v6 ipv6.ControlMessage
	if v4.Parse(control) == nil && v4.Dst != nil {
		ip, _ = netip.AddrFromSlice(v4.Dst)
	} else if v6.Parse(control) == nil {
		ip, _ = netip.AddrFromSlice(v6.Dst)
	}
	return ip.Unmap()
}

// controlFor returns the control message that sets the source of an answer; nil without a source.
func controlFor(source netip.Addr) []byte {
	switch {
	case source.Is4():
		return (&ipv4.ControlMessage{Src: source.AsSlice()}).Marshal()
	case source.Is6():
		return (&ipv6.ControlMessage{Src: source.AsSlice()}).Marshal()
	}
	return nil
}
