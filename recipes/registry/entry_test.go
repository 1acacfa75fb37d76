package registry

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

const goldenEntry = `{"name":"web","id":"a","address":"10.0.0.5","port":8080,"enabled":true,"serviceType":"DYNAMIC",` +
	`"registrationTimeUTC":1700000000000,"Op":0,"Addr":"10.0.0.5:8080","Metadata":{"k":"v"},"status":"up","weight":100,"zone":"eu-1"}`

func TestEncodeEntry(t *testing.T) {
	in := Instance{ID: "a", Address: "10.0.0.5:8080", Zone: "eu-1", Metadata: map[string]string{"k": "v"}}.withDefaults()
	got, err := encodeEntry("web", in, time.UnixMilli(1700000000000))
	if err != nil || string(got) != goldenEntry {
		t.Errorf("entry %s (%v), want %s", got, err, goldenEntry)
	}
	in.Status = Draining
	if got, _ := encodeEntry("web", in, time.Now()); !strings.Contains(string(got), `"enabled":false`) {
		t.Errorf("entry %s, want it disabled for Curator", got)
	}
}

var goodEntries = map[string]Instance{
	goldenEntry: {Address: "10.0.0.5:8080", Zone: "eu-1", Metadata: map[string]string{"k": "v"}},

	`{"address":"h","Addr":"h:1","status":"draining","weight":7}`:                   {Address: "h:1", Status: Draining, Weight: 7},
	`{"name":"web","id":"u","address":"h","port":80,"sslPort":null,"payload":null}`: {Address: "h:80"},
	`{"address":"::1","port":null,"sslPort":443,"payload":"text","enabled":false}`:  {Address: "[::1]:443", Status: Down},
	`{"Op":0,"Addr":"h:50051","Metadata":null}`:                                     {Address: "h:50051"},
	`{"Op":0,"Addr":"h:50051","Metadata":"text"}`:                                   {Address: "h:50051"},
	`{"Op":0,"Addr":"h:1","Metadata":{"k":"v","n":1}}`:                              {Address: "h:1", Metadata: map[string]string{"k": "v"}},

	`{"address":"h","port":80,"payload":{"@class":"x","metadata":{"instance_status":"UP","zone":"z"}}}`: {
		Address: "h:80", Zone: "z", Metadata: map[string]string{"instance_status": "UP", "zone": "z"},
	},
	`{"address":"h","port":80,"payload":{"metadata":{"instance_status":"OUT_OF_SERVICE"}}}`: {
		Address: "h:80", Status: Down, Metadata: map[string]string{"instance_status": "OUT_OF_SERVICE"},
	},
}

func TestDecodeEntry(t *testing.T) {
	for value, want := range goodEntries {
		want.ID = "a"
		if got, err := decodeEntry("a", []byte(value)); err != nil || !reflect.DeepEqual(got, want.withDefaults()) {
			t.Errorf("%s: %+v (%v), want %+v", value, got, err, want.withDefaults())
		}
	}
}

func TestDecodeRefusesBadEntries(t *testing.T) {
	const own = `{"address":"h","Addr":"h:1",`
	for _, value := range []string{
		``, `null`, `{}`, `[]`, `10.0.0.5:80`, goldenEntry[:50], strings.Repeat("[", 50000),
		`{"address":"h"}`, `{"address":"h","port":70000}`, `{"address":"h","port":-1}`, `{"address":"h","port":"80"}`,
		`{"Addr":":80"}`, `{"Addr":"0.0.0.0:80"}`, `{"Addr":"[::]:80"}`, `{"Addr":"h\r\nx:80"}`, `{"Addr":"u@h/x:80"}`, `{"Addr":"unix:/x"}`,
		own + `"status":"doubtful"}`, own + `"status":"up","weight":0}`, own + `"status":"up","weight":10001}`,
		own + `"status":"up","weight":1e99}`, own + `"status":"up","zone":"` + strings.Repeat("z", zoneBytesMax+1) + `"}`,
		`{"Addr":"h:1","Metadata":"` + strings.Repeat("x", entryBytesMax) + `"}`,
	} {
		if got, err := decodeEntry("a", []byte(value)); err == nil {
			t.Errorf("%.80s: %+v, want an error", value, got)
		}
	}
}

func FuzzDecodeEntry(f *testing.F) {
	for value := range goodEntries {
		f.Add([]byte(value))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		in, err := decodeEntry("a", value)
		if err != nil || len(value) > entryBytesMax/8 {
			return
		}
		again, err := encodeEntry("web", in, time.Now())
		if err != nil {
			t.Fatalf("encode %+v: %v", in, err)
		}
		if got, err := decodeEntry("a", again); err != nil || !reflect.DeepEqual(got, in) {
			t.Errorf("%+v (%v), want %+v", got, err, in)
		}
	})
}
