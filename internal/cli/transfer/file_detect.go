package transfer

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// isExport reports whether a file begins like an export of okapi, also one with mistakes. It reads only the first item.
func isExport(file io.Reader) bool {
	in := bufio.NewReader(file)
	first, _, err := in.ReadRune()
	for err == nil && strings.ContainsRune("\ufeff \t\r\n[", first) {
		first, _, err = in.ReadRune()
	}
	if err != nil || first != '{' {
		return err != nil || first == ']'
	}
	var fields map[string]json.RawMessage
	if json.NewDecoder(io.MultiReader(strings.NewReader("{"), in)).Decode(&fields) != nil {
		return false
	}
	for key, value := range fields {
		if strings.EqualFold(key, "name") {
			return json.Unmarshal(value, new(api.Name)) == nil || fields["value"] != nil || fields["value_base64"] != nil
		}
	}
	return false
}

func extension(name string) string {
	return filepath.Ext(strings.TrimSuffix(strings.ToLower(name), ".gz"))
}

var (
	contentLine    = regexp.MustCompile(`(?m)^[ \t]*[^#!\s].*`)
	yamlLine       = regexp.MustCompile(`^(---|%YAML|- |[^=]+:(\s|$))`)
	propertiesLine = regexp.MustCompile(`^(\\.|[^\s=,;])+\s*=`)
	zkuiLine       = regexp.MustCompile(`^(/[^=]*)=([^=/]+)=(.*)$`)
	sectionLine    = regexp.MustCompile(`(?m)^\[+[A-Za-z][\w. "-]*\]+\s*$`)
)

// formatOf returns one of Formats, or else describes the text.
func formatOf(name string, text []byte) string {
	first := bytes.TrimSpace(contentLine.Find(text))
	switch ext := extension(name); {
	case isZip(text):
		return nacosFormat
	case isExport(bytes.NewReader(text)):
		return OwnFormat
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("#App Config Dashboard")):
		return "zkui"
	case ext == ".yaml", ext == ".yml":
		return "yaml"
	case bytes.HasPrefix(first, []byte("<")):
		return "XML"
	case ext == ".properties":
		return "properties"
	case bytes.HasPrefix(first, []byte("{")), ext == ".json" && !bytes.HasPrefix(first, []byte("[")):
		return jsonFormatOf(text)
	case ext == ".toml", sectionLine.Match(text):
		return "INI or TOML"
	case ext == ".env", bytes.HasPrefix(first, []byte("export ")):
		return "shell variables"
	case isConsul(text):
		return consulFormat
	case bytes.HasPrefix(first, []byte("[")):
		return "a JSON list of another tool"
	case zkuiLine.Match(first):
		return "either zkui or properties"
	case yamlLine.Match(first):
		return "yaml"
	case propertiesLine.Match(first):
		return "properties"
	case bytes.ContainsAny(first, ",;\t"):
		return "CSV"
	}
	return "plain text, such as that of etcdctl get without -w json"
}

// jsonFormatOf tells the formats apart that are one JSON object.
func jsonFormatOf(text []byte) string {
	var fields map[string]struct {
		Content, Revision, Nodes json.RawMessage
	}
	_ = json.Unmarshal(text, &fields) // Values of other types stay empty. The parser reports malformed JSON.
	for key, field := range fields {
		switch {
		case key == "header" && field.Revision != nil:
			return "etcdctl"
		case key == "node" && field.Nodes != nil:
			return "an answer of etcd's version 2 API"
		case strings.HasPrefix(key, "/") && field.Content != nil:
			return "zk-shell"
		}
	}
	return "json"
}
