package config

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"
)

// Inputs are what Load reads.
type Inputs struct {
	// Flags has the flags that were given, by name without dashes.
	Flags map[string]string
	// Environment has the variables of the environment by name: see Variables.
	Environment map[string]string
	// ReadFile reads the configuration file, as os.ReadFile does.
	ReadFile func(name string) ([]byte, error)
	// Defaults replace those of Default, by flag.
	Defaults map[string]string
	// FlagNames are the operator's names for flags, where these differ: see Config.RenameFlags.
	FlagNames map[string]string
	// IsOffline says that the command opens no port. It then needs no --listen-peer-urls that suits the peer URLs.
	IsOffline bool
	// ByName is Config.ByName.
	ByName bool
	// SASLUsers is Config.saslUsers.
	SASLUsers map[string]string
}

// Problems has everything that is wrong with a configuration, one line each.
type Problems []string

// Error returns the problems, one a line.
func (p Problems) Error() string { return strings.Join(p, "\n") }

// Load reads all settings and checks them. Flags are stronger than the environment, the environment is stronger than
// the file, and the file is stronger than the default. The error is Problems.
func Load(in Inputs) (Config, error) {
	c := Default()
	c.sources, c.flagNames, c.byName, c.saslUsers = map[string]Source{}, in.FlagNames, in.ByName, in.SASLUsers
	c.AdvertiseClientURLs, c.InitialAdvertisePeerURLs, c.InitialCluster = nil, nil, nil

	var texts fileTexts
	file, problems := texts.readFile(in)
	c.notes = texts.notes
	unread := map[string]bool{}
	for _, r := range c.rows() {
		raw, source := lookup(in, file, r.flag)
		standard, replaced := in.Defaults[r.flag]
		if !replaced {
			standard = r.value.String()
		}
		switch {
		case source == FromDefault && !replaced:
			continue
		case source == FromDefault:
			raw = standard
		case source == FromEnv && raw == "" && standard != "":
			c.notes = append(c.notes, Note{
				Setting: envName(r.flag),
				Reason:  "is set to an empty value: unset it to get the default, " + standard,
				Warning: true,
			})
		}
		if _, hidden := r.value.(secret); !hidden && !isPath(r.flag) {
			raw = bare(raw)
		}
		if err := r.value.parse(raw); err != nil {
			problems = append(problems, c.RenameFlags(fmt.Sprintf("%s: %q: %v", origin(r.flag, source), raw, err)))
			unread[r.flag] = true
			continue
		}
		if source != FromDefault {
			c.sources[r.flag] = source
		}
	}
	if set := withValues(in.Environment); len(c.ListenClientURLs)+len(c.ListenZooKeeper)+len(c.ListenSecureZooKeeper) == 0 && len(set) < len(in.Environment) {
		in.Environment = set
		return Load(in) // A member without clients is useless. The empty variables come from a container file.
	}
	problems = append(problems, c.expandHome(in.Environment["HOME"])...)
	c.derive()
	notes, accessProblems := misspeltVariables(in.Environment)
	c.notes, problems = append(c.notes, notes...), append(problems, accessProblems...)
	if problems = append(problems, c.validate(unread, in.IsOffline)...); len(problems) > 0 {
		return Config{}, problems
	}
	return c, nil
}

// emptyAllowed are the settings that an empty variable sets, because an empty value has a meaning that differs from the
// default. For other settings, an empty variable counts as unset. Container files often set variables to the value of
// another one, which may be empty.
var emptyAllowed = []string{"listen-client-urls", "listen-zookeeper", "tree-prefix"}

// bare removes what env files may leave around a value and a shell would remove: blanks, line ends of Windows, and
// quotes.
func bare(raw string) string {
	raw = strings.TrimSpace(raw)
	for _, quote := range []string{`"`, "'"} {
		if strings.Count(raw, quote) == 2 && strings.HasPrefix(raw, quote) && strings.HasSuffix(raw, quote) {
			return raw[1 : len(raw)-1]
		}
	}
	return raw
}

// withValues leaves out the variables that are empty.
func withValues(environment map[string]string) map[string]string {
	out := maps.Clone(environment)
	maps.DeleteFunc(out, func(_, value string) bool { return value == "" })
	return out
}

// lookup returns the value of the strongest source that has the setting.
func lookup(in Inputs, file map[string]string, flag string) (string, Source) {
	if raw, ok := in.Flags[flag]; ok {
		return raw, FromFlag
	}
	if raw, ok := in.Environment[envName(flag)]; ok && (raw != "" || slices.Contains(emptyAllowed, flag)) {
		return raw, FromEnv
	}
	if raw, ok := file[flag]; ok {
		return raw, FromFile
	}
	return "", FromDefault
}

// origin returns the name of a setting as the operator wrote it.
func origin(flag string, source Source) string {
	switch source {
	case FromEnv:
		return envName(flag)
	case FromFile:
		return flag + " in the configuration file"
	default:
		return "--" + flag
	}
}

// serviceVariable matches the variables that Kubernetes adds for a service whose name is or begins with okapi, and
// those that Docker adds for a link.
var serviceVariable = regexp.MustCompile(`_SERVICE_(HOST|PORT)|_PORT(_\d+_.*)?$|_ENV_`)

// toolVariables are for the commands that talk to a running cluster (package client).
var toolVariables = [...]string{
	"OKAPI_ENDPOINTS", "OKAPI_CACERT", "OKAPI_CERT", "OKAPI_KEY", "OKAPI_INSECURE_SKIP_TLS_VERIFY",
	"OKAPI_USER", "OKAPI_PASSWORD", "OKAPI_ZOOKEEPER_USER", "OKAPI_CONTEXT",
}

