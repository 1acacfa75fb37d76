// Package console tests the web console in a real Chromium, at real members.
package console

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/okapi-kv/okapi/test/harness"
)

// tools has the servers, and browser is the context of the one Chromium. TestMain sets them.
var (
	tools   harness.Tools
	browser context.Context
)

func TestMain(m *testing.M) {
	os.Exit(harness.Run(m, func(dir string, shared *harness.SharedServers) (err error) {
		if tools, err = harness.Prepare(dir); err != nil {
			return err
		}
		return startBrowser(shared)
	}))
}

// startBrowser starts the Chromium that OKAPI_CHROMIUM names, or that of PATH. Without one, browser stays nil.
func startBrowser(shared *harness.SharedServers) error {
	program := os.Getenv("OKAPI_CHROMIUM")
	if program == "" {
		program, _ = exec.LookPath("chromium")
	}
	if program == "" {
		return nil
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("lang", "en-US"),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), // Chromium does not start as root with its sandbox.
		chromedp.IgnoreCertErrors,                      // Each test has its own CA.
		// The browser itself asks no host, and every name of a test leads to this machine.
		chromedp.Flag("host-resolver-rules", "MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"))
	allocator, endProcess := chromedp.NewExecAllocator(context.Background(), options...)
	shared.Cleanup(endProcess)
	ctx, end := chromedp.NewContext(allocator)
	shared.Cleanup(end)
	if err := chromedp.Do(ctx); err != nil {
		return fmt.Errorf("start %s: %w", program, err)
	}
	browser = ctx
	return nil
}

// require skips the test if something is missing. In CI it fails the test.
func require(t *testing.T, isThere bool, hint string) {
	t.Helper()
	switch {
	case isThere:
	case os.Getenv(harness.EnvRequireClients) == "1":
		t.Fatal(hint)
	default:
		t.Skip("skipped: ", hint)
	}
}
