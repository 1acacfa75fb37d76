package browse

import (
	"context"
	"time"

	tea "charm.land/bubbletea/v2"
)

// answer is the message that a request has ended. It changes the browser, on the browser's goroutine.
type answer func() tea.Cmd

// request runs ask on its own goroutine, and take with the result on that of the browser. take is not called if ctx has
// ended: then the user has gone on to something else.
func request[T any](ctx context.Context, ask func(ctx context.Context) (T, error), take func(T, error) tea.Cmd) tea.Cmd {
	return func() tea.Msg {
		result, err := ask(ctx)
		return answer(func() tea.Cmd {
			if ctx.Err() != nil {
				return nil
			}
			return take(result, err)
		})
	}
}

// requestAfter is request after a delay.
func requestAfter[T any](ctx context.Context, delay time.Duration, ask func(ctx context.Context) (T, error), take func(T, error) tea.Cmd) tea.Cmd {
	return request(ctx, func(ctx context.Context) (result T, err error) {
		if err := pause(ctx, delay); err != nil {
			return result, err
		}
		return ask(ctx)
	}, take)
}

// after calls do on the browser's goroutine after a delay. It is not called if ctx has ended.
func after(ctx context.Context, delay time.Duration, do func() tea.Cmd) tea.Cmd {
	return request(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, pause(ctx, delay) }, func(struct{}, error) tea.Cmd { return do() })
}

// pause waits. It returns an error if ctx ends earlier.
func pause(ctx context.Context, span time.Duration) error {
	select {
	case <-time.After(span):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
