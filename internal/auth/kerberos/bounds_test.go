package kerberos

import (
	"bytes"
	"encoding/asn1"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
)

// TestSkew: clocks may differ by up to five minutes (RFC 4120, 1.6). This holds for the proof, and for both ends of the
// ticket.
func TestSkew(t *testing.T) {
	s := open(t, etypeID.AES256_CTS_HMAC_SHA1_96)
	for name, change := range map[string]func(v *visitor, by time.Duration){
		"the clock of the client is ahead": func(v *visitor, by time.Duration) { v.proof.Time = noon.Add(by) },
		"the clock of the client is late":  func(v *visitor, by time.Duration) { v.proof.Time = noon.Add(-by) },
		"the ticket is over":               func(v *visitor, by time.Duration) { v.content.End = noon.Add(-by) },
		"the ticket is for later":          func(v *visitor, by time.Duration) { v.content.Start = noon.Add(by) },
		"the ticket has no start":          func(v *visitor, by time.Duration) { v.content.AuthTime = noon.Add(by) },
	} {
		for i, by := range []time.Duration{0, 5 * time.Minute, 5*time.Minute + time.Second} {
			v := newVisitor(t, s)
			change(v, by)
			if _, _, err := s.Begin(noon).Answer(v.token()); (err == nil) != (i < 2) {
				t.Errorf("%s by %v: %v", name, by, err)
			}
		}
	}
}

// TestMalformed: a message must have the right version and type, and nothing behind it.
func TestMalformed(t *testing.T) {
	s := open(t, etypeID.AES256_CTS_HMAC_SHA1_96)
	version, kind := []byte{0xa0, 3, 2, 1, 5}, []byte{0xa1, 3, 2, 1, typeRequest}
	for name, change := range map[string]func([]byte) []byte{
		"another version":   func(b []byte) []byte { return bytes.Replace(b, version, []byte{0xa0, 3, 2, 1, 4}, 1) },
		"another type":      func(b []byte) []byte { return bytes.Replace(b, kind, []byte{0xa1, 3, 2, 1, typeReply}, 1) },
		"another mechanism": func(b []byte) []byte { return bytes.Replace(b, mechanism, append(mechanism[:10:10], 3), 1) },
		"more behind it":    func(b []byte) []byte { return append(b, 0) },
		"cut off":           func(b []byte) []byte { return b[:len(b)-1] },
		"no mechanism":      func(b []byte) []byte { return reframe(t, b, nil, nil) },
		"more in it":        func(b []byte) []byte { return reframe(t, b, slices.Concat(mechanism, tokenRequest), []byte{0}) },
		"too large":         func(b []byte) []byte { return append(b, make([]byte, tokenMax)...) },
	} {
		v := newVisitor(t, s)
		whole := v.token()
		if changed := change(slices.Clone(whole)); bytes.Equal(changed, whole) {
			t.Errorf("%s: the token is the same", name)
		} else if _, _, err := s.Begin(noon).Answer(changed); !errors.Is(err, errToken) {
			t.Errorf("%s: %v, want %v", name, err, errToken)
		}
	}
	v := newVisitor(t, s)
	v.proof.Checksum.Kind++
	if _, _, err := s.Begin(noon).Answer(v.token()); !errors.Is(err, errToken) {
		t.Errorf("a checksum of another kind: %v, want %v", err, errToken)
	}
	v = newVisitor(t, s)
	v.proof.Checksum.Bytes = v.proof.Checksum.Bytes[:flagsEnd-1]
	if _, _, err := s.Begin(noon).Answer(v.token()); !errors.Is(err, errToken) {
		t.Errorf("a checksum that is too short: %v, want %v", err, errToken)
	}
}

// reframe returns the first token of a client with other bytes before and behind its message.
func reframe(t *testing.T, token, before, behind []byte) []byte {
	t.Helper()
	var frame asn1.RawValue
	if _, err := asn1.Unmarshal(token, &frame); err != nil {
		t.Fatal(err)
	}
	message := bytes.TrimPrefix(frame.Bytes, slices.Concat(mechanism, tokenRequest))
	changed, err := asn1.Marshal(asn1.RawValue{Class: frame.Class, Tag: frame.Tag, IsCompound: true, Bytes: slices.Concat(before, message, behind)})
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

// TestAnswerAfterProof: a client that wants the server's proof must send an empty token before it gets the offer.
func TestAnswerAfterProof(t *testing.T) {
	s := open(t, etypeID.AES256_CTS_HMAC_SHA1_96)
	v := newVisitor(t, s)
	v.proof.Checksum.Bytes[flagsAt] = flagProof
	x := s.Begin(noon)
	if _, _, err := x.Answer(v.token()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := x.Answer([]byte{1}); !errors.Is(err, errToken) {
		t.Errorf("a client that says something: %v, want %v", err, errToken)
	}
}

// TestOlderProofs: a proof counts once, for as long as the clock of its client may be ahead, even if a new generation
// of the replay cache has begun since.
func TestOlderProofs(t *testing.T) {
	var s replayCache
	for i, after := range []time.Duration{0, 9 * time.Minute, 11 * time.Minute} {
		if err := s.add([]byte{byte(i)}, noon.Add(after)); err != nil {
			t.Fatal(err)
		}
	}
	for _, proof := range []byte{1, 2} { // proof 0 is too old to be used
		if err := s.add([]byte{proof}, noon.Add(12*time.Minute)); !errors.Is(err, errReplay) {
			t.Errorf("proof %d again: %v, want %v", proof, err, errReplay)
		}
	}
}

// TestPrincipalForm: access lists have the text of a principal, so two principals must not have the same text.
func TestPrincipalForm(t *testing.T) {
	for _, principal := range []string{"host@REALM", "a/b/c@REALM", "/host@REALM", "zookeeper/@REALM", "zookeeper/host@REALM/x", "zookeeper/host@RE@ALM"} {
		if _, err := parsePrincipal(principal, ""); err == nil || !strings.Contains(err.Error(), "another form than service/host@REALM") {
			t.Errorf("%s: %v", principal, err)
		}
	}
}
