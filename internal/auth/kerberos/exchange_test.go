package kerberos

import (
	"bytes"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

const self = "zookeeper/host@REALM"

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

// writeKeytab writes a file with a key of this kind for each principal.
func writeKeytab(t testing.TB, kind int32, principals ...string) string {
	t.Helper()
	all := keytab.New()
	for _, p := range principals {
		name, realm, _ := strings.Cut(p, "@")
		if err := all.AddEntry(name, realm, "secret of "+p, noon, 1, kind); err != nil {
			t.Fatal(err)
		}
	}
	content, err := all.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "keytab")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// open opens a service whose names need no krb5.conf of this machine.
func open(t testing.TB, kind int32) *Service {
	t.Helper()
	conf := filepath.Join(t.TempDir(), "krb5.conf")
	if err := os.WriteFile(conf, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := Open(Options{Keytab: writeKeytab(t, kind, "other/host@REALM", self), Principal: self, Naming: Naming{ConfFile: conf}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// visitor is a client with a ticket. A test changes the parts that should be wrong.
type visitor struct {
	t       testing.TB
	key     types.EncryptionKey // of the service
	ticket  ticket
	content ticketContent
	proof   authenticator
}

func newVisitor(t testing.TB, s *Service) *visitor {
	session := key{Kind: s.keys[0].KeyType, Bytes: bytes.Repeat([]byte{7}, len(s.keys[0].KeyValue))}
	nothing := asn1.RawValue{FullBytes: []byte{0xa4, 0x02, 0x30, 0x00}}
	ann := name{Type: 1, Parts: []string{"ann"}}
	return &visitor{
		t: t, key: s.keys[0], ticket: ticket{Version: 5, Realm: "REALM", Service: name{Type: 2, Parts: []string{"zookeeper", "host"}}},
		content: ticketContent{
			Flags: asn1.BitString{Bytes: make([]byte, 4), BitLength: 32}, Key: session, Realm: "REALM", Client: ann, Transited: nothing,
			AuthTime: noon.Add(-time.Hour), End: noon.Add(time.Hour),
		},
		proof: authenticator{Version: 5, Realm: "REALM", Client: ann, Checksum: checksum{checksumGSSAPI, make([]byte, flagsEnd)}, Time: noon, Sequence: 1234},
	}
}

// seal encodes a part of a message and encrypts it.
func (v *visitor) seal(k types.EncryptionKey, usage uint32, part any, as string) encrypted {
	v.t.Helper()
	plain, err := asn1.MarshalWithParams(part, as)
	if err != nil {
		v.t.Fatal(err)
	}
	sealed, err := crypto.GetEncryptedData(plain, k, usage, 1)
	if err != nil {
		v.t.Fatal(err)
	}
	return encrypted{Kind: sealed.EType, KeyVersion: 1, Bytes: sealed.Cipher}
}

// token returns the first token of the client.
func (v *visitor) token() []byte {
	v.t.Helper()
	v.ticket.Content = v.seal(v.key, usageTicket, v.content, asTicketContent)
	inner, err := asn1.MarshalWithParams(v.ticket, asTicket)
	if err != nil {
		v.t.Fatal(err)
	}
	message, err := asn1.MarshalWithParams(apRequest{
		Version: 5, Type: typeRequest, Options: asn1.RawValue{FullBytes: []byte{0xa2, 0x07, 0x03, 0x05, 0, 0, 0, 0, 0}},
		Ticket:        asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: 3, IsCompound: true, Bytes: inner},
		Authenticator: v.seal(v.content.Key.use(), usageAuthenticator, v.proof, asAuthenticator),
	}, asRequest)
	if err != nil {
		v.t.Fatal(err)
	}
	token, err := asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: slices.Concat(mechanism, tokenRequest, message)})
	if err != nil {
		v.t.Fatal(err)
	}
	return token
}

// choose returns the last token of a client, which has rotated it by some bytes. Behind the layer, the token has the
// name of another user, or nothing.
func choose(t testing.TB, k types.EncryptionKey, layer byte, rotation int, other string) []byte {
	t.Helper()
	kind, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		t.Fatal(err)
	}
	text := append([]byte{layer, 0, 0, 0}, other...)
	sum, err := kind.GetChecksumHash(k.KeyValue, slices.Concat(text, header(fromClient, 0, 1234)), usageClient)
	if err != nil {
		t.Fatal(err)
	}
	body := append(text, sum...)
	h := header(fromClient, len(sum), 1234)
	h[7] = byte(rotation)
	return slices.Concat(h, body[len(body)-rotation:], body[:len(body)-rotation])
}

// signEncrypted returns a last token that says that its text is encrypted (RFC 4121, 4.2.2). Its signature is right.
func signEncrypted(t testing.TB, k types.EncryptionKey) []byte {
	t.Helper()
	kind, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		t.Fatal(err)
	}
	text, h := []byte{noLayer, 0, 0, 0}, header(fromClient, 0, 1234)
	h[2] |= 2
	sum, err := kind.GetChecksumHash(k.KeyValue, slices.Concat(text, h), usageClient)
	if err != nil {
		t.Fatal(err)
	}
	h[5] = byte(len(sum))
	return slices.Concat(h, text, sum)
}

