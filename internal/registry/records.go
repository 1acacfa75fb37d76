package registry

import (
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/admin/services"
)

const (
	// NameBytesMax is how much the catalog keeps of a service name, and Nacos's limit for a dataId.
	NameBytesMax = 256
	// RecordBytesMax limits an instance with its metadata.
	RecordBytesMax = 64 << 10
)

// CheckName returns an error if a text cannot be a part of an entry's name.
func CheckName(field, text string) error {
	if text == "" || text == "." || text == ".." || len(text) > NameBytesMax || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return Invalid("%s %.80q: want 1 to %d bytes of printable UTF-8, other than . and ..", field, text, NameBytesMax)
	}
	return nil
}

// CheckSize returns an error if a record is too large.
func CheckSize(r *services.Record) error {
	if n := len(r.Encode()); n > RecordBytesMax {
		return Invalid("the instance has %d bytes with its metadata: want at most %d", n, RecordBytesMax)
	}
	return nil
}

// WithAddress returns the record with an address and a zone. A port of 0 stands for none.
func WithAddress(r services.Record, host string, port int, zone string) (services.Record, error) {
	change := api.Registration{Address: host, Zone: &zone}
	if port != 0 {
		change.Port = &port
	}
	r, err := r.Apply(&change, "")
	if err != nil {
		return r, Invalid("%v", err)
	}
	return r, nil
}

// Foreign is an instance that another protocol has registered.
type Foreign struct {
	services.Record
	Entry *services.Decoded
}

// Split returns the entries of a list that a protocol has registered, and the other instances. A foreign instance needs
// a port, has the ID SERVICE:HOST:PORT, and has its zone in the metadata. An address is listed as foreign at most once,
// and not beside an own instance, because a program may register through several protocols.
func Split(list *catalog.List, protocol string) (own []*services.Decoded, foreign []Foreign) {
	byID, ownIDs := map[string]Foreign{}, map[string]bool{}
	for in, entry := range list.All() {
		if entry.Protocol() == protocol {
			if own = append(own, entry); in.Status != api.InstanceDown {
				ownIDs[list.Name+":"+in.Endpoints[0]] = true
			}
			continue
		}
		r := entry.AsRecord(in)
		if id := list.Name + ":" + net.JoinHostPort(r.Host, strconv.Itoa(r.Port)); r.Port != 0 && byID[id].Status != api.InstanceUp {
			r.ID, r.Metadata = id, withZone(r.Metadata, r.Zone)
			byID[id] = Foreign{r, entry}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		if !ownIDs[id] {
			foreign = append(foreign, byID[id])
		}
	}
	return own, foreign
}

func withZone(metadata map[string]string, zone string) map[string]string {
	all := map[string]string{}
	if zone != "" {
		all["zone"] = zone
	}
	maps.Copy(all, metadata)
	return all
}
