package embed_test

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/embed"
)

// This test also keeps etcd's client in go.mod: see docs/adr/0029-a-member-for-tests.md.
func TestEtcdClient(t *testing.T) {
	client, err := clientv3.NewFromURL(embed.Start(t).EtcdAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Put(t.Context(), "a", "b"); err != nil {
		t.Error(err)
	}
}
