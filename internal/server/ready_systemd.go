package server

import (
	"fmt"
	"net"
	"os"
)

// notifyReady tells systemd that a service of Type=notify is ready (sd_notify(3)). socket is the value of
// NOTIFY_SOCKET. It is empty if systemd does not wait for that.
func notifyReady(socket string) error {
	if socket == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return fmt.Errorf("connect to NOTIFY_SOCKET: %w", err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("READY=1")); err != nil {
		return fmt.Errorf("write to NOTIFY_SOCKET: %w", err)
	}
	return nil
}

// systemdSocket returns where systemd waits for the message that this member is ready, or "". For an embedded member,
// the service is the program around it.
func (m *member) systemdSocket() string {
	if m.embedded != nil {
		return ""
	}
	return os.Getenv("NOTIFY_SOCKET")
}
