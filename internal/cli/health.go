package cli

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
)

// healthTimeout is how long a server may take to answer. Health checks of containers usually have a longer timeout.
const healthTimeout = 3 * time.Second

func healthCommand() *cobra.Command {
	var url string
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether the server on this machine serves clients",
		Long: "health asks the server that runs on this machine, or in this container, at its own ports. It fails if the server does not serve clients.\n\n" +
			"If several servers run on the machine, name one with --endpoints. With this flag, the command also fails if only other servers run.",
		Args: tool.NoArguments,
	}
	cmd.Flags().StringVar(&url, "endpoints", "", "URL of the server, as its clients on this machine use it.")
	return tool.WithResult(cmd, func() (any, string, error) {
		cfg, err := runningConfig(url)
		if err != nil {
			return nil, "", err
		}
		mode, err := health(cfg)
		return map[string]string{"state": mode}, mode + "\n", err
	})
}

// zkServerCommand answers like zkServer.sh, because the program also has this name. Health checks use its command
// "status".
func zkServerCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "zkServer.sh [status]",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(args, "status") {
				return errors.New("zkServer.sh has only status and start-foreground here: to stop the server, stop its container")
			}
			cfg, err := runningConfig("")
			if err != nil {
				return fmt.Errorf("%w: zkServer.sh has no such flag, but okapi health has", err)
			}
			return zkServerStatus(cfg, cmd.OutOrStdout())
		},
	}
}

// zkServerStatus prints the port and the mode of a server on this machine, like zkServer.sh status.
func zkServerStatus(cfg config.Config, out io.Writer) error {
	addresses, secure := cfg.ListenZooKeeper, false
	if len(addresses) == 0 {
		addresses, secure = cfg.ListenSecureZooKeeper, true
	}
	if len(addresses) == 0 {
		return errors.New("this server does not serve ZooKeeper clients: use okapi health")
	}
	mode, err := zooKeeperHealth(cfg)
	if err != nil {
		return fmt.Errorf("the server does not serve clients: %w", err)
	}
	_, port, _ := net.SplitHostPort(addresses[0])
	_, err = fmt.Fprintf(out, "Client port found: %s. Client address: localhost. Client SSL: %t.\nMode: %s\n", port, secure, mode)
	return err
}

// runningConfig returns the configuration of the server with this URL, or of the only one on this machine. If none
// runs, it returns the configuration that a server in this container would have.
func runningConfig(url string) (config.Config, error) {
	running := serverProcesses()
	server, err := selectServer(running, url)
	switch {
	case err != nil:
		return config.Config{}, err
	case len(running) == 0:
		return configOf(nil, os.Environ())
	case server == nil:
		server = &running[0] // Its configuration is wrong, and the error says why.
	}
	_ = os.Chdir(server.folder) // The caller uses relative paths in the configuration.
	return server.cfg, server.err
}

// configOf returns the configuration of the server that a command line starts in an environment. Without arguments,
// it is the server of this container.
func configOf(args, environ []string) (config.Config, error) {
	switch {
	case len(args) == 0, args[0] == "container":
		cfg, _, err := containerConfig(args[min(1, len(args)):], environ)
		return cfg, err
	case args[0] == "etcd":
		return config.LoadEtcd(args[1:], environ, os.ReadFile)
	case args[0] == "zookeeper":
		return config.LoadZooKeeper(args[len(args)-1], environ, os.ReadFile)
	}
	source := ""
	if args[0] == "follow" {
		source, args = args[1], args[1:]
	}
	serve := serveCommand(Program{}, io.Discard)
	if err := serve.ParseFlags(args[1:]); err != nil {
		return config.Config{}, err
	}
	flags := given(serve.Flags())
	if flags[testFlag] == "true" { // Commands that look for the server of this machine must not find this one.
		return config.Config{}, errors.New("a member with --test uses free ports and no disk, so there is nothing to check")
	}
	if source != "" {
		flags["follow-"+source] = strings.Join(serve.Flags().Args(), ",")
	}
	return config.Load(config.Inputs{Flags: flags, Environment: config.Variables(environ), ReadFile: os.ReadFile})
}

