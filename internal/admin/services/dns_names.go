package services

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode"
)

// The limits of names in DNS (RFC 1035, 2.3.4), in their written form without the last dot.
const (
	labelBytesMax    = 63
	hostNameBytesMax = 253
)

// DNSLabel returns the label that stands for a service in DNS. Letters become lower case. Each other character except a
// digit becomes a hyphen, and hyphens at both ends are dropped: org.acme.Pay:1.0 is org-acme-pay-1-0.
//
// That would lose too much of a name that is too long or not ASCII. Then the label is cut, and ends with the first 8
// hexadecimal digits of the name's SHA-256.
func DNSLabel(service string) string {
	isASCII := true
	label := strings.Trim(strings.Map(func(r rune) rune {
		if isAlphanumeric(r) {
			return unicode.ToLower(r)
		}
		isASCII = isASCII && r <= unicode.MaxASCII
		return '-'
	}, service), "-")
	if isASCII && label != "" && len(label) <= labelBytesMax {
		return label
	}
	sum := sha256.Sum256([]byte(service))
	suffix := fmt.Sprintf("-%x", sum[:4])
	return strings.TrimPrefix(label[:min(len(label), labelBytesMax-len(suffix))]+suffix, "-")
}

// DNSLabelIn returns the label of a service with a root: kafka in /live is kafka--live. root is as in api.Service.
func DNSLabelIn(service, root string) string {
	if root == "" {
		return DNSLabel(service)
	}
	return DNSLabel(DNSLabel(service) + "--" + DNSLabel(strings.TrimPrefix(root, "key:")))
}

// IsHostName reports whether a text is a host name that DNS can carry. It may have underscores, as names of containers
// do, and a dot at its end. An IP address is no host name.
func IsHostName(text string) bool {
	text = strings.TrimSuffix(text, ".")
	if len(text) > hostNameBytesMax || isDigits(text[strings.LastIndexByte(text, '.')+1:]) {
		return false
	}
	for label := range strings.SplitSeq(text, ".") {
		invalid := strings.ContainsFunc(label, func(r rune) bool { return !isAlphanumeric(r) && r != '-' && r != '_' })
		if invalid || label == "" || len(label) > labelBytesMax {
			return false
		}
	}
	return true
}

// isAlphanumeric reports whether a character is a letter or digit of ASCII.
func isAlphanumeric(r rune) bool {
	return r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r))
}
