package main

import (
	"bytes"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// object is a Kubernetes object as the API server stores it: "k8s\x00" and a runtime.Unknown. Its versions get an
// annotation, which gives them their size and carries the time of the write.
type object struct {
	head, raw, tail    []byte // raw is the object's own message
	bytesMin, bytesMax int    // of the padding
}

// The numbers of protobuf fields in runtime.Unknown, an object, ObjectMeta, and a map entry.
const rawField, metadataField, annotationsField, keyField, valueField = 2, 1, 12, 1, 2

// stampBytes is the length of a time in nanoseconds since 1970, in decimal.
const stampBytes = 19

// readPod returns a pod whose versions have 10 to 20 KB.
func readPod(dir string) *object {
	o := readObject(filepath.Join(dir, "pod.value"))
	o.bytesMin, o.bytesMax = 9_600, 19_450
	return o
}

func readObject(file string) *object {
	value, err := os.ReadFile(file)
	check("read object", err)
	rest, found := bytes.CutPrefix(value, []byte("k8s\x00"))
	_, _, typeBytes := protowire.ConsumeField(rest)
	if !found || typeBytes < 0 || typeBytes == len(rest) {
		log.Fatalf("%s is not a Kubernetes object", file)
	}
	rest = rest[typeBytes:]
	raw, n := protowire.ConsumeBytes(rest[1:])
	check("parse "+file, protowire.ParseError(n))
	return &object{head: value[:len(value)-len(rest)], raw: raw, tail: rest[1+n:]}
}

// version returns the value of a key that is written at this time. The padding is text with a quarter of random digits.
// Two versions of a key differ in every 50th line, and those lines may differ in length.
func (o *object) version(key int, at time.Time) string {
	fixed, changing := rand.NewPCG(uint64(key), 1), rand.NewPCG(uint64(key), uint64(at.UnixNano()))
	size := o.bytesMin + int(fixed.Uint64()%uint64(o.bytesMax-o.bytesMin+1))
	lines := [...]string{
		`"},{"name":"SERVICE_ENDPOINT","value":"https://svc-`, `"},{"f:lastTransitionTime":{},"f:status":{},"uid":"`,
		`"},{"mountPath":"/var/run/secrets","name":"token-`, `"},{"ready":true,"containerID":"containerd://`,
	}
	text := make([]byte, 0, size+100)
	for line := 0; len(text) < size; line++ {
		id := fixed.Uint64()
		text = append(text, lines[id%uint64(len(lines))]...)
		if line%50 == 0 {
			id = changing.Uint64() >> (changing.Uint64() % 16)
		}
		text = strconv.AppendUint(text, id, 16)
	}
	text = strconv.AppendInt(text, at.UnixNano(), 10)

	// The headers are built from the inside out. Protobuf merges the second metadata field into the first.
	wrap := func(before []byte, field protowire.Number, inner []byte) []byte {
		b := protowire.AppendTag(bytes.Clone(before), field, protowire.BytesType)
		return append(protowire.AppendVarint(b, uint64(len(inner)+len(text))), inner...)
	}
	name := protowire.AppendString(protowire.AppendTag(nil, keyField, protowire.BytesType), "bench")
	annotation := wrap(nil, annotationsField, wrap(name, valueField, nil))
	return string(wrap(o.head, rawField, wrap(o.raw, metadataField, annotation))) + string(text) + string(o.tail)
}

// writtenAt returns the time in a version.
func (o *object) writtenAt(value []byte) time.Time {
	end := len(value) - len(o.tail)
	ns, err := strconv.ParseInt(string(value[end-stampBytes:end]), 10, 64)
	check("read time of write", err)
	return time.Unix(0, ns)
}