// A client logs in with each kind of key, with and without a key of its own for this login, and with and without the
// server's proof.
func TestLogin(t *testing.T) {
	for _, kind := range []int32{etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA256_128, etypeID.AES256_CTS_HMAC_SHA384_192} {
		s := open(t, kind)
		for _, mutual := range []bool{false, true} {
			v := newVisitor(t, s)
			used := v.content.Key
			if mutual {
				v.proof.Checksum.Bytes[flagsAt] = flagProof
				used = key{Kind: kind, Bytes: bytes.Repeat([]byte{9}, len(used.Bytes))}
				v.proof.Key = used
			}
			x := s.Begin(noon)
			answer, _, err := x.Answer(v.token())
			if mutual && err == nil {
				v.readReply(answer)
				answer, _, err = x.Answer(nil)
			}
			if err != nil {
				t.Fatalf("kind %d, mutual %t: %v", kind, mutual, err)
			}
			number := uint32(1234)
			if mutual {
				number = 0
			}
			if offer, err := wrap(used.use(), number, []byte{1, 0, 0, 0}); !bytes.Equal(answer, offer) || err != nil {
				t.Errorf("kind %d, mutual %t: the server offers %x, want %x, %v", kind, mutual, answer, offer, err)
			}
			answer, user, err := x.Answer(choose(t, used.use(), noLayer, 12, map[bool]string{true: "somebody else"}[mutual]))
			if answer != nil || user != "ann@REALM" || err != nil {
				t.Errorf("kind %d, mutual %t: %x, %q, %v", kind, mutual, answer, user, err)
			}
			if _, _, err := x.Answer(nil); !errors.Is(err, errOver) {
				t.Errorf("after the end: %v", err)
			}
		}
	}
}

// readReply checks the server's proof.
func (v *visitor) readReply(token []byte) {
	v.t.Helper()
	var frame asn1.RawValue
	if _, err := asn1.UnmarshalWithParams(token, &frame, "application,tag:0"); err != nil {
		v.t.Fatal(err)
	}
	message, ok := bytes.CutPrefix(frame.Bytes, append(bytes.Clone(mechanism), tokenReply...))
	var reply apReply
	if err := parse(message, &reply, asReply); !ok || err != nil {
		v.t.Fatalf("reply %x: %v", token, err)
	}
	var content replyContent
	plain, ok := reply.Content.open(v.content.Key.use(), usageReply)
	if err := parse(plain, &content, asReplyContent); !ok || err != nil || !content.Time.Equal(v.proof.Time) || content.Micros != v.proof.Micros {
		v.t.Errorf("the server's proof is %v, %v, want the time of the client's", content, err)
	}
}

