package transfer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry/consul"
)

const (
	consulFormat = "consul"
	// ConsulFlags is the kind of the item that follows each value of a Consul export. It cannot be written as it is:
	// see MergeConsulFlags.
	ConsulFlags = "consul-flags"
)

// isConsul reports whether a JSON list begins like the output of consul kv export. The rest may be cut off.
func isConsul(text []byte) bool {
	var first struct{ Key, Flags json.RawMessage }
	list := json.NewDecoder(bytes.NewReader(text))
	_, err := list.Token()
	return err == nil && list.Decode(&first) == nil && first.Key != nil && first.Flags != nil
}

// parseConsul reads the output of consul kv export. The items have their names in the cluster.
func (f File) parseConsul(text []byte) (all []record, err error) {
	prefix, isVisible := "", true
	if f.To != nil {
		prefix, isVisible = strings.CutPrefix(strings.TrimSuffix(f.To.Key, "/")+"/", services.ConsulKeys)
	}
	if !isVisible {
		return nil, errors.New("clients of Consul see only keys below key:consul/: leave out --to, or name a prefix such as key:consul/staging/")
	}
	var pairs []struct {
		consul.Scope
		Key   string
		Flags uint64
		Value json.RawMessage
	}
	if err := unmarshal(text, &pairs); err != nil {
		return nil, err
	}
	for _, pair := range pairs {
		if f.To == nil && !pair.IsDefault() {
			return nil, fmt.Errorf("%.200q is in a namespace or partition, and okapi has none: name a prefix with --to, such as key:consul/team/", pair.Key)
		}
		valueKey, flagsKey, err := consul.KeysOf(prefix + pair.Key)
		if err != nil {
			return nil, err
		}
		var value []byte
		if json.Unmarshal(pair.Value, &value) != nil {
			return nil, fmt.Errorf("%.200q: want a value in base64", pair.Key)
		}
		all = append(all,
			record{pair.Key, api.Item{Name: api.Name{Key: valueKey}, Value: api.ValueOf(value)}},
			record{pair.Key, api.Item{Name: api.Name{Key: flagsKey}, Kind: ConsulFlags, Value: textValue(strconv.FormatUint(pair.Flags, 10))}})
	}
	return all, nil
}

// MergeConsulFlags returns the key to write for an item of the kind ConsulFlags, or nil if none is needed. have is the
// existing key, or nil. As with consul kv import, the flags are replaced, also by 0, and the LockIndex stays.
func MergeConsulFlags(it, have *api.Item) (*api.Item, error) {
	number, err := it.Bytes()
	if err != nil {
		return nil, err
	}
	flags, err := strconv.ParseUint(string(number), 10, 64)
	if err != nil || flags == 0 && have == nil {
		return nil, err
	}
	var stored []byte
	if have != nil {
		stored, err = have.Bytes()
	}
	return &api.Item{Name: it.Name, Value: api.ValueOf(consul.WithFlags(stored, flags))}, err
}
