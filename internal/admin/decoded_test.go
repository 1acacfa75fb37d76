package admin

import (
	"bytes"
	"encoding/binary"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// protobufField returns a field with a text or a message.
func protobufField(number int, content ...[]byte) []byte {
	all := slices.Concat(content...)
	return append(binary.AppendUvarint(binary.AppendUvarint(nil, uint64(number)<<3|2), uint64(len(all))), all...)
}

// storedObject returns an object as Kubernetes stores it.
func storedObject(version, kind string, fields ...[]byte) []byte {
	return slices.Concat([]byte("k8s\x00"), protobufField(1, protobufField(1, []byte(version)), protobufField(2, []byte(kind))), protobufField(2, fields...))
}

func storedSecret(password string) []byte {
	managed := protobufField(1, protobufField(17, protobufField(1, []byte("kubectl"))))
	return storedObject("v1", "Secret", managed, protobufField(2, protobufField(1, []byte("password")), protobufField(2, []byte(password))))
}

func TestDecoded(t *testing.T) {
	s := newStore(t)
	s.must(t, itself, &command.Put{Key: "r/s", Value: storedSecret("first")})
	s.must(t, itself, &command.Put{Key: "r/s", Value: storedSecret("other")})
	const hiddenData = `password: hidden, 5 bytes`
	for request, want := range map[string]int{"item?name=key:r/s": 1, "items?name=key:r": 1, "log?name=key:r/s": 2, "diff?name=key:r/s&from=2": 2} {
		for _, more := range []string{"", "&values=false"} {
			_, body := s.get(t, request+more+"&decode=true")
			if strings.Count(body, hiddenData) != want || strings.Contains(body, "managedFields") || strings.Contains(body, ": b3RoZXI") {
				t.Errorf("%s: want %d hidden secrets without managed fields: %s", request+more, want, body)
			}
			if has := strings.Contains(body, `"value":"k8s`) || strings.Contains(body, "value_base64"); has != (more == "" || want == 1 && request[4] == '?') {
				t.Errorf("%s: has the value: %v", request+more, has)
			}
		}
		if _, body := s.get(t, request); strings.Contains(body, "decoded") {
			t.Errorf("%s: %s, want nothing decoded", request, body)
		}
	}
	if _, body := s.get(t, "diff?name=key:r/s&from=2&decode=true"); !strings.Contains(body, "5 bytes before") {
		t.Errorf("the secrets of a difference look alike: %s", body)
	}
	foreign := scriptedChanges{all: []state.ItemChange{{Item: state.Item{Name: "s", Data: storedSecret("first")}, Kind: state.Created}}}
	if w := askHandler(t, NewForeign(Foreign{History: foreign}), "log?name=key:s&decode=true"); !strings.Contains(w.Body.String(), hiddenData) {
		t.Errorf("at an etcd: %s", w.Body)
	}
}

func TestDecodingHasLimits(t *testing.T) {
	pod, err := os.ReadFile("kubernetes/testdata/pod.value")
	if err != nil {
		t.Fatal(err)
	}
	revision := func(json string) []byte {
		return storedObject("apps/v1", "ControllerRevision", protobufField(2, protobufField(1, []byte(json))))
	}
	nested := func(levels int, inner string) string {
		return strings.Repeat(`{"a":`, levels) + inner + strings.Repeat("}", levels)
	}
	file := func(size int) []byte {
		return storedObject("v1", "ConfigMap", protobufField(2, protobufField(1, []byte("f")), protobufField(2, bytes.Repeat([]byte("x"), size))))
	}
	var deep []byte
	for range objectLevelsMax {
		deep = protobufField(99, deep)
	}
	for name, c := range map[string]struct {
		value []byte
		want  bool
	}{
		"a pod":             {pod, true},
		"a large file":      {file(1 << 20), true},
		"JSON in protobuf":  {revision(nested(20, "1")), true},
		"JSON":              {[]byte(`{"apiVersion":"v1","kind":"A","metadata":{"uid":"1"}}`), false},
		"a part of a pod":   {pod[:len(pod)/2], false},
		"too large":         {file(objectBytesMax), false},
		"many messages":     {storedObject("v1", "Pod", protobufField(2, bytes.Repeat(protobufField(1), objectFieldsMax))), false},
		"deep messages":     {storedObject("v1", "Pod", deep), false},
		"deep JSON":         {revision(nested(objectLevelsMax, "1")), false},
		"many values":       {revision("[" + strings.Repeat("1,", objectPartsMax) + "1]"), false},
		"many deep letters": {revision(nested(90, `"`+strings.Repeat(`a\n`, 100_000)+`"`)), false},
	} {
		if got := objectOf(&api.Item{Value: api.ValueOf(c.value), Size: len(c.value)}) != nil; got != c.want {
			t.Errorf("%s: decoded is %v, want %v", name, got, c.want)
		}
	}
}
