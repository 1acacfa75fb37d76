package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
)

// socketStatus asks a server on this machine for its status, at its admin socket.
func socketStatus(cfg *config.Config) (s api.Status, err error) {
	response, err := localClient(config.Socket(cfg)).Get("http://localhost/okapi/v1/status")
	if err != nil {
		return s, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return s, errors.New(response.Status)
	}
	if err := json.NewDecoder(response.Body).Decode(&s); err != nil {
		return s, fmt.Errorf("read status: %w", err)
	}
	return s, nil
}

// modeOf returns the mode of the member with this status, as the four-letter word srvr does. The error says why the
// member does not serve clients.
func modeOf(s *api.Status) (string, error) {
	switch {
	case s.Member.WaitsFor != "":
		return "", errors.New(s.Member.WaitsFor)
	case s.Cluster.Leader == 0:
		return "", errors.New(tool.NoLeader)
	case len(s.Cluster.Members) == 1:
		return "standalone", nil
	case s.Cluster.Leader == s.Member.ID:
		return "leader", nil
	case roleOf(s) != "voter":
		return "observer", nil
	}
	return "follower", nil
}

// checkReady returns an error if the member with this status is not ready. It checks what /readyz does.
func checkReady(s *api.Status) error {
	if _, err := modeOf(s); err != nil {
		return err
	}
	if slices.ContainsFunc(s.Cluster.Alarms, func(a api.Alarm) bool { return a.Type == "CORRUPT" }) {
		return errors.New("the alarm CORRUPT is active")
	}
	if roleOf(s) == "learner" {
		return errors.New("this member is a learner")
	}
	return nil
}

// roleOf returns the role of the member with this status.
func roleOf(s *api.Status) string {
	for _, m := range s.Cluster.Members {
		if m.ID == s.Member.ID {
			return m.Role
		}
	}
	return ""
}
