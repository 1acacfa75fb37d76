package zk

import (
	"time"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// reportTraffic reports an answered item to operators that watch the traffic, and to the log of slow requests.
func reportTraffic(c *conn, it *item, took time.Duration, answerBytes int) {
	client := ""
	if c.remote.IsValid() {
		client = c.remote.Addr().Unmap().String()
	}
	c.srv.traffic.Note(telemetry.Request{
		Protocol:    telemetry.ProtocolZooKeeper,
		Kind:        kindOf(it.op),
		Name:        it.path,
		Client:      client,
		Took:        took,
		Bytes:       it.bytes,
		AnswerBytes: answerBytes,
	})
}

// kindOf returns the name that ZooKeeper's clients have for an operation.
func kindOf(op jute.OpCode) string {
	switch operationOf(op) {
	case "MULT":
		return "multi"
	case "MLTR":
		return "multiRead"
	case "CREA":
		return "create"
	case "DELE":
		return "delete"
	case "SETD":
		return "setData"
	case "SETA":
		return "setACL"
	case "SYNC":
		return "sync"
	case "EXIS":
		return "exists"
	case "GETD":
		return "getData"
	case "GETA":
		return "getACL"
	case "GETC":
		return "getChildren"
	case "SETW", "STW2", "ADDW", "CHKW", "REMW":
		return "watches"
	}
	return "other"
}
