package tool

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/terminaltest"
)

// TestPasswordIsNotShown: a password is read from the terminal, which does not show it. Ctrl-C ends the question.
func TestPasswordIsNotShown(t *testing.T) {
	for _, c := range []struct {
		typed, want string
		err         error
	}{{"secret\r", "secret", nil}, {"\r", "", nil}, {"sec\x03", "", context.Canceled}} {
		person, program := terminaltest.Open(t)
		var got string
		var err error
		done := make(chan struct{})
		go func() {
			defer close(done)
			got, err = readPassword(program, "Password of ann in the cluster prod")
		}()
		prompt := make([]byte, len("Password of ann in the cluster prod: "))
		// What is typed earlier is lost if the system has not passed it on before the prompt changes the terminal.
		if _, err := io.ReadFull(person, prompt); err != nil {
			t.Fatal(err)
		}
		if _, err := person.WriteString(c.typed); err != nil {
			t.Fatal(err)
		}
		<-done
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("typed %q: got %q, %v, want %q, %v", c.typed, got, err, c.want, c.err)
		}
		if text := string(prompt) + seen(t, person, program); !strings.HasPrefix(text, "Password of ann in the cluster prod: ") || strings.Contains(text, "sec") {
			t.Errorf("typed %q: the user has seen %q", c.typed, text)
		}
	}
}
