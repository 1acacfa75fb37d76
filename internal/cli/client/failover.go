package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Responding returns the endpoints without those that have not answered.
func (c *Client) Responding(endpoints []string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(endpoints), func(e string) bool { return slices.Contains(c.unanswered, e) })
}

// recordAnswer remembers whether an endpoint has answered.
func (c *Client) recordAnswer(endpoint string, answers bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unanswered = slices.DeleteFunc(c.unanswered, func(e string) bool { return e == endpoint })
	if c.answered = c.answered || answers; !answers {
		c.unanswered = append(c.unanswered, endpoint)
	}
}

// hasAnswered reports whether an endpoint has answered.
func (c *Client) hasAnswered() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answered
}

// First sends a request to the first of the endpoints that answers. It returns only successful responses. The caller
// closes the body.
//
// Each member has its own history. If one does not go back far enough, or cannot read it, the next one is asked. If
// none can answer, the error is that of the first.
func (c *Client) First(ctx context.Context, endpoints []string, method, path string, body any) (*http.Response, error) {
	var noHistory error
	lastErr := errors.New("--endpoints is empty")
	var foreign error // the last one that a server without okapi's API may have caused
	answering := c.Responding(endpoints)
	unanswering := slices.DeleteFunc(slices.Clone(endpoints), func(e string) bool { return slices.Contains(answering, e) })
	for i, endpoint := range append(answering, unanswering...) {
		var response *http.Response
		var err error
		others := len(endpoints) - i - 1
		timeout := answerTimeout(ctx, len(endpoints), others)
		if method == http.MethodGet && path == "members" {
			response, err = c.askMembers(ctx, endpoint, timeout)
		} else {
			if others > 0 || !c.hasAnswered() {
				err = c.checkAlive(ctx, endpoint, timeout)
			}
			if err == nil {
				response, err = c.send(ctx, method, endpoint, path, body)
			}
		}
		var p Problem
		answers := err == nil || errors.As(err, &p)
		if !errors.Is(ctx.Err(), context.Canceled) { // The end of a request by its caller says nothing of the endpoint.
			c.recordAnswer(endpoint, answers)
		}
		if (p.Code == "compacted" || p.Code == "unreadable") && !c.IsForeign() { // Nothing was done.
			noHistory = cmp.Or(noHistory, err)
			continue
		}
		if answers {
			return response, err
		}
		if lastErr = c.explain(ctx, endpoint, err); looksForeign(lastErr) {
			foreign = lastErr
		}
	}
	if noHistory != nil {
		return nil, noHistory
	}
	// A server that has answered may be in the middle of a command, and another one may have other data.
	if c.isDefault && c.Local != nil && !c.hasAnswered() {
		found, err := c.Local()
		switch c.Local = nil; {
		case err != nil:
			return nil, fmt.Errorf("%w at %s: %w", ErrNoAnswer, strings.Join(endpoints, ","), err)
		case len(found) > 0:
			c.Endpoints = strings.Join(found, ",")
			return c.First(ctx, found, method, path, body)
		}
	}
	if found, err := c.tryForeign(ctx, foreign); found {
		return c.First(ctx, endpoints, method, path, body)
	} else if err != nil {
		return nil, fmt.Errorf("%w at %s: %w", ErrNoAnswer, strings.Join(endpoints, ","), err)
	}
	return nil, c.noAnswerError(endpoints, lastErr)
}

// noAnswerError returns an ErrNoAnswer that says why the last endpoint has not answered, and what helps.
func (c *Client) noAnswerError(endpoints []string, reason error) error {
	if asked := new(url.Error); errors.As(reason, &asked) { // its text also has the request
		reason = asked.Err
	}
	advice := "check --endpoints, and the log of the member: it may wait for others"
	switch why := (tlsError{}); {
	case errors.As(reason, &why):
		reason, advice = errors.New(why.cause), why.advice
	case errors.Is(reason, io.EOF):
		reason = errors.New("it has closed the connection, as a port for ZooKeeper clients does")
		advice = "name the port for etcd clients, or on the server's machine the socket DATADIR/okapi.sock"
	case c.isDefault:
		advice = `start a server with "okapi serve", or name the one that you mean with --endpoints`
	}
	return fmt.Errorf("%w at %s (%w): %s", ErrNoAnswer, strings.Join(endpoints, ","), reason, advice)
}

// checkAlive returns nil if a member answers a small request in time. The real request may take any time, so its answer
// cannot show whether the member hangs. The check is left out if a member is known to answer, or is the last to try.
func (c *Client) checkAlive(ctx context.Context, endpoint string, timeout time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, base := c.clientFor(endpoint)
	request, err := http.NewRequestWithContext(limited, http.MethodGet, base+"/version", nil)
	if err != nil {
		return fmt.Errorf("make request: %w", err)
	}
	var response *http.Response
	if err = c.probe(limited, endpoint); err == nil {
		response, err = client.Do(request)
	}
	if err == nil {
		response.Body.Close() // its content does not matter
		return nil
	}
	if limited.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%s has not answered within %v", endpoint, timeout.Round(time.Millisecond))
	}
	return fmt.Errorf("ask: %w", err)
}

// How long a member may take to answer a small request.
const (
	answerTimeoutMin = time.Second
	// answerTimeoutNext is the time if there are other endpoints to try.
	answerTimeoutNext = 2 * time.Second
	answerTimeoutMax  = 5 * time.Second
)

// answerTimeout returns how long an endpoint may take to answer, if there are others to try after it. It is less if the
// time for the command would not be enough for all endpoints. A member that hangs, or whose machine is off, is often
// the reason why the user runs the command.
func answerTimeout(ctx context.Context, endpoints, others int) time.Duration {
	timeout := answerTimeoutMax
	if others > 0 {
		timeout = answerTimeoutNext
	}
	ends, bounded := ctx.Deadline()
	if !bounded {
		return timeout
	}
	return min(timeout, max(answerTimeoutMin, time.Until(ends)/time.Duration(2*endpoints)))
}

// askMembers asks a member for the list of members, as every command does first. The member has to begin its answer
// within a time.
func (c *Client) askMembers(ctx context.Context, endpoint string, timeout time.Duration) (*http.Response, error) {
	limited, cancel := context.WithCancel(ctx) // WithTimeout would also limit reading the answer
	bound := time.AfterFunc(timeout, cancel)
	response, err := c.send(limited, http.MethodGet, endpoint, "members", nil)
	if !bound.Stop() && ctx.Err() == nil {
		if err == nil {
			response.Body.Close() // it can no longer be read
		}
		return nil, fmt.Errorf("%s has not answered within %v", endpoint, timeout.Round(time.Millisecond))
	}
	return response, err
}
