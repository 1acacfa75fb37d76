package main

import (
	"fmt"
	"strings"

	"github.com/zeromicro/go-zero/core/discov"
)

// runGoZero calls the publisher with which a go-zero server registers at etcd:
//
//	go-zero start ENDPOINTS USER PASSWORD SERVICE ADDRESS
//	go-zero pause|resume|stop
//
// Only start waits for the server's answer.
func (d *driver) runGoZero(command string, args []string) error {
	switch command {
	case "start":
		d.publisher = discov.NewPublisher(strings.Split(args[0], ","), args[3], args[4], discov.WithPubEtcdAccount(args[1], args[2]))
		return d.publisher.KeepAlive()
	case "pause":
		d.publisher.Pause()
	case "resume":
		d.publisher.Resume()
	case "stop":
		d.publisher.Stop()
	default:
		return fmt.Errorf("unknown command go-zero %s", command)
	}
	return nil
}
