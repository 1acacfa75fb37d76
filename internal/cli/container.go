package cli

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const containerLong = `container is the entrypoint of the image. Without a command, it runs a server with the settings in the environment: the variables of ZooKeeper's
images (ZOO_MY_ID, ZOO_SERVERS), those of etcd's images (ETCD_NAME), or okapi's own. Without any, it serves both kinds of clients.

These commands run a server too: "etcd" with its flags, the flags alone, and "zkServer.sh start-foreground". Any other command runs as a program of the image,
or else as a command of okapi.

With --import alone, it copies the data of the ZooKeeper whose volume the container has, and exits. --import=BACKUP restores a backup.`

// containerCommand parses no flags, because they belong to the command that it runs.
func containerCommand(p Program, root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:                "container [command]",
		Short:              "Run a server in a container, with the settings in its environment",
		Long:               containerLong,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && (args[0] == "--help" || args[0] == "-h") {
				return cmd.Help()
			}
			backup, imports, err := parseImport(args)
			if err != nil {
				return err
			}
			if imports {
				args = nil
			}
			cfg, left, err := containerConfig(args, os.Environ())
			switch {
			case errors.Is(err, errNoServer):
				return runCommand(root, args)
			case errors.Is(err, config.ErrVersion), errors.Is(err, flag.ErrHelp):
				if strings.HasPrefix(args[0], "-") {
					args = append([]string{"etcd"}, args...)
				}
				root.SetArgs(append([]string{"etcd"}, args[1:]...))
				return root.Execute()
			case err != nil:
				return err
			}
			if err := config.CheckVolumes(cfg); err != nil {
				return err
			}
			if err := prepareDataDir(cfg); err != nil {
				return err
			}
			if imports {
				left, err = config.ChooseImport(cfg, left, backup)
			} else {
				err = requireImport(cfg, left)
			}
			if err == nil && left.Path != "" {
				err = p.Restore(cfg, left, cmd.OutOrStdout())
			}
			if err != nil || imports {
				return err
			}
			return run(p.Serve, cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
}

// parseImport reports whether the command of a container is --import, and returns the backup that it names, if any.
func parseImport(args []string) (backup string, imports bool, err error) {
	if len(args) == 0 {
		return "", false, nil
	}
	name, backup, hasValue := strings.Cut(args[0], "=")
	switch {
	case name != "--import":
		return "", false, nil
	case len(args) == 2 && !hasValue && !strings.HasPrefix(args[1], "-"):
		return "", false, fmt.Errorf("to import a backup, write --import=%s", args[1])
	case len(args) > 1 || hasValue && backup == "":
		return "", false, errors.New("write --import or --import=BACKUP as the only argument, and give the settings as variables")
	}
	return backup, true, nil
}

// requireImport returns an error if the user must run the import of these data before the server can start.
//
// A server that is alone imports automatically, once. In an ensemble, all servers must have stopped before the first
// one imports its data. Otherwise they would start with different data.
func requireImport(cfg config.Config, left config.Backup) error {
	if err := config.RefuseOutdated(left, "the container once with the argument --import=BACKUP"); err != nil {
		return err
	}
	if left.Path == "" || len(cfg.InitialCluster) < 2 {
		return nil
	}
	return &config.OldDataError{
		Reason: left.Path + " has data of ZooKeeper (version-2): to import it, stop all servers, run each container once with the argument --import " +
			"(docker compose run --rm SERVICE --import), then start them; to start empty, use another volume",
	}
}

// errNoServer is the error for a command that does not run a server with the variables of the container.
var errNoServer = errors.New("the command runs no server")

// containerConfig loads the configuration of the server that a container runs. args are the command of the container.
func containerConfig(args, environ []string) (cfg config.Config, left config.Backup, err error) {
	if !startsServer(args) {
		return cfg, left, errNoServer
	}
	if environ, err = config.ContainerVariables(environ, os.ReadFile); err != nil {
		return cfg, left, err
	}
	variables := config.Variables(environ)
	folder := dataFolder(mounts(), inUse)
	if own := variables["OKAPI_DATA_DIR"]; own == "" || own == filepath.Join(imageDataFolder, "okapi") {
		environ = append(slices.Clone(environ), "OKAPI_DATA_DIR="+filepath.Join(folder, "okapi"))
	}
	name := ""
	if len(args) > 0 {
		name = filepath.Base(args[0])
	}
	switch {
	case len(args) > 0 && strings.HasPrefix(args[0], "-"):
		return etcdConfig(folder, args, environ)
	case name == "etcd":
		return etcdConfig(folder, args[1:], environ)
	case name == "zkServer.sh":
		if last := args[len(args)-1]; filepath.Ext(last) == ".cfg" {
			cfg, err = config.Container{Environment: environ, Folder: folder, ReadFile: os.ReadFile}.LoadZooFile(last)
			return cfg, left, err
		}
		if i := slices.Index(args, "--config"); i >= 0 && i+1 < len(args) {
			environ = append(environ, "ZOO_CONF_DIR="+args[i+1])
		}
	}
	host, err := os.Hostname()
	if err != nil {
		return cfg, left, err
	}
	return config.LoadContainer(config.Container{Environment: environ, Host: host, Folder: folder, ReadFile: os.ReadFile})
}

// startsServer reports whether the command of a container starts a server.
func startsServer(args []string) bool {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return true
	}
	name := filepath.Base(args[0])
	return name == "etcd" || name == "zkServer.sh" && slices.Contains(args, "start-foreground")
}

