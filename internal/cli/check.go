package cli

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
)

// checkFlag is the flag of commands that start a server. With it, they only check whether the server could start.
const checkFlag = "check"

// addCheck adds checkFlag to a command.
func addCheck(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool(checkFlag, false, "Only check whether the server could start: its flags, files, ports, disk, certificates, names and the "+
		"other members. Nothing is started or written.")
}

// check checks whether a server could start with a configuration, and prints the result to out. failed is the error
// with which the configuration was loaded, or nil.
func (p Program) check(cfg config.Config, failed error, out io.Writer) error {
	found, well, err := p.checkLoaded(cfg, failed)
	if err != nil {
		return err
	}
	return tool.PrintCheck(out, found, well)
}

// checkLoaded checks whether a server could start with a configuration that was loaded with this error. Data of another
// program are a problem beside others. After any other error, there is no configuration to check.
func (p Program) checkLoaded(cfg config.Config, failed error) (found []api.Finding, well []string, err error) {
	oldData := (*config.OldDataError)(nil)
	if failed != nil && !errors.As(failed, &oldData) {
		return nil, nil, failed
	}
	if found, well = p.Check(cfg); oldData != nil {
		found = slices.Insert(found, 0, api.Finding{Severity: api.Critical, What: "The server would not start: " + oldData.Reason})
	}
	return found, well, nil
}

// checkLine checks whether the server could start that a command line starts. The line may begin with the name of a
// program.
func (p Program) checkLine(line []string) (found []api.Finding, well []string, err error) {
	if slices.Contains(ownNames, filepath.Base(line[0])) {
		line = Arguments(line)
	}
	if !runsServer(line) {
		return nil, nil, errors.New("behind -- okapi doctor takes the command that is to start a server, such as: okapi doctor -- serve --name n1")
	}
	if line[0] != "container" {
		return p.checkLoaded(configOf(line, os.Environ()))
	}
	cfg, left, err := containerConfig(line[1:], os.Environ())
	if err == nil {
		err = requireImport(cfg, left)
	}
	return p.checkLoaded(cfg, err)
}
