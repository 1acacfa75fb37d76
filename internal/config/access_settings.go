package config

import (
	"regexp"
	"strings"
)

// A setting that okapi does not know is usually ignored with a warning. But if it would limit access, more clients
// would get access than the operator wants. So the server does not start.

// accessSettingName matches the names of settings that limit access.
var accessSettingName = regexp.MustCompile(`(?i:auth|^acl|[^r]acl|ssl|tls|sasl|passw|secur|whitelist|allowed|trusted|crl)|Address`)

// insecureName matches the names of settings that allow more access, such as insecure-skip-tls-verify. To
// ignore them does no harm.
var insecureName = regexp.MustCompile(`(?i)insecure|skip`)

// switchValues has the values that turn a setting on or off.
var switchValues = map[string]bool{
	"true":  true,
	"yes":   true,
	"on":    true,
	"1":     true,
	"false": false,
	"no":    false,
	"off":   false,
	"0":     false,
	"none":  false,
	"":      false,
}

// isOff reports whether a value turns a setting off.
func isOff(value string) bool {
	on, known := switchValues[strings.ToLower(value)]
	return known && !on
}

// misspeltMax is the number of letters by which a misspelt name may differ from the one that was meant.
const misspeltMax = 2

// unknownAccessSetting returns the error for an unknown setting that would limit access. meant is the suggestion for
// its name, or "".
func unknownAccessSetting(meant string) string {
	return "is no known setting" + meant + ", but seems to limit access, so this server does not start: " +
		"correct its name, or remove it; if it is for another program, give it an empty value"
}

// isAccessSetting reports whether an unknown setting would limit access, judged by its name, or by the known name that
// it misspells. meant is the most similar known name, or "".
func isAccessSetting(name, meant, value string) bool {
	misspelt := meant != "" && distance(strings.ToLower(name), strings.ToLower(meant)) <= misspeltMax
	return !isOff(value) && !insecureName.MatchString(name) && (accessSettingName.MatchString(name) || misspelt && accessSettingName.MatchString(meant))
}