// etcdConfig loads the configuration of a server that is started with etcd's flags, and finds data that a ZooKeeper has
// left in the volume.
func etcdConfig(folder string, args, environ []string) (cfg config.Config, left config.Backup, err error) {
	return config.Container{Environment: environ, Folder: folder, ReadFile: os.ReadFile}.LoadEtcd(args)
}

// runCommand replaces this process by another program. If there is no such program, it runs okapi's command with that
// name.
func runCommand(root *cobra.Command, args []string) error {
	program, err := exec.LookPath(args[0])
	if err == nil {
		runtime.LockOSThread()
		vfs.PassFileAccess()
		return fmt.Errorf("%s: %w", program, syscall.Exec(program, args, os.Environ()))
	}
	if found, _, err := root.Find(args); err == nil && found != root {
		root.SetArgs(args)
		return root.Execute()
	}
	return fmt.Errorf("%w: the image has no such program, and okapi no such command", err)
}

// imageDataFolder is the folder for data in the image.
const imageDataFolder = "/data"

// dataFolders are the folders for data in images of ZooKeeper and etcd. The last one is always a volume.
var dataFolders = []string{
	"/bitnami/zookeeper/data", "/bitnami/etcd/data", "/var/lib/zookeeper/data", "/var/lib/etcd", "/etcd-data", "/etcd", "/default.etcd", imageDataFolder,
}

// dataFolder returns the folder for data that is on a volume. A user who replaces another image by okapi's keeps the
// volume where it was. If there are several, it prefers the one with okapi's data, and then one that is not empty.
func dataFolder(mounts []string, inUse func(folder string) bool) string {
	mounted := slices.DeleteFunc(slices.Clone(dataFolders), func(folder string) bool {
		return !slices.ContainsFunc(mounts, func(mount string) bool { return strings.HasPrefix(folder+"/", mount+"/") })
	})
	for _, inside := range []string{"okapi", ""} {
		if i := slices.IndexFunc(mounted, func(folder string) bool { return inUse(filepath.Join(folder, inside)) }); i >= 0 {
			return mounted[i]
		}
	}
	return append(mounted, imageDataFolder)[0]
}

func inUse(folder string) bool {
	inside, err := os.ReadDir(folder)
	return err == nil && len(inside) > 0
}