// misspeltVariables returns notes about variables whose names are similar to settings. Those that would limit access
// are problems.
func misspeltVariables(environment map[string]string) (notes []Note, problems Problems) {
	var c Config
	known := map[string]bool{}
	for _, r := range c.rows() {
		known[r.flag] = true
	}
	for _, name := range slices.Sorted(maps.Keys(environment)) {
		flag, ours := strings.CutPrefix(name, "OKAPI_")
		flag = strings.ToLower(strings.ReplaceAll(flag, "_", "-"))
		if !ours || known[flag] || slices.Contains(toolVariables[:], name) || serviceVariable.MatchString(name) {
			continue
		}
		if strings.HasSuffix(name, "_FILE") && environment[name] == "" { // ContainerVariables has read the file.
			continue
		}
		meant := suggestion(flag, known, envName)
		switch {
		case isAccessSetting(flag, Nearest(flag, slices.Sorted(maps.Keys(known))), environment[name]):
			problems = append(problems, name+": "+unknownAccessSetting(meant))
		case meant != "":
			notes = append(notes, Note{Setting: name, Reason: "is not a setting of okapi" + meant, Warning: true})
		}
	}
	return notes, problems
}

// readFile reads the configuration file, if there is one, and returns the values by flag.
func (f *fileTexts) readFile(in Inputs) (map[string]string, Problems) {
	const flag = "config-file"
	name, source := lookup(in, nil, flag)
	if name == "" {
		return nil, nil
	}
	content, err := in.ReadFile(ExpandHome(name, in.Environment["HOME"]))
	if err != nil {
		return nil, Problems{fmt.Sprintf("%s: %v: name a file that this user can read", origin(flag, source), err)}
	}
	raw, err := yamlFields(yamlValue{content, QuoteScalars(content)}, yaml.UnmarshalStrict)
	if err != nil {
		return nil, Problems{fmt.Sprintf(`%s: %s is not a YAML file of the form "setting: value": %s`, origin(flag, source), name, oneLine(err))}
	}
	var c Config
	known := map[string]bool{}
	for _, r := range c.rows() {
		known[r.flag] = r.flag != flag
	}
	out, problems := map[string]string{}, Problems(nil)
	keys := make([]string, 0, len(raw))
	for key := range raw {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	for _, key := range keys {
		if !known[key] && isEtcdKey(key) {
			return nil, Problems{fmt.Sprintf("%s has %s and so seems to be etcd's: start it with okapi etcd --config-file %s", name, key, name)}
		}
		if !known[key] {
			problems = append(problems, fmt.Sprintf("%s: unknown setting %q: remove it or correct its name%s",
				name, key, suggestion(key, known, func(flag string) string { return flag })))
			continue
		}
		text, err := f.read(key, raw[key])
		if _, source := lookup(in, nil, key); key == "root-password" && text == "" && source == FromDefault {
			f.warn(key, "is empty, and does not turn authentication on: a password needs quotes if it is null or begins with #, ! or &")
		}
		if raw[key].isNull() {
			continue
		}
		if err != nil {
			problems = append(problems, fmt.Sprintf("%s: %s: %v", name, key, err))
			continue
		}
		out[key] = text
	}
	if cluster, _ := lookup(in, out, "initial-cluster"); f.formerName != "" {
		out["name"] = f.name(out["name"], cluster)
	}
	return out, problems
}

// fileValue turns a value of the file into the text that a flag would have. The elements of a list are joined by
// commas.
func fileValue(raw json.RawMessage) (string, error) {
	var text string
	if json.Unmarshal(raw, &text) == nil && string(raw) != "null" {
		return text, nil
	}
	var number json.Number
	if json.Unmarshal(raw, &number) == nil && number != "" {
		return number.String(), nil
	}
	var on *bool
	if json.Unmarshal(raw, &on) == nil && on != nil {
		return strconv.FormatBool(*on), nil
	}
	var elements []string
	if json.Unmarshal(raw, &elements) == nil && elements != nil {
		return strings.Join(elements, ","), nil
	}
	return "", fmt.Errorf("want a string, a number, true, false or a list of strings, not %s", raw)
}

func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }

// suggestion names the setting that the operator most likely meant, in the form in which the operator would write it.
// It is empty if no name is similar.
func suggestion(key string, known map[string]bool, written func(flag string) string) string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(known)), func(name string) bool { return !known[name] })
	nearest := Nearest(strings.ToLower(strings.ReplaceAll(key, "_", "-")), names)
	if nearest == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %s?)", written(nearest))
}

// Nearest returns the known word that is most similar to the one that was typed. It is empty if none is similar.
func Nearest(typed string, known []string) string {
	nearest, least := "", math.MaxInt
	for _, name := range known {
		if d := distance(typed, name); d < least && d <= max(2, max(len(typed), len(name))/3) && d < min(len(typed), len(name)) {
			nearest, least = name, d
		}
	}
	return nearest
}

// distance returns how many letters must be inserted, deleted or replaced to turn a into b.
func distance(a, b string) int {
	previous := make([]int, len(b)+1)
	for j := range previous {
		previous[j] = j
	}
	for i := range len(a) {
		current := make([]int, len(b)+1)
		current[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			current[j+1] = min(previous[j]+cost, previous[j+1]+1, current[j]+1)
		}
		previous = current
	}
	return previous[len(b)]
}

// Variables converts the result of os.Environ to a map.
func Variables(environment []string) map[string]string {
	out := map[string]string{}
	for _, entry := range environment {
		name, value, _ := strings.Cut(entry, "=")
		out[name] = value
	}
	return out
}
