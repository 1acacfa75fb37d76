package load

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// TestEtcdChecks: an answer must have what its request expects.
func TestEtcdChecks(t *testing.T) {
	header, key := &etcdserverpb.ResponseHeader{Revision: 1}, []byte("k")
	kvs := func(values ...string) *etcdserverpb.RangeResponse {
		r := &etcdserverpb.RangeResponse{Header: header, Count: 77, More: true}
		for _, v := range values {
			r.Kvs = append(r.Kvs, &mvccpb.KeyValue{Key: key, CreateRevision: 2, Value: []byte(v)})
		}
		return r
	}
	for i, c := range []struct {
		r      Request
		answer proto.Message
		want   string
	}{
		{Request{Kind: Put}, &etcdserverpb.PutResponse{Header: header}, ""},
		{Request{Kind: Put}, &etcdserverpb.PutResponse{}, errAnswer.Error()},
		{Request{Kind: Get, Key: key, Value: []byte("v")}, kvs("v"), ""},
		{Request{Kind: Get, Key: key, Value: []byte("v")}, kvs("w"), `key "k" does not have the value that was written`},
		{Request{Kind: Get, Key: key, Value: []byte("v")}, kvs(), `key "k" is not there`},
		{Request{Kind: Get, Key: key, Value: []byte("v")}, kvs("v", "v"), `key "k" is not there`},
		{Request{Kind: Range, Key: key, Want: 2}, kvs("v", "w"), ""},
		{Request{Kind: Range, Key: key, Want: 2}, kvs("v"), `there are 1 keys from "k" on, want 2`},
		{Request{Kind: DeleteRange, Key: key}, &etcdserverpb.DeleteRangeResponse{Header: header, Deleted: 5}, ""},
		{Request{Kind: DeleteRange, Key: key, Want: 5}, &etcdserverpb.DeleteRangeResponse{Header: header, Deleted: 5}, ""},
		{Request{Kind: DeleteRange, Key: key, Want: 5}, &etcdserverpb.DeleteRangeResponse{Header: header, Deleted: 4}, `4 keys from "k" on were removed, want 5`},
		{Request{Kind: Txn, Key: key, If: Exists}, &etcdserverpb.TxnResponse{Header: header, Succeeded: true}, ""},
		{Request{Kind: Txn, Key: key, If: Exists}, &etcdserverpb.TxnResponse{Header: header}, `the condition of a transaction for key "k" is not met`},
		{Request{Kind: Txn, Key: key}, &etcdserverpb.TxnResponse{Header: header}, ""},
		{Request{Kind: Grant, ID: 0xab}, &etcdserverpb.LeaseGrantResponse{Header: header, ID: 0xab, TTL: 600}, ""},
		{Request{Kind: Grant, ID: 0xab}, &etcdserverpb.LeaseGrantResponse{Header: header, ID: 0xac, TTL: 600}, "lease ab is not there"},
		{Request{Kind: KeepAlive, ID: 0xab}, &etcdserverpb.LeaseKeepAliveResponse{Header: header, ID: 0xab}, "lease ab is not there"},
	} {
		body, err := proto.Marshal(c.answer)
		if err != nil {
			t.Fatal(err)
		}
		if err := (etcdWire{}).check(&c.r, body); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("answer %d: %v, want %q", i, err, c.want)
		}
		for cut := 1; cut < len(body); cut++ { // It must not panic.
			_ = (etcdWire{}).check(&c.r, body[:cut])
		}
	}
	for name, b := range map[string][]byte{
		"a field without its number": {0x80}, "a text that is cut": {0x0a, 5, 'a'}, "a number that is cut": {0x08, 0x80}, "a field of eight bytes": protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), 1),
	} {
		if err := (etcdWire{}).check(&Request{}, b); !errors.Is(err, errAnswer) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
