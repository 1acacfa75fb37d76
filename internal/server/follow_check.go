package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/follow/zkfollow"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// checkZooKeeper prints whether okapi can follow a ZooKeeper, and with which flags. It connects to each server once,
// and changes nothing there. The error says why okapi cannot follow.
func checkZooKeeper(ctx context.Context, cfg *config.Config, out io.Writer) error {
	o := connectionsTo(cfg, zooKeeperTimeout, slog.New(slog.DiscardHandler))
	if zkfollow.ReadsFiles(o.Servers) {
		found := zkfollow.CheckServers(ctx, &o)
		rehearseZooFile(&found.Rehearsal, cfg)
		return printZooKeeperCheck(out, o.Servers, found)
	}
	first, cancel := context.WithTimeout(ctx, zooKeeperTimeout)
	defer cancel()
	found := zkfollow.CheckServers(first, &o)
	for _, server := range o.Servers {
		failed := (*net.OpError)(nil)
		if server == found.Leader || errors.As(found.Problems[server], &failed) && failed.Op == "dial" {
			continue
		}
		if err := checkPort(ctx, server); err != nil {
			return err
		}
	}
	if found.Leader == "" && first.Err() != nil { // A leader may need more time. Other programs are silent for ever.
		found = zkfollow.CheckServers(ctx, &o)
	}
	rehearseZooFile(&found.Rehearsal, cfg)
	return printZooKeeperCheck(out, o.Servers, found)
}

// checkPort returns an error if what listens at an address cannot be the port for the other servers of a ZooKeeper: it
// is the port for clients, or an etcd. A follower listens at no port for other servers.
func checkPort(ctx context.Context, address string) error {
	if url := etcdURL(ctx, address); url != "" {
		return fmt.Errorf("%s is an etcd, and no ZooKeeper: name it as %s", address, url)
	}
	answer, _ := zkclient.AskWord(address, "srvr", time.Now().Add(zooKeeperTimeout)) // The caller has found the error.
	switch {
	case strings.Contains(answer, "Mode: standalone"):
		return fmt.Errorf("%s is the port for clients of a ZooKeeper of one server, which okapi follows by its files: "+
			"name its dataDir, such as /var/lib/zookeeper", address)
	case strings.HasPrefix(answer, "Zookeeper version: "), strings.HasPrefix(answer, "srvr is not executed"):
		return fmt.Errorf("%s is the port for clients: name all servers with the first port of their server lines, such as zk1:2888", address)
	}
	return nil
}

