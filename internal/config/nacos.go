package config

import (
	"math"
	"net"
	"strconv"
)

// nacosPortOffset is what clients of Nacos add to the configured port for gRPC.
const nacosPortOffset = 1000

// NacosGRPC returns the address for gRPC that belongs to an address of ListenNacos. It returns false if there is none.
func NacosGRPC(address string) (string, bool) {
	host, text, _ := net.SplitHostPort(address) // After an error, text is no number.
	port, err := strconv.Atoi(text)
	return net.JoinHostPort(host, strconv.Itoa(port+nacosPortOffset)), err == nil && port > 0 && port+nacosPortOffset <= math.MaxUint16
}

// nacos checks the ports for Nacos clients.
func (v *validator) nacos() {
	v.addresses("listen-nacos", "8848", v.config.ListenNacos)
	for _, address := range v.config.ListenNacos {
		if grpc, ok := NacosGRPC(address); ok {
			v.listener("listen-nacos", grpc)
		} else if _, port, _ := net.SplitHostPort(address); validPort(port) {
			v.problem(port == "0", "listen-nacos", "%q: want a port up to %d, because gRPC needs the port plus %d",
				address, math.MaxUint16-nacosPortOffset, nacosPortOffset)
		}
	}
}
