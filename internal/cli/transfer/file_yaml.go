package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

var yamlLineBreak = regexp.MustCompile("\r\n|[\r\n\u0085\u2028\u2029]")

// parseYAML reads maps of names and values. Values stay as they are typed.
func parseYAML(text []byte) (all []record, err error) {
	var lines [][]rune
	for _, line := range yamlLineBreak.Split(string(text), -1) {
		lines = append(lines, []rune(line))
	}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node // Decoding into a map takes quadratic time.
		if err := documents.Decode(&document); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf(`want lines of the form "name: value": %s`, strings.Join(strings.Fields(err.Error()), " "))
		}
		top := document.Content[0]
		if top.Kind != yaml.MappingNode && top.ShortTag() != "!!null" {
			return nil, fmt.Errorf(`line %d has a list or a single value: want lines of the form "name: value"`, top.Line)
		}
		if err := checkYAMLPrefixes(top.Content, lines); err != nil {
			return nil, err
		}
		for pair := range slices.Chunk(top.Content, 2) {
			e, err := yamlRecord(pair[0], pair[1])
			if err != nil {
				return nil, err
			}
			all = append(all, e)
		}
	}
}

func yamlRecord(key, node *yaml.Node) (record, error) {
	e := record{name: key.Value}
	var value *string
	switch {
	case key.Kind != yaml.ScalarNode, node.Decode(&value) != nil:
		return e, nestedError(node.Line, e.name)
	case node.Style&yaml.TaggedStyle != 0 && node.ShortTag() != "!!str" && node.ShortTag() != "!!binary":
		return e, fmt.Errorf("line %d: the value of %q begins with a YAML tag: put it in quotes", node.Line, e.name)
	case value != nil:
		e.Value = api.ValueOf([]byte(*value))
	case node.Value == "" && node.Anchor+key.LineComment+node.LineComment != "":
		return e, fmt.Errorf("line %d: the value of %q begins with & or #: put it in quotes, or write null", key.Line, e.name)
	}
	return e, nil
}

// checkYAMLPrefixes refuses plain text that would lose its first word. YAML reads "&copy 2026" as 2026 with an anchor,
// and "! x" as x with a tag. Only the source shows that tag.
func checkYAMLPrefixes(nodes []*yaml.Node, lines [][]rune) error {
	hasAlias := map[*yaml.Node]bool{}
	for _, n := range nodes {
		hasAlias[n.Alias] = true
	}
	for _, n := range nodes {
		if n.Kind != yaml.ScalarNode || n.Style != 0 || n.Line > len(lines) || n.Column > len(lines[n.Line-1]) {
			continue
		}
		if first := lines[n.Line-1][n.Column-1]; first == '!' || first == '&' && !hasAlias[n] {
			return fmt.Errorf("line %d: YAML drops the first word of a text that begins with %c: put it in quotes", n.Line, first)
		}
	}
	return nil
}
