package foreign

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/zkclient"
)

const (
	// zkWordTimeout is how long a server may take for a four-letter word. Some of them list all sessions.
	zkWordTimeout = 5 * time.Second
	// zkAdminPort is the port of the AdminServer, unless admin.serverPort says otherwise.
	zkAdminPort = "8080"
	// zkAdminTimeout is how long the AdminServer may take. Often a firewall shuts its port.
	zkAdminTimeout = time.Second / 2
)

// askWord sends one of the four-letter words, such as srvr, and returns the answer.
func askWord(ctx context.Context, s Server, word string) (string, error) {
	socket, err := dialServer(ctx, s)
	if err != nil {
		return "", err
	}
	defer socket.Close()
	patient := &patientSocket{Conn: socket, silence: zkWordTimeout}
	defer patient.endWith(ctx)()
	return zkclient.Word(patient, word, zkclient.NoLimit)
}

// zkNotServing begins the answer to most words of a server without a majority.
const zkNotServing = "This ZooKeeper instance is not currently serving requests"

// errNotServing says that a server has no connection to a majority of the servers.
var errNotServing = errors.New("it does not serve clients, because it has no connection to a majority of the servers")

// report asks a server about itself with a four-letter word, and returns the answer. If the word is not permitted, the
// answer is empty, and that of a command of the AdminServer is stored in answer.
func (z *zooKeeper) report(ctx context.Context, s Server, word, command string, answer any) (text string, err error) {
	text, err = askWord(ctx, s, word)
	switch {
	case err != nil:
		return "", err
	case strings.HasPrefix(text, zkNotServing):
		return "", errNotServing
	case text != "" && !strings.HasSuffix(strings.TrimSpace(text), "is not in the whitelist."):
		return text, nil
	case z.askAdmin(ctx, s, command, answer) != nil:
		return "", fmt.Errorf("%w %s, and its AdminServer does not answer at port %s: %s", errNotPermitted, word, z.adminPort, zkPermitWords)
	}
	return "", nil
}

// errNotPermitted says that a server answers a question to nobody.
var errNotPermitted = errors.New("it does not permit the four-letter word")

// zkPermitWords says how to let okapi know more.
const zkPermitWords = "write 4lw.commands.whitelist=srvr,mntr,cons,dump into zoo.cfg, and restart the server"

// askAdmin stores the answer to a command of the AdminServer.
func (z *zooKeeper) askAdmin(ctx context.Context, s Server, command string, answer any) error {
	host, _, err := net.SplitHostPort(s.Address)
	if err != nil {
		return fmt.Errorf("find the AdminServer: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, zkAdminTimeout)
	defer cancel()
	body, err := httpGet(ctx, Server{Network: "tcp", Address: net.JoinHostPort(host, z.adminPort)}, "/commands/"+command)
	if err != nil {
		return err
	}
	defer body.Close()
	in := json.NewDecoder(body)
	in.UseNumber()
	return in.Decode(answer)
}
