package kubernetes

import (
	"encoding/base64"
	"fmt"
)

// appliedAnnotation has the last manifest that a user has applied, with all its data.
const appliedAnnotation = "kubectl.kubernetes.io/last-applied-configuration"

// IsSecret reports whether the object has data that should not appear on a screen.
func (o *Object) IsSecret() bool { return o.version == "v1" && o.kind == "Secret" }

// Hide replaces the data of secrets by their sizes. how says how the user can see them. was and is are an object at two
// moments, and either may be nil. Where the data differ, the replacements differ too.
func Hide(was, is *Object, how string) {
	before, after := was.secrets(), is.secrets()
	for _, side := range []struct {
		mine, other map[string]secret
		when        string
	}{{before, after, " before"}, {after, before, " after"}} {
		for name, one := range side.mine {
			when := ""
			if other, both := side.other[name]; both && other.text != one.text {
				when = side.when
			}
			one.in[one.key] = fmt.Sprintf("hidden, %d bytes%s (%s)", one.size(), when, how)
		}
	}
}

// secret is a text of an object that is hidden.
type secret struct {
	in   map[string]any // the object or map that has it
	key  string
	text string
}

// size returns the number of bytes that a text in base64 stands for.
func (s *secret) size() int {
	if data, err := base64.StdEncoding.DecodeString(s.text); err == nil {
		return len(data)
	}
	return len(s.text)
}

// secrets returns what is to be hidden, by its place.
func (o *Object) secrets() map[string]secret {
	all := map[string]secret{}
	if o == nil || !o.IsSecret() {
		return all
	}
	add := func(place string, in any, wanted string) {
		texts, _ := in.(map[string]any)
		for key, value := range texts {
			if text, is := value.(string); is && (wanted == "" || wanted == key) {
				all[place+"/"+key] = secret{texts, key, text}
			}
		}
	}
	add("data", o.fields["data"], "")
	add("stringData", o.fields["stringData"], "")
	if meta, is := o.fields["metadata"].(map[string]any); is {
		add("annotations", meta["annotations"], appliedAnnotation)
	}
	return all
}
