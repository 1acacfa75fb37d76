package registry

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	weightDefault = 100
	weightMax     = 10000
	nameBytesMax  = 200
	zoneBytesMax  = 256
	hostBytesMax  = 253
)

// Instance is one process that serves calls for a service.
type Instance struct {
	// ID is unique within the service: 1 to 200 letters, digits and "-_.:@". If it is empty, Register takes the
	// address. A process that starts again with the same ID replaces its old entry at once.
	ID string
	// Address is the host and port at which clients reach the instance, such as "10.0.0.5:8080".
	Address string
	// Weight is the share of the calls, from 1 to 10000. If it is zero, it is 100.
	Weight int
	// Zone is where the instance runs. It may be empty.
	Zone string
	// Metadata is for the application. Do not modify the map of an instance that this package has returned.
	Metadata map[string]string
	// Status says whether the instance takes calls. If it is empty, it is Up.
	Status Status
}

// Status says whether an instance takes calls.
type Status string

// The statuses.
const (
	// Up is the status of an instance that takes calls.
	Up Status = "up"
	// Starting is the status of an instance that is not ready yet. It gets no calls.
	Starting Status = "starting"
	// Draining is the status of an instance that leaves. It gets calls only if no better instance is left.
	Draining Status = "draining"
	// Down is the status of an instance that fails its check. It gets calls only if no better instance is left.
	Down Status = "down"
	// Doubtful is the status of an instance that has vanished from the registry together with most others. It may
	// still work, and gets calls if no instance that is up can take them. It cannot be registered.
	Doubtful Status = "doubtful"
)

// withDefaults fills in the fields that may be left empty.
func (in Instance) withDefaults() Instance {
	if in.ID == "" {
		in.ID = strings.NewReplacer("[", "", "]", "").Replace(in.Address)
	}
	if in.Weight == 0 {
		in.Weight = weightDefault
	}
	if in.Status == "" {
		in.Status = Up
	}
	return in
}

// validate checks an instance from any source. Other programs have other rules for IDs, so it takes any short text.
func (in Instance) validate() error {
	if _, _, err := splitAddress(in.Address); err != nil {
		return err
	}
	switch {
	case in.ID == "" || !isShortText(in.ID):
		return fmt.Errorf("ID %.80q is not a short line of text", in.ID)
	case len(in.Zone) > zoneBytesMax || !utf8.ValidString(in.Zone):
		return fmt.Errorf("zone %.80q is not a text of at most %d bytes", in.Zone, zoneBytesMax)
	case in.Weight < 1 || in.Weight > weightMax:
		return fmt.Errorf("weight %d is not between 1 and %d", in.Weight, weightMax)
	case in.Status != Up && in.Status != Starting && in.Status != Draining && in.Status != Down:
		return fmt.Errorf("status %.80q is not up, starting, draining or down", in.Status)
	}
	return nil
}

func splitAddress(address string) (host string, port int, err error) {
	host, digits, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("address %.80q is not host:port", address)
	}
	number, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || number == 0 {
		return "", 0, fmt.Errorf("address %.80q has no port between 1 and 65535", address)
	}
	if !isHost(host) {
		return "", 0, fmt.Errorf("address %.80q has no host that clients can reach", address)
	}
	return host, int(number), nil
}

// isHost refuses 0.0.0.0 and ::, which a listener reports, and which lead each client to its own machine.
func isHost(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return !ip.Unmap().IsUnspecified() && ip.Zone() == ""
	}
	return host != "" && len(host) <= hostBytesMax && isAlphanumericOr(host, "-_.")
}

var errName = errors.New(`a name has 1 to 200 letters, digits and "-_.:@", and is not "." or ".."`)

func validateName(name string) error {
	if name == "" || len(name) > nameBytesMax || name == "." || name == ".." || !isAlphanumericOr(name, "-_.:@") {
		return errName
	}
	return nil
}

func isAlphanumericOr(s, others string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune(others, r))
	})
}

func isShortText(s string) bool {
	return len(s) <= nameBytesMax && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}
