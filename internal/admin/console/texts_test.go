package console

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// apiWords are the words of the API that only the function word of texts.ts translates. No source has them as strings.
var apiWords = []string{
	"implicit",            // kinds of items
	"learner", "observer", // roles of members
	"election", "leader key", "read-write lock", "semaphore", // kinds of locks
	"down", "draining", "starting", "unreadable", // states of instances
}

func translations(t *testing.T) (chinese map[string]string) {
	t.Helper()
	text, err := os.ReadFile("web/src/texts/zh.json")
	if err == nil {
		err = json.Unmarshal(text, &chinese)
	}
	if err != nil {
		t.Fatal(err)
	}
	return chinese
}

func TestTranslationsHaveTheSamePlaces(t *testing.T) {
	place := regexp.MustCompile(`\{\w+\}`)
	placesOf := func(text string) []string {
		return slices.Compact(slices.Sorted(slices.Values(place.FindAllString(text, -1))))
	}
	for english, chinese := range translations(t) {
		if want, got := placesOf(english), placesOf(chinese); chinese == "" || !slices.Equal(got, want) {
			t.Errorf("%q is translated as %q, with the places %v, want %v", english, chinese, got, want)
		}
	}
}

// TestTranslationsAreUsed finds texts that are left over. The type checker finds those that are missing.
func TestTranslationsAreUsed(t *testing.T) {
	var sources strings.Builder
	folder := os.DirFS("web/src")
	err := fs.WalkDir(folder, ".", func(name string, _ fs.DirEntry, err error) error {
		if kind := path.Ext(name); err != nil || kind != ".ts" && kind != ".tsx" {
			return err
		}
		text, err := fs.ReadFile(folder, name)
		sources.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	chinese := translations(t)
	for english := range chinese {
		isQuotedBy := func(quote string) bool {
			return strings.Contains(sources.String(), quote+strings.ReplaceAll(english, quote, `\`+quote)+quote)
		}
		if !isQuotedBy(`"`) && !isQuotedBy(`'`) && !slices.Contains(apiWords, english) {
			t.Errorf("no source has the text %q: remove it from zh.json, or add it to apiWords", english)
		}
	}
	for _, word := range apiWords {
		if chinese[word] == "" {
			t.Errorf("zh.json lacks the word %q of the API", word)
		}
	}
}