// TestRefusals: each fault in a ticket or a proof is found, and no client gets the name of another.
func TestRefusals(t *testing.T) {
	s := open(t, etypeID.AES256_CTS_HMAC_SHA1_96)
	for name, c := range map[string]struct {
		change func(*visitor)
		want   error
	}{
		"other service":       {func(v *visitor) { v.ticket.Service.Parts[0] = "other" }, errService},
		"other realm":         {func(v *visitor) { v.ticket.Realm = "ELSEWHERE" }, errService},
		"no service":          {func(v *visitor) { v.ticket.Service.Parts = nil }, errService},
		"old key":             {func(v *visitor) { v.key.KeyValue = bytes.Repeat([]byte{1}, 32) }, errKey},
		"ticket expired":      {func(v *visitor) { v.content.End = noon.Add(-6 * time.Minute) }, errExpired},
		"ticket for later":    {func(v *visitor) { v.content.Start = noon.Add(6 * time.Minute) }, errExpired},
		"ticket invalid":      {func(v *visitor) { v.content.Flags.Bytes[0] = 1 }, errExpired},
		"clock late":          {func(v *visitor) { v.proof.Time = noon.Add(-6 * time.Minute) }, errSkew},
		"clock early":         {func(v *visitor) { v.proof.Time = noon.Add(6 * time.Minute) }, errSkew},
		"somebody's ticket":   {func(v *visitor) { v.proof.Client.Parts = []string{"bob"} }, errProof},
		"no GSSAPI":           {func(v *visitor) { v.proof.Checksum = checksum{} }, errToken},
		"bad key":             {func(v *visitor) { v.proof.Key = key{18, []byte{1}} }, errKind},
		"slash in a name":     {func(v *visitor) { v.rename("hbase/host") }, errName},
		"at in a name":        {func(v *visitor) { v.rename("ann@OTHER") }, errName},
		"name of three parts": {func(v *visitor) { v.rename("a", "b", "c") }, errName},
		"no name":             {func(v *visitor) { v.rename() }, errName},
	} {
		v := newVisitor(t, s)
		c.change(v)
		if answer, user, err := s.Begin(noon).Answer(v.token()); !errors.Is(err, c.want) || answer != nil || user != "" {
			t.Errorf("%s: %x, %q, %v, want %v", name, answer, user, err, c.want)
		}
	}
}

func (v *visitor) rename(parts ...string) {
	v.proof.Client.Parts, v.content.Client.Parts = parts, parts
}

// TestLastStep: a client that has a recorded ticket, but not its key, is refused. So is a client that wants another
// layer.
func TestLastStep(t *testing.T) {
	s := open(t, etypeID.AES128_CTS_HMAC_SHA1_96)
	wrong := types.EncryptionKey{KeyType: etypeID.AES128_CTS_HMAC_SHA1_96, KeyValue: make([]byte, 16)}
	for i, c := range []struct {
		token func(types.EncryptionKey) []byte
		want  error
	}{
		{func(types.EncryptionKey) []byte { return choose(t, wrong, noLayer, 0, "somebody else") }, errProof},
		{func(k types.EncryptionKey) []byte { return choose(t, k, 4, 0, "somebody else") }, errLayer},
		{func(k types.EncryptionKey) []byte { return choose(t, k, noLayer, 0, "somebody else")[:20] }, errToken},
		{func(types.EncryptionKey) []byte { return nil }, errToken},
		{func(k types.EncryptionKey) []byte { return signEncrypted(t, k) }, errToken},
		{func(k types.EncryptionKey) []byte { // rotated by more than it has
			b := choose(t, k, noLayer, 0, "somebody else")
			b[6] = 0xff
			return b
		}, errProof},
	} {
		v := newVisitor(t, s)
		v.proof.Micros = i
		x := s.Begin(noon)
		if _, _, err := x.Answer(v.token()); err != nil {
			t.Fatal(err)
		}
		if _, user, err := x.Answer(c.token(v.content.Key.use())); !errors.Is(err, c.want) || user != "" {
			t.Errorf("case %d: %q, %v, want %v", i, user, err, c.want)
		}
	}
}

