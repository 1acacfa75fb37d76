package recipes

import (
	"log/slog"
	"net/netip"
	"reflect"
	"testing"
	"time"
)

func TestValuesAreStoredAsPeopleWriteThem(t *testing.T) {
	checkValue(t, " a\n", " a\n")
	checkValue(t, []byte{0, 1}, "\x00\x01")
	checkValue(t, 90*time.Second, "1m30s")
	checkValue(t, slog.LevelWarn, "WARN")
	checkValue(t, netip.MustParseAddr("10.0.0.5"), "10.0.0.5")
	checkValue(t, 42, "42")
	checkValue(t, map[string]bool{"a": true}, `{"a":true}`)
	if got, err := decodeValue[time.Duration]([]byte("5s\n")); got != 5*time.Second || err != nil {
		t.Errorf("a duration with a newline: got %v and the error %v", got, err)
	}
	if got, err := decodeValue[struct{ A, B int }]([]byte(`{"A":1,"B":"x"}`)); got.A != 0 || err == nil {
		t.Errorf("a value that decodes in part: got %v and the error %v", got, err)
	}
}

func checkValue[T any](t *testing.T, value T, stored string) {
	t.Helper()
	if got, err := encodeValue(value); string(got) != stored || err != nil {
		t.Errorf("encode %v: got %q and the error %v, want %q", value, got, err, stored)
	}
	if got, err := decodeValue[T]([]byte(stored)); !reflect.DeepEqual(got, value) || err != nil {
		t.Errorf("decode %q: got %v and the error %v, want %v", stored, got, err, value)
	}
}
