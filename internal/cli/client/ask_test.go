package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// TestLinesAreWhole: an answer that is cut off, or that is no list, is an error, and so is a problem in its last line.
func TestLinesAreWhole(t *testing.T) {
	for answer, want := range map[string]string{
		"": "", "1\n2\n": "12", "1\n2": "1 inside has not sent all: EOF",
		"1\n{\"error\":\"it is gone\",\"code\":\"compacted\"}\n2\n": "1 it is gone", "1\n{\"error\":7}\n": "1 read answer of inside: json",
		"x\n": " read answer of inside: invalid character 'x' looking for beginning of value", "1\n3\n2\n": "1 three",
	} {
		for _, request := range []any{nil, "a question"} {
			var c Client
			method, got := "", ""
			c.UseHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/version" {
					method = r.Method
					fmt.Fprint(w, answer)
				}
			}))
			err := Lines(t.Context(), &c, "list", request, func(n *int) error {
				if *n == 3 {
					return errors.New("three")
				}
				got += fmt.Sprint(*n)
				return nil
			})
			if err != nil {
				text, _, _ := strings.Cut(err.Error(), ": cannot unmarshal")
				got += " " + text
			}
			if got != want || method != map[bool]string{true: http.MethodGet, false: http.MethodPost}[request == nil] {
				t.Errorf("%s of %q gives %q, want %q", method, answer, got, want)
			}
		}
	}
}

// TestInterruptedList: if the user interrupts a command, the error says so, and not what the server makes of it.
func TestInterruptedList(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusServiceUnavailable} {
		ctx, interrupt := context.WithCancel(t.Context())
		var c Client
		c.UseHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			interrupt()
			w.WriteHeader(status)
			_, _ = w.Write([]byte(`{"error":"the connection is lost","code":"unknown-outcome"}` + "\n"))
		}))
		if err := Lines(ctx, &c, "move", struct{}{}, func(*struct{}) error { return nil }); !errors.Is(err, context.Canceled) {
			t.Errorf("status %d: %v", status, err)
		}
	}
}
