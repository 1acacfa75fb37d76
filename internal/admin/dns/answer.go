package dns

import (
	"math"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// reply is an answer that is being made.
type reply struct {
	dnsmessage.Header
	message
	route
	question dnsmessage.Question
	name     string // of the question, in lower case
	domain   string // in lower case, with a dot at its end
	// ownDomain and datacenter are those of the options. domain is ownDomain or consulDomain.
	ownDomain, datacenter string
	edns                  bool
	ednsFlags             uint16
	stale                 bool // the records are from a last list
	hosts                 *hostCache
	// pending are the lookups of host names that the reply should wait for. It must then be made again.
	pending []<-chan struct{}
}

// route is where a query has come from, and where it has arrived.
type route struct {
	over          transport
	client, local netip.Addr
}

// transport is how a query has come. It is a label of the metrics.
type transport string

const (
	udp transport = "udp"
	tcp transport = "tcp"
)

const (
	// plainBytesMax is the largest answer over UDP without EDNS. ednsBytesMax still needs no fragments.
	plainBytesMax = 512
	ednsBytesMax  = 1232
	// privateBytesMax is the largest answer over UDP for a private address. HAProxy never retries over TCP.
	privateBytesMax = 8192

	typeIXFR = dnsmessage.Type(251)
	// badVersion is BADVERS of RFC 6891.
	badVersion = dnsmessage.RCode(16)
	// dnssecOK is the DO bit. An answer repeats it, also without DNSSEC (RFC 3225, 3).
	dnssecOK = 0x8000
)

// prepare makes the reply to a query, and does not wait for host names. For a message that gets no answer, the reply is
// not marked as a response.
func (s *Server) prepare(query []byte, via route) *reply {
	r := &reply{route: via, domain: strings.ToLower(strings.TrimSuffix(s.options.Domain, ".")) + ".", hosts: s.hosts}
	r.ownDomain, r.datacenter, r.ttl = r.domain, s.options.Datacenter, ttlSeconds
	var p dnsmessage.Parser
	h, err := p.Start(query)
	if err != nil || h.Response {
		return r
	}
	r.Header = dnsmessage.Header{ID: h.ID, Response: true, OpCode: h.OpCode, RecursionDesired: h.RecursionDesired}
	r.bytes = make([]byte, headerBytes, plainBytesMax)
	if r.RCode = r.read(&p); r.RCode == dnsmessage.RCodeSuccess {
		r.RCode = s.resolve(r)
	}
	return r
}

// answer counts a reply and returns its bytes; nil for a message that gets no answer.
func (s *Server) answer(r *reply) []byte {
	s.options.Metrics.DNSQuery(string(r.over), typeLabel(r.question.Type), r.result())
	if !r.Response {
		return nil
	}
	if r.edns {
		r.addOPT(r.RCode, r.ednsFlags)
	}
	return r.finish(r.Header)
}

// read reads the question of a query, and how large its answer may be.
func (r *reply) read(p *dnsmessage.Parser) dnsmessage.RCode {
	if r.OpCode != 0 {
		return dnsmessage.RCodeNotImplemented
	}
	question, err := p.Question()
	if _, more := p.Question(); err != nil || more != dnsmessage.ErrSectionDone || p.SkipAllAnswers() != nil || p.SkipAllAuthorities() != nil {
		return dnsmessage.RCodeFormatError
	}
	r.question, r.name = question, lowerASCII(question.Name.String())
	r.begin(&question)
	acceptedBytes := plainBytesMax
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
		r.edns, r.ednsFlags, acceptedBytes = true, uint16(h.TTL)&dnssecOK, max(int(h.Class), plainBytesMax)
		if version := byte(h.TTL >> 16); version != 0 {
			return badVersion
		}
	}
	r.bytesMax = r.limit(acceptedBytes) - optBytes
	return dnsmessage.RCodeSuccess
}

// limit returns the size of the largest answer, given what the client accepts over UDP. The source of a datagram can be
// forged. So large ones go only to addresses that the internet does not route, and cannot amplify an attack there.
func (r route) limit(acceptedBytes int) int {
	shared := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64}), 10) // RFC 6598; common for pods and VPNs
	switch ip := r.client; {
	case r.over == tcp:
		return math.MaxUint16
	case ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast() || shared.Contains(ip):
		return min(acceptedBytes, privateBytesMax)
	}
	return min(acceptedBytes, ednsBytesMax)
}

// resolve adds the records for the question.
func (s *Server) resolve(r *reply) dnsmessage.RCode {
	q := &r.question
	below, inside := strings.CutSuffix("."+r.name, "."+r.domain)
	addRecords := r.addRecords
	if !inside && r.datacenter != "" {
		below, inside = strings.CutSuffix("."+r.name, "."+consulDomain)
		r.domain, r.ttl, addRecords = consulDomain, 0, r.addConsulRecords
	}
	if !inside || q.Class != dnsmessage.ClassINET || q.Type == dnsmessage.TypeAXFR || q.Type == typeIXFR {
		return dnsmessage.RCodeRefused
	}
	select {
	case <-s.options.Serving:
	default:
		return dnsmessage.RCodeServerFailure
	}
	t := s.zone.current()
	if t.isIncomplete {
		return dnsmessage.RCodeServerFailure
	}
	r.Authoritative = true
	exists := addRecords(t, strings.Split(below, ".")[1:])
	if r.counts[answers] == 0 {
		r.addSOA(authorities, t, negativeTTLSeconds)
	}
	if !exists {
		return dnsmessage.RCodeNameError
	}
	return dnsmessage.RCodeSuccess
}

// result returns the label of the answer for the metrics.
func (r *reply) result() string {
	switch {
	case !r.Response:
		return "dropped"
	case r.RCode == dnsmessage.RCodeNameError:
		return "nxdomain"
	case r.RCode == dnsmessage.RCodeRefused:
		return "refused"
	case r.RCode == dnsmessage.RCodeServerFailure:
		return "servfail"
	case r.RCode != dnsmessage.RCodeSuccess:
		return "invalid"
	case r.truncated && !r.stale:
		return "truncated"
	case r.counts[answers] == 0:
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