// health asks a server on this machine for its mode. A server for ZooKeeper clients returns leader, follower, observer
// or standalone. Others return ready.
func health(cfg config.Config) (mode string, err error) {
	urls := slices.Concat(cfg.ListenMetricsURLs, cfg.ListenClientURLs)
	if len(cfg.ListenZooKeeper) > 0 || len(urls) == 0 {
		return zooKeeperHealth(cfg)
	}
	err = askReady(cfg, urls[0])
	if config.IsSecure(urls[0]) && isCertificateRefused(err) {
		// The port needs a client certificate, and the server does not accept its own.
		if status, socketErr := socketStatus(&cfg); socketErr == nil {
			err = checkReady(&status)
		}
	}
	if err != nil {
		return "", err
	}
	return "ready", nil
}

// isCertificateRefused reports whether an error may say that a server has refused the client's certificate. With TLS
// 1.3 the refusal comes after the handshake, so the request may meet the closed connection before it reads the reason.
func isCertificateRefused(err error) bool {
	failed, is := errors.AsType[*net.OpError](err)
	return is && failed.Op == "remote error" ||
		errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// askReady asks a server at one of its URLs whether it is ready.
func askReady(cfg config.Config, url string) error {
	scheme, address, _ := strings.Cut(url, "://")
	client := localClient("")
	if socket, is := config.SocketPath(url); is {
		scheme, address, client = strings.Replace(scheme, "unix", "http", 1), "localhost", localClient(socket)
	}
	if own, err := tls.LoadX509KeyPair(cfg.CertFile, cfg.KeyFile); err == nil {
		client.Transport.(*http.Transport).TLSClientConfig.Certificates = []tls.Certificate{own}
	}
	response, err := client.Get(scheme + "://" + localAddress(address) + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
		return fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(body)))
	}
	return nil
}

// localClient returns a client for a server on this machine. If socket is not empty, it connects to this unix socket,
// whatever the URL says.
func localClient(socket string) *http.Client {
	// This connects to the same container, whose certificate may be for any name.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	if socket != "" {
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}
	}
	return &http.Client{Timeout: healthTimeout, Transport: transport}
}

// zooKeeperHealth asks a server on this machine for its mode, as ZooKeeper names it. Ports with TLS may need a client
// certificate, and the server may not accept its own. So a server that has only such ports is asked at its admin
// socket.
func zooKeeperHealth(cfg config.Config) (mode string, err error) {
	if len(cfg.ListenZooKeeper) > 0 {
		return zooKeeperMode(localAddress(cfg.ListenZooKeeper[0]))
	}
	if cfg.ListenZooKeeperAdmin != "" && cfg.AdminServer.TLS != config.AdminTLS {
		if mode, err = adminMode(localAddress(cfg.ListenZooKeeperAdmin) + cfg.AdminServer.Path); err == nil {
			return mode, nil
		}
	}
	// A server also runs without its AdminServer, whose port another program may have.
	status, socketErr := socketStatus(&cfg)
	switch {
	case socketErr == nil && status.Cluster.Leader == 0 && cfg.ZooKeeperReadOnlyMode:
		return "read-only", nil
	case socketErr == nil:
		return modeOf(&status)
	case err != nil:
		return "", err
	}
	return "", fmt.Errorf("the server has no port for health checks, and does not answer at its socket: "+
		"set OKAPI_LISTEN_METRICS_URLS, or run this command as the user of the server: %w", socketErr)
}

// adminMode asks for the mode with a command of ZooKeeper's AdminServer.
func adminMode(commands string) (string, error) {
	response, err := (&http.Client{Timeout: healthTimeout}).Get("http://" + commands + "/srvr")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var answer struct {
		Error *string `json:"error"`
		Stats struct {
			State string `json:"server_state"`
		} `json:"server_stats"`
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return "", fmt.Errorf("%s: %w", response.Status, err)
	}
	if answer.Error != nil {
		return "", errors.New(*answer.Error)
	}
	return answer.Stats.State, nil
}

// zooKeeperMode asks for the mode with the four-letter word srvr, which every server answers.
func zooKeeperMode(address string) (string, error) {
	answer, err := zkclient.AskWord(address, "srvr", time.Now().Add(healthTimeout))
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(answer) {
		if mode, is := strings.CutPrefix(line, "Mode: "); is {
			return strings.TrimSpace(mode), nil
		}
	}
	return "", errors.New(strings.TrimSpace(answer))
}

// localAddress returns an address at which this machine can reach a listener.
func localAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		return net.JoinHostPort("localhost", port)
	}
	return address
}
