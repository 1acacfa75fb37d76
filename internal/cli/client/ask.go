package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Get reads a value into answer. path is the part behind /okapi/v1/.
func (c *Client) Get(ctx context.Context, path string, query url.Values, answer any) error {
	return c.ask(ctx, http.MethodGet, path+"?"+query.Encode(), nil, answer)
}

// Post sends a request, and reads the result into answer.
func (c *Client) Post(ctx context.Context, path string, request, answer any) error {
	return c.ask(ctx, http.MethodPost, path, request, answer)
}

func (c *Client) ask(ctx context.Context, method, path string, request, answer any) error {
	response, err := c.First(ctx, c.Addresses(), method, path, request)
	if err != nil {
		return err
	}
	return ReadAnswer(response, answer)
}

// ReadAnswer decodes the answer to a request, and closes its body.
func ReadAnswer(response *http.Response, answer any) error {
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
		return fmt.Errorf("read answer of %s: %w", response.Request.URL.Host, err)
	}
	return nil
}

// ErrCutOff says that an answer has ended too early. It stands behind the name of the server.
var ErrCutOff = errors.New("has not sent all")

// Lines asks for a list, and calls take for each of its lines as they arrive. request is nil for a GET. Lines returns
// an error if the last line is a Problem. An error of take ends the list and is returned too.
func Lines[T any](ctx context.Context, c *Client, path string, request any, take func(*T) error) error {
	method := http.MethodGet
	if request != nil {
		method = http.MethodPost
	}
	response, err := c.First(ctx, c.Addresses(), method, path, request)
	if err != nil {
		return unlessInterrupted(ctx, err)
	}
	return readLines(ctx, response, take)
}

// WholeItems is Lines for the list items, with its top. isConfirmed says that the member would have reported a top that
// the caller may not read. Only this response can tell: behind a load balancer, the next one is from another member.
func (c *Client) WholeItems(ctx context.Context, query url.Values, take func(*api.Item) error) (isConfirmed bool, err error) {
	response, err := c.First(ctx, c.Addresses(), http.MethodGet, "items?"+query.Encode()+"&self=true&whole=true", nil)
	if err != nil {
		return false, unlessInterrupted(ctx, err)
	}
	return response.Header.Get(api.WholeHeader) != "", readLines(ctx, response, take)
}

// readLines does the work of Lines, and closes the body.
func readLines[T any](ctx context.Context, response *http.Response, take func(*T) error) error {
	defer response.Body.Close()
	in, host := bufio.NewReaderSize(response.Body, 64<<10), response.Request.URL.Host
	for {
		line, err := in.ReadBytes('\n')
		if len(line) == 0 && errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s %w: %w", host, ErrCutOff, err)
		}
		if bytes.HasPrefix(line, []byte(`{"error":`)) {
			var p Problem
			if err = json.Unmarshal(line, &p.Problem); err == nil {
				return unlessInterrupted(ctx, p)
			}
		}
		one := new(T)
		if err == nil {
			err = json.Unmarshal(line, one)
		}
		if err != nil {
			return fmt.Errorf("read answer of %s: %w", host, err)
		}
		if err := take(one); err != nil {
			return err
		}
	}
}

// unlessInterrupted returns the error of a request, or context.Canceled if the user has ended it. A foreign server's
// handler then reports a lost connection.
func unlessInterrupted(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return err
}

// SendTo is First for one endpoint, which need not be one of the client's own. No other one is tried.
func (c *Client) SendTo(ctx context.Context, endpoint, method, path string, body any) (*http.Response, error) {
	response, err := c.send(ctx, method, endpoint, path, body)
	if err != nil {
		return nil, c.explain(ctx, endpoint, err)
	}
	return response, nil
}

// GetFrom gets a value from one endpoint only, for callers that ask several at the same time. path is the part behind
// /okapi/v1/.
func (c *Client) GetFrom(ctx context.Context, endpoint, path string, answer any) error {
	response, err := c.SendTo(ctx, endpoint, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
		return fmt.Errorf("read answer of %s: %w", endpoint, err)
	}
	return nil
}
