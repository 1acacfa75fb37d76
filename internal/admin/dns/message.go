package dns

import (
	"encoding/binary"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// message encodes a response (RFC 1035, 4.1) up to a size limit. Its names must be valid, and end with a dot. Records
// must be added in the order of their sections.
//
// dnsmessage.Builder cannot do this: it does not tell its size, cannot take a record back, and can neither compress the
// target of an SRV record nor point to it.
type message struct {
	ttl      uint32 // of addresses and SRV records, in seconds
	bytes    []byte
	bytesMax int // without the OPT record
	counts   [additionals + 1]uint16
	offsets  map[string]int // of the names so far and their suffixes, in lower case
	// full is set once a record did not fit. The message then takes no more, because offsets has that record's names.
	full      bool
	truncated bool // the record that did not fit was an answer
}

type section int

const (
	questions section = iota
	answers
	authorities
	additionals
)

const (
	headerBytes = 12
	optBytes    = 11
	// A compression pointer has two flag bits and an offset.
	pointerFlags = 0xc000
	offsetMax    = 0x3fff
)

// begin empties the message, and adds its question.
func (m *message) begin(q *dnsmessage.Question) {
	*m = message{ttl: m.ttl, bytes: m.bytes[:headerBytes], bytesMax: m.bytesMax, offsets: map[string]int{}}
	m.putName(q.Name.String())
	m.put16(uint16(q.Type), uint16(q.Class))
	m.counts[questions] = 1
}

// addAddress adds an A or AAAA record, and reports whether it fits.
func (m *message) addAddress(to section, name string, ip netip.Addr) bool {
	return m.add(to, name, typeOf(ip), m.ttl, func() { m.bytes = append(m.bytes, ip.AsSlice()...) })
}

// add adds a record, and reports whether it fits.
func (m *message) add(to section, name string, kind dnsmessage.Type, ttl uint32, putBody func()) bool {
	if m.full {
		return false
	}
	start := len(m.bytes)
	m.putCompressedName(name)
	m.put16(uint16(kind), uint16(dnsmessage.ClassINET))
	m.put32(ttl)
	m.put16(0) // the length of the body
	body := len(m.bytes)
	if putBody(); len(m.bytes) > m.bytesMax {
		m.bytes, m.full, m.truncated = m.bytes[:start], true, to == answers
		return false
	}
	binary.BigEndian.PutUint16(m.bytes[body-2:], uint16(len(m.bytes)-body))
	m.counts[to]++
	return true
}

// addOPT adds the record of EDNS (RFC 6891, 6.1), which has the high bits of the code. It always fits.
func (m *message) addOPT(code dnsmessage.RCode, flags uint16) {
	m.putName(".")
	m.put16(uint16(dnsmessage.TypeOPT), ednsBytesMax, uint16(code>>4)<<8, flags, 0)
	m.counts[additionals]++
}

// finish fills in the header, and returns the message.
func (m *message) finish(h dnsmessage.Header) []byte {
	h.Truncated, h.RCode = m.truncated, h.RCode&0xf
	b := dnsmessage.NewBuilder(m.bytes[:0], h)
	_, _ = b.Finish() // It writes in place, and a header alone cannot fail.
	for i, count := range m.counts {
		binary.BigEndian.PutUint16(m.bytes[4+2*i:], count)
	}
	return m.bytes
}

func (m *message) putName(name string) {
	for name = strings.TrimPrefix(name, "."); name != ""; {
		name = m.putLabel(name)
	}
	m.bytes = append(m.bytes, 0)
}

// putCompressedName takes a name in lower case.
func (m *message) putCompressedName(name string) {
	for ; name != ""; name = m.putLabel(name) {
		if offset, known := m.offsets[name]; known {
			m.put16(pointerFlags | uint16(offset))
			return
		}
	}
	m.bytes = append(m.bytes, 0)
}

// putLabel writes the first label of a name, and returns the others.
func (m *message) putLabel(name string) (rest string) {
	if key := lowerASCII(name); len(m.bytes) <= offsetMax && m.offsets[key] == 0 {
		m.offsets[key] = len(m.bytes)
	}
	label, rest, _ := strings.Cut(name, ".")
	m.bytes = append(append(m.bytes, byte(len(label))), label...)
	return rest
}

func (m *message) put16(values ...uint16) {
	for _, v := range values {
		m.bytes = binary.BigEndian.AppendUint16(m.bytes, v)
	}
}

func (m *message) put32(values ...uint32) {
	for _, v := range values {
		m.bytes = binary.BigEndian.AppendUint32(m.bytes, v)
	}
}

func typeOf(ip netip.Addr) dnsmessage.Type {
	if ip.Is4() {
		return dnsmessage.TypeA
	}
	return dnsmessage.TypeAAAA
}

// lowerASCII changes only the letters of ASCII, as DNS does when it compares names.
func lowerASCII(text string) string {
	b := []byte(text)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c - 'A' + 'a'
		}
	}
	if string(b) == text {
		return text // This saves an allocation for each label of a response.
	}
	return string(b)
}
