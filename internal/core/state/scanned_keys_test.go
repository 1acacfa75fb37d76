package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestScannedKeys(t *testing.T) {
	s := newStore(t)
	for _, key := range []string{"a1", "a2", "a3", "b", "/zk/a1", "/zk/a2"} {
		s.put(key + "=v")
	}
	all := &command.Range{Key: "a", End: "b"}
	for c, want := range map[command.Command]int{
		all:                                3,
		&command.Range{Key: "a1"}:          0,
		&command.Range{Key: "b", End: "a"}: 0,
		&command.Range{Key: "/zk/b", End: "/zk/a"}:       0,
		&command.Range{Key: "a", End: "\x00"}:            4,
		&command.Range{Key: "a", End: "b", Limit: 1}:     3,
		&command.DeleteRange{Key: "/zk/a", End: "/zk/b"}: 2,
		&command.Txn{Compares: []command.Compare{{Key: "a", End: "c"}}, Success: []command.Command{all}, Failure: []command.Command{all, all}}: 10,
	} {
		if got := s.m.View().ScannedKeys(c); got != want || want > 0 && !MayScan(c) {
			t.Errorf("%+v: %d keys, want %d; MayScan: %v", c, got, want, MayScan(c))
		}
	}
}
