package zk

import (
	"context"
	"fmt"
)

// logIn proves the client's identity, and checks that the server is content with it.
func (c *conn) logIn(ctx context.Context) (err error) {
	config := c.config
	if config.SASL {
		err = c.logInSASL(ctx)
	} else if config.User != "" {
		_, err = c.call(ctx, opAuth, record(nil).int32(0).text("digest").text(config.User+":"+config.Password))
	}
	if err != nil {
		return fmt.Errorf("log in as %s: %w", config.User, err)
	}
	// A server that requires a login refuses only the first request, and closes the connection.
	_, err = c.call(ctx, opPing, nil)
	return err
}
