package client

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/okapi-kv/okapi/internal/config"
)

// Contexts are the clusters that the user works with, by name. They are stored in a file of the user.
type Contexts struct {
	// Current is the context that is used if nothing else selects a cluster; empty for none.
	Current  string              `json:"current,omitempty"`
	Contexts map[string]Settings `json:"contexts,omitempty"`
}

// contextVariable is the environment variable that names a context.
const contextVariable = "OKAPI_CONTEXT"

// contextsFile returns the name of the file.
func contextsFile() (string, error) {
	folder, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("contexts need a home directory: %w", err)
	}
	return filepath.Join(folder, "okapi", "contexts.yaml"), nil
}

// LoadContexts reads the file. If it does not exist, there are no contexts.
func LoadContexts() (c Contexts, err error) {
	name, err := contextsFile()
	if err != nil {
		return c, nil // without a home directory there are none
	}
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return c, fmt.Errorf("read contexts: %w", err)
	}
	if err := yaml.UnmarshalStrict(config.QuoteScalars(text, skipVerifySetting), &c); err != nil {
		err = cmp.Or(yaml.UnmarshalStrict(text, new(Contexts)), err) // This one has the line numbers of the file.
		return c, fmt.Errorf("%s cannot be read: correct it, or remove it: %s", name, strings.Join(strings.Fields(err.Error()), " "))
	}
	return c, nil
}

// Save writes the file. Only its owner may read it, because it may have passwords.
func (c Contexts) Save() error {
	name, err := contextsFile()
	if err != nil {
		return err
	}
	text, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	part := name + ".part"
	if err := os.WriteFile(part, text, 0o600); err != nil {
		return err
	}
	return os.Rename(part, name)
}

// Named returns the context with a name.
func (c Contexts) Named(name string) (Settings, error) {
	s, known := c.Contexts[name]
	switch {
	case known:
		return s, nil
	case len(c.Contexts) == 0:
		return s, fmt.Errorf("there is no context %q: make it with okapi context set %[1]s --endpoints URL", name)
	}
	return s, fmt.Errorf("there is no context %q: you have %s", name, strings.Join(slices.Sorted(maps.Keys(c.Contexts)), ", "))
}

// OpenContext makes a client from a context alone, for commands that use several clusters. See Client.AskPassword for
// ask.
func OpenContext(name string, ask func(whose string) (string, error)) (*Client, error) {
	all, err := LoadContexts()
	if err != nil {
		return nil, err
	}
	s, err := all.Named(name)
	if err != nil {
		return nil, err
	}
	c := &Client{contextName: name, AskPassword: ask}
	if err := c.use(s); err != nil {
		return nil, err
	}
	return c, c.askPasswords()
}
