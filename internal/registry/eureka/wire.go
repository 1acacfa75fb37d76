package eureka

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// instance is an instance as clients send and get it: InstanceInfo.
type instance struct {
	XMLName struct{} `json:"-" xml:"instance"`

	InstanceID      string     `json:"instanceId,omitzero" xml:"instanceId,omitempty"`
	HostName        string     `json:"hostName" xml:"hostName"`
	App             string     `json:"app" xml:"app"`
	AppGroup        string     `json:"appGroupName,omitzero" xml:"appGroupName,omitempty"`
	IP              string     `json:"ipAddr" xml:"ipAddr"`
	SID             string     `json:"sid,omitzero" xml:"sid,omitempty"`
	Status          string     `json:"status" xml:"status"`
	Override        string     `json:"overriddenStatus,omitzero" xml:"overriddenstatus"`
	Port            port       `json:"port" xml:"port"`
	SecurePort      port       `json:"securePort" xml:"securePort"`
	CountryID       number     `json:"countryId" xml:"countryId"`
	DataCenter      dataCenter `json:"dataCenterInfo" xml:"dataCenterInfo"`
	Lease           lease      `json:"leaseInfo" xml:"leaseInfo"`
	Metadata        metadata   `json:"metadata,omitzero" xml:"metadata,omitempty"`
	HomePageURL     string     `json:"homePageUrl,omitzero" xml:"homePageUrl,omitempty"`
	StatusPageURL   string     `json:"statusPageUrl,omitzero" xml:"statusPageUrl,omitempty"`
	HealthURL       string     `json:"healthCheckUrl,omitzero" xml:"healthCheckUrl,omitempty"`
	SecureHealthURL string     `json:"secureHealthCheckUrl,omitzero" xml:"secureHealthCheckUrl,omitempty"`
	VIP             string     `json:"vipAddress,omitzero" xml:"vipAddress,omitempty"`
	SecureVIP       string     `json:"secureVipAddress,omitzero" xml:"secureVipAddress,omitempty"`
	IsCoordinating  scalar     `json:"isCoordinatingDiscoveryServer,omitzero" xml:"isCoordinatingDiscoveryServer,omitempty"`
	UpdatedMS       scalar     `json:"lastUpdatedTimestamp" xml:"lastUpdatedTimestamp"`
	DirtyMS         scalar     `json:"lastDirtyTimestamp" xml:"lastDirtyTimestamp"`
	Action          string     `json:"actionType,omitzero" xml:"actionType,omitempty"`
	ASGName         string     `json:"asgName,omitzero" xml:"asgName,omitempty"`
}

type port struct {
	Number  number `json:"$" xml:",chardata"`
	Enabled scalar `json:"@enabled" xml:"enabled,attr"`
}

func (p port) isEnabled() bool { return strings.EqualFold(string(p.Enabled), "true") }

func portOf(n number, isEnabled bool) port { return port{n, scalar(strconv.FormatBool(isEnabled))} }

type dataCenter struct {
	Class    string   `json:"@class,omitzero" xml:"class,attr"`
	Name     string   `json:"name" xml:"name"`
	Metadata metadata `json:"metadata,omitzero" xml:"metadata,omitempty"`
}

type lease struct {
	RenewalSeconds number `json:"renewalIntervalInSecs" xml:"renewalIntervalInSecs"`
	Seconds        number `json:"durationInSecs" xml:"durationInSecs"`
	RegisteredMS   number `json:"registrationTimestamp" xml:"registrationTimestamp"`
	RenewedMS      number `json:"lastRenewalTimestamp" xml:"lastRenewalTimestamp"`
	EvictedMS      number `json:"evictionTimestamp" xml:"evictionTimestamp"`
	UpSinceMS      number `json:"serviceUpTimestamp" xml:"serviceUpTimestamp"`
}

// scalar is a text in responses. Clients also send numbers and booleans for it.
type scalar string

// UnmarshalJSON implements json.Unmarshaler.
func (s *scalar) UnmarshalJSON(raw []byte) error {
	if strings.Contains(`"{[n`, string(raw[:1])) {
		return json.Unmarshal(raw, (*string)(s))
	}
	*s = scalar(raw)
	return nil
}

// ms returns 0 unless the text is a number.
func (s scalar) ms() int64 {
	n, _ := strconv.ParseInt(string(s), 10, 64)
	return n
}

func scalarOf(ms int64) scalar { return scalar(strconv.FormatInt(ms, 10)) }

// number is a number in responses. Clients also send texts for it.
type number int64

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(raw []byte) error {
	return json.Unmarshal(bytes.Trim(raw, `"`), (*int64)(n))
}

// metadata has an element for each key in XML. Eureka doubles the underscores of its name.
type metadata map[string]scalar

// classKey is what Java's encoders put into an empty map.
const classKey = "@class"

var elementName = regexp.MustCompile(`^[A-Za-z_][\w.-]*$`)

// MarshalXML leaves out keys that cannot name an element: one of them would spoil the whole list.
func (m metadata) MarshalXML(e *xml.Encoder, start xml.StartElement) error {
	var all elements
	for _, key := range slices.Sorted(maps.Keys(m)) {
		if elementName.MatchString(key) {
			all.Each = append(all.Each, element{xml.Name{Local: strings.ReplaceAll(key, "_", "__")}, m[key]})
		}
	}
	return e.EncodeElement(all, start)
}

// UnmarshalXML implements xml.Unmarshaler.
func (m *metadata) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	var all elements
	err := d.DecodeElement(&all, &start)
	*m = metadata{}
	for _, one := range all.Each {
		(*m)[strings.ReplaceAll(one.XMLName.Local, "__", "_")] = one.Value
	}
	return err
}

type elements struct {
	Each []element `xml:",any"`
}

type element struct {
	XMLName xml.Name
	Value   scalar `xml:",chardata"`
}

// convert copies metadata, without classKey.
func convert[To, From ~string](from map[string]From) map[string]To {
	to := make(map[string]To, len(from))
	for key, value := range from {
		to[key] = To(value)
	}
	delete(to, classKey)
	return to
}
