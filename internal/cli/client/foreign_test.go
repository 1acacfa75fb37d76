package client

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
)

// TestForeignServerAmongOthers: a server that hangs up may be a ZooKeeper, also if another endpoint does not answer at
// all. Then the client asks the ZooKeeper.
func TestForeignServerAmongOthers(t *testing.T) {
	dir := t.TempDir()
	l, err := net.Listen("unix", filepath.Join(dir, "there"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = conn.Read(make([]byte, 4096))
			conn.Close()
		}
	}()
	for _, endpoints := range []string{dir + "/there," + dir + "/gone", dir + "/gone," + dir + "/there"} {
		c := Client{OpenForeign: func(_ context.Context, _ *Client, zooKeeper bool) (*Foreign, error) {
			if !zooKeeper {
				t.Errorf("%s: it does not look like a ZooKeeper", endpoints)
			}
			return &Foreign{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }), Close: func() {}}, nil
		}}
		if err = c.use(Settings{Endpoints: endpoints}); err == nil {
			err = c.Get(t.Context(), "item", nil, new(struct{}))
		}
		if err != nil || !c.IsForeign() {
			t.Errorf("%s: %v, want the answer of the ZooKeeper", endpoints, err)
		}
	}
}

// TestProgressUntilTheAnswer: a command hears how much was read until it has the first part of an answer, which it may
// print.
func TestProgressUntilTheAnswer(t *testing.T) {
	var got []int64
	c := Client{Progress: func(items int64) { got = append(got, items) }}
	c.OpenForeign = func(context.Context, *Client, bool) (*Foreign, error) {
		return &Foreign{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			c.ShowProgress(1)
			c.ShowProgress(2)
			_, _ = w.Write([]byte("{"))
			c.ShowProgress(3)
			_, _ = w.Write([]byte("}"))
		}), Close: func() {}}, nil
	}
	if found, err := c.FindForeign(t.Context(), []error{errNotOkapi}); !found || err != nil {
		t.Fatal(found, err)
	}
	if err := c.GetFrom(t.Context(), "zk1:2181", "item", new(struct{})); err != nil {
		t.Fatal(err)
	}
	if want := []int64{1, 2, 0}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
