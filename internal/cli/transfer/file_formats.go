package transfer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
)

// parserOf returns the parser of another tool's format, or nil.
func (f File) parserOf(format string) func(text []byte) ([]record, error) {
	return map[string]func([]byte) ([]record, error){
		"etcdctl": parseEtcdctl, "json": parseJSON, "yaml": parseYAML, "properties": parseProperties, "zk-shell": parseZKShell, "zkui": parseZKUI,
		nacosFormat: parseNacos, consulFormat: f.parseConsul,
	}[format]
}

// parseEtcdctl reads the output of etcdctl get -w json.
func parseEtcdctl(text []byte) (all []record, err error) {
	var answer struct {
		More bool
		KVs  []struct {
			Key, Value []byte
			Lease      json.Number
		}
	}
	if err := unmarshal(text, &answer); err != nil {
		return nil, err
	}
	valueBytes := 0
	for _, kv := range answer.KVs {
		it := api.Item{Name: api.Name{Key: string(kv.Key)}, Value: api.ValueOf(append([]byte{}, kv.Value...))}
		if lease, _ := kv.Lease.Int64(); lease != 0 {
			it.Owner = fmt.Sprintf("%x", lease)
		}
		all, valueBytes = append(all, record{it.Name.Key, it}), valueBytes+len(kv.Value)
	}
	switch {
	case answer.More:
		return nil, errors.New("it has only some of the keys: run etcdctl get without --limit")
	case len(all) > 0 && valueBytes == 0:
		return nil, errors.New("it has no values: run etcdctl get without --keys-only. If all values are empty, use okapi export")
	}
	return all, nil
}

// parseZKShell reads what zk-shell's cp and mirror write to json://.
func parseZKShell(text []byte) (all []record, err error) {
	var nodes map[string]struct {
		Content []byte
		ACLs    []struct {
			Perms int
			ID    struct{ Scheme, ID string }
		}
	}
	if err := unmarshal(text, &nodes); err != nil {
		return nil, err
	}
	for path, node := range nodes {
		it := api.Item{Value: api.ValueOf(node.Content)}
		for _, acl := range node.ACLs {
			perms := ""
			for _, letter := range "cdrwa" {
				if acl.Perms>>strings.IndexRune("rwcda", letter)&1 == 1 { // the bits of ZooDefs.Perms
					perms += string(letter)
				}
			}
			it.ACL = append(it.ACL, api.ACL{Perms: perms, Scheme: acl.ID.Scheme, ID: acl.ID.ID})
		}
		all = append(all, record{path, it})
	}
	return all, nil
}

// parseJSON reads an object of names and values. Numbers stay as they are typed.
func parseJSON(text []byte) (all []record, err error) {
	if err := unmarshal(text, new(struct{})); err != nil {
		return nil, err
	}
	tokens := json.NewDecoder(bytes.NewReader(text)) // A map would hide a name that comes twice.
	tokens.UseNumber()
	for _, _ = tokens.Token(); tokens.More(); {
		name, _ := tokens.Token() // The text is valid.
		value, _ := tokens.Token()
		e := record{name: fmt.Sprint(name)}
		if _, isNested := value.(json.Delim); isNested {
			return nil, nestedError(lineOf(text, tokens.InputOffset()), e.name)
		}
		if value != nil {
			e.Value = textValue(fmt.Sprint(value))
		}
		all = append(all, e)
	}
	return all, nil
}

func parseProperties(text []byte) (all []record, err error) {
	for name, value := range config.Properties(text) {
		all = append(all, record{name, api.Item{Value: textValue(value)}})
	}
	return all, nil
}

// parseZKUI reads an export of zkui, which has a line for each leaf.
func parseZKUI(text []byte) (all []record, err error) {
	for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n") {
		switch part := zkuiLine.FindStringSubmatch(line); {
		case !contentLine.MatchString(line):
		case strings.HasPrefix(line, "-"):
			return nil, fmt.Errorf("line %d removes a znode: take it out, and use okapi rm", i+1)
		case part == nil:
			return nil, fmt.Errorf("line %d: want /parent=name=value", i+1)
		case part[3] == "SOPA/PIPA BLACKLISTED VALUE":
			return nil, fmt.Errorf("line %d: zkui has hidden this password: export again as its admin", i+1)
		default:
			value := strings.ReplaceAll(part[3], `\n`, "\n")
			all = append(all, record{strings.TrimSuffix(part[1], "/") + "/" + part[2], api.Item{Value: textValue(value)}})
		}
	}
	return all, nil
}

func nestedError(line int, name string) error {
	return fmt.Errorf("line %d: %q has a list or nested values: want flat names such as db/host. %s", line, name, putAdvice)
}

// unmarshal is json.Unmarshal with the line in its errors.
func unmarshal(text []byte, into any) error {
	err := json.Unmarshal(text, into)
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		return fmt.Errorf("line %d: %w", lineOf(text, syntax.Offset), err)
	}
	if kind, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		return fmt.Errorf("line %d: unexpected %s", lineOf(text, kind.Offset), kind.Value)
	}
	return err
}

func lineOf(text []byte, offset int64) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }
