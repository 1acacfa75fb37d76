package dns

import (
	"iter"
	"math"
	"math/rand/v2"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// transport is how a query has come. It is a label of the metrics.
type transport string

const (
	udp transport = "udp"
	tcp transport = "tcp"
)

const (
	// ttlSeconds is how long a client may keep a record, and negativeTTLSeconds the lack of one.
	ttlSeconds         = 5
	negativeTTLSeconds = 1
	// plainBytesMax is the largest answer over UDP without EDNS. ednsBytesMax still needs no fragments.
	plainBytesMax = 512
	ednsBytesMax  = 1232

	// The sizes of parts of a message (RFC 1035, 4.1). The name of a record in the answer points to the question.
	headerBytes   = 12
	questionBytes = 4 // after the name
	recordBytes   = 10
	pointerBytes  = 2
	optBytes      = 1 + recordBytes
	srvBytes      = 6 // before the target

	// servicesLabel is between the label of a service and the domain.
	servicesLabel = "svc"
	typeIXFR      = dnsmessage.Type(251)
	// badVersion is BADVERS of RFC 6891.
	badVersion = dnsmessage.RCode(16)
)

// reply is an answer that is being made.
type reply struct {
	dnsmessage.Message
	question  dnsmessage.Question
	domain    string // in lower case, with a dot at its end
	edns      bool
	bytesLeft int  // the bytes that are left for records
	stale     bool // the records are from a last list
}

// answer returns the answer to a query; nil for a message that gets none.
func (s *Server) answer(query []byte, over transport) []byte {
	var p dnsmessage.Parser
	h, err := p.Start(query)
	if err != nil || h.Response {
		s.options.Metrics.DNSQuery(string(over), "other", "dropped")
		return nil
	}
	r := reply{domain: strings.ToLower(strings.TrimSuffix(s.options.Domain, ".")) + "."}
	r.Header = dnsmessage.Header{ID: h.ID, Response: true, OpCode: h.OpCode, RecursionDesired: h.RecursionDesired}
	if r.RCode = r.read(&p, over); r.RCode == dnsmessage.RCodeSuccess {
		r.RCode = s.resolve(&r)
	}
	answer, err := r.pack()
	if err != nil { // All names were checked, but no value in a registry may leave a client without an answer.
		r.RCode, r.Answers, r.Authorities, r.Additionals = dnsmessage.RCodeServerFailure, nil, nil, nil
		answer, _ = r.pack() // It is nil after an error.
	}
	s.options.Metrics.DNSQuery(string(over), typeLabel(r.question.Type), r.result())
	return answer
}

// read reads the question of a query, and how large its answer may be.
func (r *reply) read(p *dnsmessage.Parser, over transport) dnsmessage.RCode {
	if r.OpCode != 0 {
		return dnsmessage.RCodeNotImplemented
	}
	question, err := p.Question()
	if _, more := p.Question(); err != nil || more != dnsmessage.ErrSectionDone || p.SkipAllAnswers() != nil || p.SkipAllAuthorities() != nil {
		return dnsmessage.RCodeFormatError
	}
	r.question, r.Questions, r.bytesLeft = question, []dnsmessage.Question{question}, plainBytesMax
	for {
		h, err := p.AdditionalHeader()
		if err == dnsmessage.ErrSectionDone {
			break
		}
		if err != nil || p.SkipAdditional() != nil || h.Type == dnsmessage.TypeOPT && r.edns {
			return dnsmessage.RCodeFormatError
		}
		if h.Type != dnsmessage.TypeOPT {
			continue
		}
		r.edns, r.bytesLeft = true, min(max(int(h.Class), plainBytesMax), ednsBytesMax)
		if version := byte(h.TTL >> 16); version != 0 {
			return badVersion
		}
	}
	if over == tcp {
		r.bytesLeft = math.MaxUint16
	}
	r.bytesLeft -= headerBytes + int(question.Name.Length) + 1 + questionBytes + optBytes
	return dnsmessage.RCodeSuccess
}

// resolve adds the records for the question.
func (s *Server) resolve(r *reply) dnsmessage.RCode {
	q := &r.question
	below, inside := strings.CutSuffix("."+lowerASCII(q.Name.String()), "."+r.domain)
	if !inside || q.Class != dnsmessage.ClassINET || q.Type == dnsmessage.TypeAXFR || q.Type == typeIXFR {
		return dnsmessage.RCodeRefused
	}
	select {
	case <-s.options.Serving:
	default:
		return dnsmessage.RCodeServerFailure
	}
	t := s.zone.current()
	r.Authoritative = true
	exists := r.addRecords(t, strings.Split(below, ".")[1:])
	if len(r.Answers) == 0 && !r.Truncated {
		r.Authorities = append(r.Authorities, r.soa(t, negativeTTLSeconds))
	}
	if !exists {
		return dnsmessage.RCodeNameError
	}
	return dnsmessage.RCodeSuccess
}

// addRecords adds the records of a name, whose labels below the domain are given. It reports whether the name exists.
// A name above another one exists too: some resolvers ask for each on their way down.
func (r *reply) addRecords(t *table, labels []string) (exists bool) {
	n := len(labels)
	switch {
	case n == 0 && r.question.Type == dnsmessage.TypeSOA:
		r.Answers = append(r.Answers, r.soa(t, ttlSeconds))
		return true
	case n < 2 || labels[n-1] != servicesLabel:
		return n == 0 || labels[n-1] == servicesLabel
	}
	s, label := t.byLabel[labels[n-2]], labels[n-2]
	if s == nil {
		return false
	}
	r.stale = s.isStale()
	switch first := labels[0]; {
	case n == 2 && r.question.Type == dnsmessage.TypeSRV:
		r.addTargets(s.targets, label)
	case n == 2:
		r.addHosts(s)
	case n == 3 && s.byLabel[first].IsValid():
		if ip := s.byLabel[first]; r.question.Type == typeOf(ip) {
			r.addAddresses([]netip.Addr{ip})
		}
	case n == 4 && labels[1] == "_tcp" && strings.HasPrefix(first, "_"):
		if r.question.Type == dnsmessage.TypeSRV {
			r.addTargets(s.targetsOf(first[1:]), label)
		}
	default:
		return n == 3 && first == "_tcp"
	}
	return true
}

// addHosts adds the addresses of a service. If all its instances have host names, the service is an alias of one.
func (r *reply) addHosts(s *service) {
	switch kind := r.question.Type; {
	case len(s.byLabel) == 0:
		if kind == dnsmessage.TypeA || kind == dnsmessage.TypeAAAA || kind == dnsmessage.TypeCNAME || kind == dnsmessage.TypeALL {
			r.addAlias(s.hosts)
		}
	case kind == dnsmessage.TypeA, kind == dnsmessage.TypeALL && len(s.v4) > 0:
		r.addAddresses(s.v4)
	case kind == dnsmessage.TypeAAAA, kind == dnsmessage.TypeALL:
		r.addAddresses(s.v6)
	}
}

// addAlias leaves out the names of this domain, which could make a loop.
func (r *reply) addAlias(hosts []string) {
	for host := range shuffled(hosts) {
		if !strings.HasSuffix("."+host, "."+r.domain) {
			r.add(len(host)+1, &dnsmessage.CNAMEResource{CNAME: nameOf(host)})
			return
		}
	}
}

func (r *reply) addAddresses(all []netip.Addr) {
	for ip := range shuffled(all) {
		if !r.add(ip.BitLen()/8, addressBody(ip)) {
			return
		}
	}
}

// addTargets adds SRV records. The addresses of their targets follow as additional records, as far as there is room.
func (r *reply) addTargets(all []target, label string) {
	var ips []netip.Addr
	nameFor := func(ip netip.Addr) string { return labelOf(ip) + "." + label + "." + servicesLabel + "." + r.domain }
	seen := map[netip.Addr]bool{}
	for t := range shuffled(all) {
		name := t.host
		if name == "" {
			name = nameFor(t.ip)
		}
		if !r.add(srvBytes+len(name)+1, &dnsmessage.SRVResource{Priority: 1, Weight: t.weight, Port: t.port, Target: nameOf(name)}) {
			return
		}
		if t.host == "" && !seen[t.ip] {
			seen[t.ip], ips = true, append(ips, t.ip)
		}
	}
	for _, ip := range ips {
		name := nameFor(ip)
		if r.bytesLeft -= len(name) + 1 + recordBytes + ip.BitLen()/8; r.bytesLeft < 0 {
			return
		}
		r.Additionals = append(r.Additionals, record(nameOf(name), ttlSeconds, addressBody(ip)))
	}
}

// add adds a record with the name of the question. If there is no room for it, the answer is truncated.
func (r *reply) add(bodyBytes int, body dnsmessage.ResourceBody) bool {
	if r.bytesLeft -= pointerBytes + recordBytes + bodyBytes; r.bytesLeft < 0 {
		r.Truncated = true
		return false
	}
	r.Answers = append(r.Answers, record(r.question.Name, ttlSeconds, body))
	return true
}

// soa returns the SOA record. No server copies the zone, so its times for that are only usual values.
func (r *reply) soa(t *table, ttl uint32) dnsmessage.Resource {
	return record(nameOf(r.domain), ttl, &dnsmessage.SOAResource{
		NS: nameOf("ns." + r.domain), MBox: nameOf("hostmaster." + r.domain),
		Serial: t.serial, Refresh: 3600, Retry: 600, Expire: 86400, MinTTL: negativeTTLSeconds,
	})
}

func (r *reply) pack() ([]byte, error) {
	m := r.Message
	if m.RCode &= 0xf; r.edns { // The other bits are in the OPT record.
		opt := dnsmessage.Resource{Body: &dnsmessage.OPTResource{}}
		if err := opt.Header.SetEDNS0(ednsBytesMax, r.RCode, false); err != nil {
			return nil, err
		}
		m.Additionals = append(m.Additionals, opt)
	}
	return m.Pack()
}

// result returns the label of the answer for the metrics.
func (r *reply) result() string {
	switch {
	case r.RCode == dnsmessage.RCodeNameError:
		return "nxdomain"
	case r.RCode == dnsmessage.RCodeRefused:
		return "refused"
	case r.RCode == dnsmessage.RCodeServerFailure:
		return "servfail"
	case r.RCode != dnsmessage.RCodeSuccess:
		return "invalid"
	case r.Truncated && !r.stale:
		return "truncated"
	case len(r.Answers) == 0:
		return "empty"
	case r.stale:
		return "last_list"
	}
	return "ok"
}

func typeLabel(t dnsmessage.Type) string {
	switch t {
	case dnsmessage.TypeA, dnsmessage.TypeAAAA, dnsmessage.TypeSRV, dnsmessage.TypeSOA:
		return strings.TrimPrefix(t.String(), "Type")
	}
	return "other"
}

func record(name dnsmessage.Name, ttl uint32, body dnsmessage.ResourceBody) dnsmessage.Resource {
	return dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: name, Class: dnsmessage.ClassINET, TTL: ttl}, Body: body}
}

func typeOf(ip netip.Addr) dnsmessage.Type {
	if ip.Is4() {
		return dnsmessage.TypeA
	}
	return dnsmessage.TypeAAAA
}

func addressBody(ip netip.Addr) dnsmessage.ResourceBody {
	if ip.Is4() {
		return &dnsmessage.AResource{A: ip.As4()}
	}
	return &dnsmessage.AAAAResource{AAAA: ip.As16()}
}

func nameOf(text string) dnsmessage.Name {
	name, _ := dnsmessage.NewName(text) // After an error it is empty, and packing fails.
	return name
}

// lowerASCII changes only the letters of ASCII, as DNS does when it compares names.
func lowerASCII(text string) string {
	b := []byte(text)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c - 'A' + 'a'
		}
	}
	return string(b)
}

// shuffled yields the elements in random order, without changing or copying the slice. Its cost grows only with the
// elements that are taken.
func shuffled[T any](all []T) iter.Seq[T] {
	return func(yield func(T) bool) {
		moved := map[int]int{} // for each position, the index that a swap has put there
		at := func(position int) int {
			if index, is := moved[position]; is {
				return index
			}
			return position
		}
		for i := range all {
			j := i + rand.IntN(len(all)-i)
			if !yield(all[at(j)]) {
				return
			}
			moved[j] = at(i)
		}
	}
}
