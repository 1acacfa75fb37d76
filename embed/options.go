package embed

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server"
)

// Option changes how a member starts.
type Option func(*options)

type options struct {
	log           *slog.Logger
	flags         map[string]string
	hasRegistries bool
}

// WithLogger sends the member's log to log.
func WithLogger(log *slog.Logger) Option {
	return func(o *options) { o.log = log }
}

// WithFlag sets a flag of "okapi serve", such as WithFlag("quota-backend-bytes", "1MiB"). The start fails for an
// unknown flag. It also fails for flags about the data directory, other servers, the log, and the addresses that the
// member chooses itself.
func WithFlag(name, value string) Option {
	return func(o *options) { o.flags[strings.TrimLeft(name, "-")] = value }
}

// chosenFlags are the flags for addresses that a Member chooses itself.
var chosenFlags = [...]string{"listen-client-urls", "advertise-client-urls", "listen-zookeeper", "listen-peer-urls"}

// config returns the configuration of a member whose clients come through link.
func (o *options) config(link *Link) (config.Config, error) {
	standard := config.Default()
	known := standard.Settings()
	for _, name := range slices.Sorted(maps.Keys(o.flags)) {
		switch {
		case !slices.ContainsFunc(known, func(s config.Setting) bool { return s.Flag == name }):
			return config.Config{}, fmt.Errorf("embed: --%s is not a flag of okapi serve", name)
		case slices.Contains(chosenFlags[:], name), o.hasRegistries && slices.Contains(registryFlags[:], name):
			return config.Config{}, fmt.Errorf("embed: --%s: the member chooses its addresses itself: leave this flag out", name)
		case strings.HasPrefix(name, "log-"):
			return config.Config{}, fmt.Errorf("embed: --%s has no effect: use WithLogger", name)
		}
	}
	o.flags["advertise-client-urls"] = link.URL()
	if o.hasRegistries {
		for _, name := range registryFlags {
			o.flags[name] = freePort
		}
	}
	cfg, err := server.ConfigInMemory(o.flags)
	return cfg, wrap("settings", err)
}
