package main

import (
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/go-zookeeper/zk"
)

// loadSessionTimeout is ZooKeeper's default maximum. A ping may wait behind many large writes.
const loadSessionTimeout = 40 * time.Second

func (l *load) sets() workload {
	var sessions []*zk.Conn
	for i := range l.Connections {
		c, _, err := zk.Connect([]string{l.Servers[i%len(l.Servers)]}, loadSessionTimeout, zk.WithLogInfo(false), zk.WithDialer(l.dial))
		check("connect", err)
		_, _, err = c.Exists("/")
		check("open session", err)
		sessions = append(sessions, c)
	}
	value := randomValues[[]byte](l.ValueBytes)
	l.maybeFill(func(key int) error {
		_, err := sessions[key%len(sessions)].Create(l.key(key), value(), 0, zk.WorldACL(zk.PermAll))
		if errors.Is(err, zk.ErrNodeExists) {
			return nil // Rows share their znodes.
		}
		return err
	})
	return workload{operate: func(op operation) error {
		_, err := sessions[op.caller%len(sessions)].Set(l.key(op.number), value(), -1)
		return err
	}}
}

// dial ignores go-zookeeper's timeout of a second, which is too short for the first TLS handshake of a JVM.
func (l *load) dial(network, address string, _ time.Duration) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: loadSessionTimeout}
	if config := l.tlsConfig(); config != nil {
		return tls.DialWithDialer(dialer, network, address, config)
	}
	return dialer.Dial(network, address)
}