// TestSignedMessage has a message that the server signs, byte by byte.
func TestSignedMessage(t *testing.T) {
	k := types.EncryptionKey{KeyType: etypeID.AES128_CTS_HMAC_SHA1_96, KeyValue: bytes.Repeat([]byte{9}, 16)}
	got, err := wrap(k, 0x01020304, []byte("text"))
	const want = "050401ff000c00000000000001020304" + "74657874" + "b6fd09fc5ca83ff1aece9fc5"
	if text := hex.EncodeToString(got); text != want || err != nil {
		t.Errorf("%s, %v, want %s", text, err, want)
	}
	if _, err := wrap(types.EncryptionKey{}, 1, nil); err == nil {
		t.Error("a message is signed without a key")
	}
}

// TestEncryptedParts: a part of a message opens with its key alone. One that is too short does not open.
func TestEncryptedParts(t *testing.T) {
	for _, kind := range []int32{etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192} {
		s := open(t, kind)
		part := newVisitor(t, s).seal(s.keys[0], usageTicket, []byte("text"), "")
		if _, ok := part.open(s.keys[0], usageTicket); !ok {
			t.Errorf("kind %d: it does not open", kind)
		}
		for n := range len(part.Bytes) {
			if _, ok := (&encrypted{Kind: kind, Bytes: part.Bytes[:n]}).open(s.keys[0], usageTicket); ok {
				t.Errorf("kind %d: %d of %d bytes open", kind, n, len(part.Bytes))
			}
		}
		part.Kind++
		if _, ok := part.open(s.keys[0], usageTicket); ok {
			t.Errorf("kind %d: it opens as kind %d", kind, part.Kind)
		}
	}
}

// TestReplay: a proof counts once, for as long as it is valid.
func TestReplay(t *testing.T) {
	s := open(t, etypeID.AES256_CTS_HMAC_SHA1_96)
	v := newVisitor(t, s)
	v.proof.Time = noon.Add(skewMax)
	token := v.token()
	for i, after := range []time.Duration{0, 0, skewMax, 2 * skewMax} {
		if i == 3 { // other clients log in, and the first proofs move to the older generation
			if _, _, err := s.Begin(noon.Add(after)).Answer(newVisitor(t, s).token()); !errors.Is(err, errSkew) {
				t.Fatal(err)
			}
		}
		_, _, err := s.Begin(noon.Add(after)).Answer(token)
		if first := i == 0; first != (err == nil) || !first && !errors.Is(err, errReplay) {
			t.Errorf("after %v: %v", after, err)
		}
	}
	var few replayCache
	for i := range 4 {
		now := noon.Add(time.Duration(i) * (2*skewMax + time.Second))
		if err := few.add([]byte{byte(i)}, now); err != nil || len(few.current) != 1 || len(few.previous) > 1 {
			t.Errorf("%v; %d and %d proofs are remembered", err, len(few.current), len(few.previous))
		}
	}
}

// TestNewKeytab: a new keytab counts at once. A damaged one does not.
func TestNewKeytab(t *testing.T) {
	s := open(t, etypeID.AES256_CTS_HMAC_SHA1_96)
	next := open(t, etypeID.AES128_CTS_HMAC_SHA1_96)
	content, err := os.ReadFile(next.keytab)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][]byte{content, []byte("damaged")} {
		if err := os.WriteFile(s.keytab, c, 0o600); err != nil {
			t.Fatal(err)
		}
		v := newVisitor(t, next)
		v.proof.Micros = len(c)
		if _, _, err := s.Begin(noon).Answer(v.token()); err != nil {
			t.Error(err)
		}
	}
}

// FuzzAnswer: whatever a client sends, the exchange ends without harm.
func FuzzAnswer(f *testing.F) {
	s := open(f, etypeID.AES256_CTS_HMAC_SHA1_96)
	f.Add(newVisitor(f, s).token())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, token []byte) {
		x := s.Begin(noon)
		for range 3 {
			if _, user, _ := x.Answer(token); user != "" {
				t.Errorf("%x is %s", token, user)
			}
		}
	})
}
