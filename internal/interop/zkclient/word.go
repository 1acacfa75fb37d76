// Package zkclient sends four-letter words to a ZooKeeper or to okapi, and closes sessions there.
package zkclient

import (
	"io"
	"math"
	"net"
	"strings"
	"time"
)

// AskWord returns what a server answers to a four-letter word, until a deadline.
func AskWord(address, word string, deadline time.Time) (string, error) {
	conn, err := (&net.Dialer{Deadline: deadline}).Dial("tcp", address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(deadline); err != nil {
		return "", err
	}
	return Word(conn, word, NoLimit)
}

// NoLimit is the limit for answers that grow with the data, such as that of dump.
const NoLimit = math.MaxInt64

// Word sends a four-letter word on a new connection, and reads up to limit bytes of the answer. After an error, it also
// returns what has come so far.
func Word(conn io.ReadWriter, word string, limit int64) (string, error) {
	if _, err := io.WriteString(conn, word); err != nil {
		return "", err
	}
	var answer strings.Builder
	_, err := io.Copy(&answer, io.LimitReader(conn, limit))
	return answer.String(), err
}

// IsOkapi reports whether an answer to srvr is from okapi's own ZooKeeper port.
func IsOkapi(answer string) bool {
	version, _, _ := strings.Cut(answer, "\n")
	return strings.HasPrefix(version, "Zookeeper version") && strings.Contains(version, "okapi")
}