// mounts returns the mount points except the root. A system without this file has no containers.
func mounts() (all []string) {
	content, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil
	}
	for line := range bytes.Lines(content) {
		if fields := strings.Fields(string(line)); len(fields) > 4 && fields[4] != "/" {
			all = append(all, fields[4])
		}
	}
	return all
}

// containerUser is the id of the user and group of the image. It is the same as in ZooKeeper's image.
const containerUser = 1000

// prepareDataDir makes sure that the server can write its data. If it runs as root, it gives the data to the user of
// the image and continues as this user, as ZooKeeper's image does.
func prepareDataDir(cfg config.Config) error {
	if err := refuseForeignData(cfg.DataDir, os.Getuid()); err != nil {
		return errors.New(cfg.RenameFlags(err.Error()))
	}
	if os.Getuid() == 0 {
		for _, folder := range []string{cfg.DataDir, cfg.WALDir} {
			if folder == "" {
				continue
			}
			if err := chownToImageUser(folder); err != nil {
				return err
			}
		}
		chownNoteDir(cfg.NoteDir())
		// The container may have taken the right to change the user from root. Then the server continues as root.
		if err := errors.Join(syscall.Setgroups([]int{containerUser}), syscall.Setgid(containerUser), syscall.Setuid(containerUser)); err != nil &&
			!errors.Is(err, syscall.EPERM) {
			return fmt.Errorf("change to user %d: %w", containerUser, err)
		}
	}
	return writable(cfg.DataDir)
}

// refuseForeignData refuses a folder with data of another program, such as an etcd that runs as another user. That
// program must still be able to read them. Only root would change their owner, so another user may take over an etcd.
func refuseForeignData(folder string, uid int) error {
	if _, err := (cluster.Directory{FS: vfs.OS(), Path: config.FindDataFolder(folder)}).Load(); err == nil {
		return nil // A member has taken over the data of the etcd.
	}
	_, err := cluster.Directory{FS: vfs.OS(), Path: folder}.Load()
	found, is := errors.AsType[*cluster.OccupiedError](err)
	if !is || found.Unfinished || found.Found == "snap" || found.Found == "wal" || found.Found == "member" && uid != 0 {
		return nil
	}
	return err
}

// chownToImageUser gives a folder and everything in it to the user of the image. The folder above it may be new too,
// and that user must be able to enter it.
func chownToImageUser(folder string) error {
	if err := errors.Join(os.MkdirAll(filepath.Dir(folder), 0o755), os.MkdirAll(folder, 0o700)); err != nil {
		return err
	}
	return filepath.WalkDir(folder, func(name string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = os.Lchown(name, containerUser, containerUser)
		}
		if errors.Is(err, syscall.EPERM) {
			return nil
		}
		return err
	})
}

// chownNoteDir lets the user of the image create files in a dataDir that is missing or belongs to root. ZooKeeper's
// files keep their owner.
func chownNoteDir(dir string) {
	_ = os.MkdirAll(dir, 0o755) // After an error, the start warns.
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&0o002 != 0 {
		return
	}
	if owner, _ := vfs.Owner(info); owner == 0 {
		_ = os.Chown(dir, containerUser, -1) // It may be read-only. Then the start warns.
	}
}

// writable returns an error if this user cannot write to a folder, or create it. The error says what to do.
func writable(folder string) error {
	there := folder
	for _, err := os.Stat(there); errors.Is(err, fs.ErrNotExist) && there != filepath.Dir(there); _, err = os.Stat(there) {
		there = filepath.Dir(there)
	}
	if !vfs.CanWrite(there) {
		return fmt.Errorf(`%s: user %d cannot write there: run "chown -R %d:%d" on the directory of the host that is mounted, or start the container as root (user: `+
			"root), which does that itself and then changes to user %d",
			there, os.Getuid(), os.Getuid(), os.Getgid(), containerUser)
	}
	return nil
}