// etcdURL returns the client URL of an etcd that listens at an address; empty if none does. An etcd with TLS is known
// by the protocol that it chooses, which needs no certificate.
func etcdURL(ctx context.Context, address string) string {
	if hasEtcdVersion(ctx, address) {
		return "http://" + address
	}
	ctx, cancel := context.WithTimeout(ctx, zooKeeperTimeout)
	defer cancel()
	conn, err := dialWithin(zooKeeperTimeout)(ctx, address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	host, _, _ := net.SplitHostPort(address) // The configuration was checked.
	secure := tls.Client(conn, &tls.Config{ServerName: host, NextProtos: []string{"h2"}})
	_ = secure.HandshakeContext(ctx) // It may fail after the choice.
	if secure.ConnectionState().NegotiatedProtocol == "h2" {
		return "https://" + address
	}
	return ""
}

// zooKeeperTimeout is how long checkZooKeeper waits for a connection, and for an answer to a four-letter word.
const zooKeeperTimeout = 3 * time.Second

// printZooKeeperCheck prints what okapi has found at a ZooKeeper. The error says why okapi cannot follow it.
func printZooKeeperCheck(out io.Writer, servers []string, found *zkfollow.Check) error {
	var text strings.Builder
	if found.Folder != "" {
		return printFolderCheck(out, found)
	}
	for _, server := range servers {
		switch err := found.Problems[server]; {
		case server == found.Leader:
			fmt.Fprintf(&text, "%s leads, and lets okapi follow\n", server)
		case err != nil:
			fmt.Fprintf(&text, "%s cannot be reached: %s\n", server, telemetry.Line(err.Error()))
		default:
			fmt.Fprintf(&text, "%s does not listen, so it is a follower or has stopped\n", server)
		}
	}
	for _, number := range found.TakenNumbers {
		fmt.Fprintf(&text, "server.%d has a number that okapi needs: give it one below 66 first\n", number)
	}
	if found.WantsLogin {
		text.WriteString("The servers log in to each other by SASL: give okapi their JAAS file with --follow-zookeeper-jaas-file\n")
	}
	if found.WantsTLS {
		text.WriteString("The servers use TLS among themselves: " +
			"give okapi a certificate with --follow-zookeeper-ssl-keystore-location, and their CA with --follow-zookeeper-ssl-truststore-location\n")
	}
	var unfit error
	if found.Leader != "" {
		unfit = checkEnsemble(describeZooKeeper(&text, found.ClientAddresses, found.Conf))
		text.WriteString(rehearsalText(&found.Rehearsal))
	}
	if _, err := io.WriteString(out, text.String()); err != nil {
		return err
	}
	switch {
	case found.WantsTLS || found.WantsLogin:
		return errors.New("okapi cannot follow yet: give it these files first")
	case found.Leader == "" && len(found.Problems) > 0:
		return errors.New("okapi finds no leader that it can reach: fix the errors above")
	case found.Leader == "":
		return errors.New("okapi finds no leader there: name all servers with the first port of their server lines, such as zk1:2888. " +
			"A ZooKeeper of one server has no such port: name its dataDir instead, such as /var/lib/zookeeper")
	case unfit != nil:
		return fmt.Errorf("okapi cannot follow this ZooKeeper yet: %w", unfit)
	case len(found.TakenNumbers) > 0:
		return errors.New("okapi cannot follow this ZooKeeper yet: change these numbers first")
	case len(found.Problems) > 0:
		return errors.New("okapi gets no changes while a server leads that it cannot reach: open that port")
	}
	_, err := io.WriteString(out, "okapi can follow this ZooKeeper\n")
	return err
}

// tickLimitMS is the tickTime from which a healthy leader counts as lost. It pings twice in each tick.
const tickLimitMS = 20_000

// checkEnsemble returns an error if the release of an ensemble, or its answer to conf, keeps okapi from following it.
func checkEnsemble(release, conf string) error {
	var minor, patch, tickMS int
	if n, _ := fmt.Sscanf(release, "3.%d.%d", &minor, &patch); n == 2 && (minor < 4 || minor == 4 && patch <= 12 || minor == 5 && patch <= 3) {
		return fmt.Errorf("%s counts okapi as a voter while it elects a leader, so upgrade it first", release)
	}
	_, tick, _ := strings.Cut(conf, "tickTime=")
	if _, err := fmt.Sscan(tick, &tickMS); err == nil && tickMS >= tickLimitMS {
		return fmt.Errorf("its leader pings too rarely, so set tickTime below %d first", tickLimitMS)
	}
	return nil
}

// printFolderCheck prints what okapi has found in the files of a ZooKeeper of one server.
func printFolderCheck(out io.Writer, found *zkfollow.Check) error {
	if err := found.Problems[found.Folder]; err != nil {
		return fmt.Errorf("okapi cannot read ZooKeeper's files: %w", err)
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s has the files of a ZooKeeper, up to zxid %#x\n", found.Folder, found.Zxid)
	text.WriteString("Clients can only read at okapi until it takes over\n")
	describeZooKeeper(&text, found.ClientAddresses, found.Conf)
	text.WriteString(rehearsalText(&found.Rehearsal))
	_, err := io.WriteString(out, text.String())
	return err
}

// rehearsalText returns what a cutover will need, for a check that has no cluster to compare with.
func rehearsalText(found *follow.Rehearsal) string {
	found.Warn(found.Voters > 1, "It has %d voters: give okapi as many before a cutover.", found.Voters)
	found.Warn(found.UsesTLS || found.PeersUseTLS, "It uses TLS: give okapi certificates before a cutover.")
	var text strings.Builder
	for _, warning := range found.Warnings {
		text.WriteString(telemetry.Line(warning) + "\n")
	}
	return text.String()
}

// describeZooKeeper writes the version of a ZooKeeper, and the flags with which okapi treats clients as it does.
// It returns that version and the answer to conf, as far as a server tells them.
func describeZooKeeper(text *strings.Builder, clientAddresses []string, conf string) (release, settings string) {
	for _, address := range clientAddresses {
		answer, err := zkclient.AskWord(address, "srvr", time.Now().Add(zooKeeperTimeout))
		line, is := strings.CutPrefix(answer, "Zookeeper version: ")
		if err != nil || !is {
			continue
		}
		release, _, _ = strings.Cut(line, "-")
		release = telemetry.Short(release)
		fmt.Fprintf(text, "%s is ZooKeeper %s\n", address, release)
		if conf == "" {
			conf, _ = zkclient.AskWord(address, "conf", time.Now().Add(zooKeeperTimeout)) // An error has no settings.
		}
		switch flags := config.FlagsLike(conf); {
		case !strings.Contains(conf, "tickTime="):
			text.WriteString("It does not tell its settings: compare maxClientCnxns and the session timeouts in its zoo.cfg with " +
				version.Docs + "operating/config.md\n")
		case len(flags) > 0:
			fmt.Fprintf(text, "Give okapi these flags, for the same timeouts and connection limit: %s\n", strings.Join(flags, " "))
		default:
			text.WriteString("okapi has the same timeouts and connection limit without other flags\n")
		}
		text.WriteString("If it requires logins or certificates of clients, let okapi require them too: it does not by default\n")
		return release, conf
	}
	text.WriteString("No server answers at the port for clients, so its version and settings are not known. " +
		"If it requires certificates of clients, let okapi require them too\n")
	return "", conf
}

// hasEtcdVersion reports whether a server without TLS answers /version as an etcd does.
func hasEtcdVersion(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, zooKeeperTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/version", nil)
	if err != nil {
		return false
	}
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // without a proxy or a redirect
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(answer.Body, 4<<10)) // A part may be enough.
	return strings.Contains(string(body), `"etcdserver"`)
}
