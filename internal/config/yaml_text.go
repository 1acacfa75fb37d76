package config

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	yamlnode "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// QuoteScalars puts the plain scalars of a YAML file in quotes, so that 007, 1.50 and yes stay text. It leaves null,
// and the values of the keys in except. A malformed file is returned as it is, for the caller's parser to report.
func QuoteScalars(content []byte, except ...string) []byte {
	var quote func(n *yamlnode.Node)
	quote = func(n *yamlnode.Node) {
		if n.Kind == yamlnode.ScalarNode && n.Tag == "!!null" {
			n.Value = "null"
		} else if n.Kind == yamlnode.ScalarNode && n.Style == 0 && n.Tag != "!!merge" {
			n.Tag, n.Style = "!!str", yamlnode.DoubleQuotedStyle
		}
		for i, below := range n.Content {
			if i%2 == 0 || !slices.Contains(except, n.Content[i-1].Value) {
				quote(below)
			}
		}
	}
	var document yamlnode.Node
	if yamlnode.Unmarshal(content, &document) != nil {
		return content
	}
	quote(&document)
	quoted, err := yamlnode.Marshal(&document)
	if err != nil {
		return content
	}
	return quoted
}

// yamlValue is a value of a configuration file in JSON: as YAML resolves it (7), and as it was typed ("007").
type yamlValue struct{ resolved, typed json.RawMessage }

// yamlFields returns the fields of a YAML or JSON object, given in both forms.
func yamlFields(v yamlValue, unmarshal func([]byte, any, ...yaml.JSONOpt) error) (map[string]yamlValue, error) {
	var resolved, typed map[string]json.RawMessage
	if err := unmarshal(v.resolved, &resolved); err != nil {
		return nil, err
	}
	if err := unmarshal(v.typed, &typed); err != nil {
		return nil, err
	}
	fields := map[string]yamlValue{}
	for key, value := range resolved {
		fields[key] = yamlValue{value, typed[key]}
	}
	return fields, nil
}

// isNull reports whether a key has no value. It counts as a missing key.
func (v yamlValue) isNull() bool { return string(v.resolved) == "null" }

// fileTexts reads the values of one configuration file. Earlier releases took text as YAML resolves it, and so does
// etcd. That reading still counts where a member would otherwise miss its data or its place in the cluster.
type fileTexts struct {
	formerName string // the resolved name of the member, if it was typed differently
	notes      []Note
}

var octal = regexp.MustCompile(`^0[0-7]*[1-7][0-7]+$`)

// read returns the text that the flag would have.
func (f *fileTexts) read(flag string, v yamlValue) (string, error) {
	resolved, err := fileValue(v.resolved)
	typed, typedErr := fileValue(v.typed)
	switch {
	case typedErr != nil, typed == resolved:
		return resolved, err
	case !takesText(flag):
		if octal.MatchString(typed) {
			f.warn(flag, "%s is an octal number in YAML, and means %s: remove the leading zeros", typed, resolved)
		}
		return resolved, err
	case isPath(flag) && !isMissing(resolved):
		if err := checkFormerPath(resolved, typed); err != nil && (flag == "data-dir" || flag == "backup-to") {
			return "", err
		}
		f.warn(flag, "%s is read as %s, as in earlier releases, because that path exists: write %[2]q", typed, resolved)
		return resolved, nil
	case flag == "root-password":
		f.warn(flag, "if an earlier release has set this password, it has read it as YAML does (010 as 8, yes as true): "+
			"log in with that, and run okapi user passwd root. Quotes around the value end this warning")
	case flag == "initial-cluster-token":
		f.warn(flag, "write %q if an earlier release or etcd has bootstrapped the cluster, and else %q, with the quotes", resolved, typed)
	case flag == "name":
		f.formerName = resolved
	}
	return typed, nil
}

// name returns the name of the member: the typed one, unless --initial-cluster has only the former one.
func (f *fileTexts) name(typed, initialCluster string) string {
	var all []Member
	_ = members{&all}.parse(bare(initialCluster)) // Load reports the error.
	has := func(name string) bool { return slices.ContainsFunc(all, func(m Member) bool { return m.Name == name }) }
	if f.formerName == "" || has(typed) || !has(f.formerName) {
		return typed
	}
	f.warn("name", "%s is read as %s, as in earlier releases, because the initial cluster has that name: write %[2]q", typed, f.formerName)
	return f.formerName
}

func (f *fileTexts) warn(flag, format string, args ...any) {
	f.notes = append(f.notes, Note{Setting: origin(flag, FromFile), Reason: fmt.Sprintf(format, args...), Warning: true})
}

// takesText reports whether a setting is text, and not a number or a boolean.
func takesText(flag string) bool {
	return slices.ContainsFunc(new(Config).rows(), func(r row) bool {
		switch r.value.(type) {
		case text, secret, list, level:
			return r.flag == flag && flag != "auto-compaction-retention"
		}
		return false
	})
}
