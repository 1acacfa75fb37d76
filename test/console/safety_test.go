package console

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestTextStaysText shows names, values and authors with markup, quotes and other directions of writing in each view.
// openPage fails the test if a script runs.
func TestTextStaysText(t *testing.T) {
	c := startCluster(t, 1)
	markup := `<img src=x onerror=alert(1)>"'&amp;<script>alert(2)<`
	p := openPage(t, mouse, addressOf(c.via, "#/data"))
	for name, shown := range map[string]string{
		"/" + markup:             "/" + markup,
		"key:" + markup + "/b>":  "key:" + markup + "/b>",
		"/100% ?a=b#c+d":         "/100% ?a=b#c+d",
		"/key:a":                 "/key:a",
		"key:../../a":            "key:../../a",
		"/العربية/עברית":         "/العربية/עברית",
		"/invoice\u202egpj.exe":  "/invoice⟨U+202E⟩gpj.exe",
		"hex:00ff":               "hex:00ff",
		"key:javascript:alert()": "key:javascript:alert()",
	} {
		c.put("<i>", name, "first")
		c.put("<i>", name, markup+"\u202e\n")
		p.leaveField()
		p.fill("Search or go to a name", name)
		p.use("Go to*")
		p.awaitScript(script("document.querySelector('.item-name').textContent === %s", shown))
		p.seeIn(".value", markup+"⟨U+202E⟩", "<i>, ")
		p.use("History")
		p.seeIn(".comparison ins", markup)
		p.use("Restore…")
		p.seeIn("dialog h1", shown)
		p.use("Cancel")
	}
	p.use("Changes")
	p.seeIn(".rows", "/"+markup, "first → "+markup)
	p.fill("Search or go to a name", "onerror")
	p.seeIn(".hits", markup)
	if n := evaluate[int](p, "document.body.querySelectorAll('img, script, iframe').length"); n > 0 {
		t.Errorf("texts have become %d elements", n)
	}

	// The commands that the page shows are quoted for a shell.
	name := `/it's $(false) "a" b`
	c.put("", name, "quoted")
	p.visit("#/data/" + url.PathEscape(name[1:]))
	p.seeIn(".value", "quoted")
	p.use("Copy this view as a command")
	p.awaitScript("probe.copied")
	shell := exec.Command("sh", "-c", strings.Replace(evaluate[string](p, "probe.copied"), "okapi", tools.Okapi, 1))
	shell.Env = []string{"HOME=" + t.TempDir()}
	if out, err := shell.CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != "quoted" {
		t.Errorf("%v: %v: %s", shell.Args, err, out)
	}
}

// TestLargeValues shows the beginning of values of 1 MiB, and compares them.
func TestLargeValues(t *testing.T) {
	c := startCluster(t, 1)
	var lines strings.Builder
	for i := 0; lines.Len() < 1<<20-20; i++ {
		fmt.Fprintf(&lines, "line %d\n", i)
	}
	p := openPage(t, mouse, addressOf(c.via, "#/data"))
	for name, value := range map[string]string{"key:lines": lines.String(), "key:line": strings.Repeat("word ", 1<<20/5), "key:binary": strings.Repeat("\xff\x00", 1<<19)} {
		c.put("", name, value)
		c.put("", name, value[:len(value)-2]+"!")
		p.open(name)
		p.see("This is the first 1 % of the value.")
		p.use("History")
		p.seeIn(".comparison", map[bool]string{false: "!", true: "Binary value: 1 MiB"}[name == "key:binary"])
		if n := evaluate[int](p, "document.querySelectorAll('*').length"); n > 3000 {
			t.Errorf("%s: the page has %d elements", name, n)
		}
	}
}

// TestOtherSites: a page of another site can neither read nor write, and neither can one whose host name leads to the
// member.
func TestOtherSites(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "/a", "kept")
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<!doctype html><title>other</title>") }))
	defer other.Close()
	p, member := openPage(t, mouse, other.URL), "http://"+c.via.Client
	for _, path := range []string{"/okapi/v1/item?name=/a", "/console/settings.json"} {
		if got := evaluate[string](p, script("fetch(%s).then((answer) => answer.text(), () => 'refused')", member+path)); got != "refused" {
			t.Errorf("another site has read %s: %s", path, got)
		}
	}
	p.run(script("fetch(%s, {method: 'POST', mode: 'no-cors', body: %s}).catch(() => {})", member+"/okapi/v1/edit", `{"items":[{"name":"/a","value":"changed"}]}`))
	c.want("/a", "kept")

	_, port, _ := net.SplitHostPort(c.via.Client)
	openPage(t, mouse, "http://rebound.test:"+port+"/console/").see("may not use the unknown host name")
}

// TestHiddenTab: a page that nobody looks at sends no request, and keeps no watch open.
func TestHiddenTab(t *testing.T) {
	c := startCluster(t, 1)
	c.addApp("/app")
	for hash, text := range map[string]string{"#/cluster": "Busiest now", "#/changes": "/app/config", "#/data/app/config": "workers"} {
		t.Run(hash, func(t *testing.T) {
			t.Parallel()
			p := openPage(t, mouse, addressOf(c.via, hash))
			p.see(text)
			p.run("probe.hide(true)")
			// What was under way may still end. Each request that the page repeats is due within six seconds.
			p.await("six seconds pass without a request", func() bool {
				return evaluate[bool](p, "(async (before) => (await new Promise((done) => setTimeout(done, 6000)), probe.requests === before))(probe.requests)")
			})
			p.awaitScript("probe.open.size === 0")
			p.awaitScript(script("(probe.hide(false), probe.requests > %s)", evaluate[int](p, "probe.requests")))
		})
	}
}

// checkAccessibility runs axe-core on what the page shows, in light and dark colours and on a phone.
func checkAccessibility(p *page, what string) {
	p.t.Helper()
	if !evaluate[bool](p, "!!window.axe") {
		axe, err := os.ReadFile("../../internal/admin/console/web/node_modules/axe-core/axe.min.js")
		require(p.t, err == nil, "no axe-core: run dev/console")
		p.run(string(axe))
	}
	defer p.setLook("light", false)
	for _, look := range []struct {
		colours string
		phone   bool
	}{{"light", false}, {"dark", false}, {"light", true}} {
		p.setLook(look.colours, look.phone)
		found := evaluate[[]string](p, `axe.run({preload: false, resultTypes: ["violations"]}).then((result) => result.violations.map((v) =>
			[v.impact, v.id, v.nodes[0].html.slice(0, 200), v.nodes[0].failureSummary].join(": ")))`)
		if evaluate[bool](p, "[document.documentElement, document.querySelector('main')].some((box) => box.scrollWidth > box.clientWidth)") {
			found = append(found, "the page is wider than the window")
		}
		for _, violation := range found {
			p.t.Errorf("%s, %+v: %s", what, look, violation)
		}
	}
}

// TestGzipBomb: the page unpacks only the beginning of a value that has 500 MiB.
func TestGzipBomb(t *testing.T) {
	var packed bytes.Buffer
	out, line := gzip.NewWriter(&packed), bytes.Repeat([]byte("a"), 1<<20)
	for range 500 {
		_, _ = out.Write(line) // A buffer takes everything.
	}
	_ = out.Close()
	c := startCluster(t, 1)
	c.put("", "/bomb", packed.String())
	p := openPage(t, mouse, addressOf(c.via, "#/data"))
	p.run(`{ const Real = DecompressionStream; probe.packed = 0; window.DecompressionStream = function (format) {
		const counter = new TransformStream({ transform: (piece, to) => (probe.packed += piece.length, to.enqueue(piece)) });
		return { writable: counter.writable, readable: counter.readable.pipeThrough(new Real(format)) } } }`)
	p.open("/bomb")
	p.seeIn(".value", "aaaa")
	if n := evaluate[int](p, "probe.packed"); n == 0 || n > 32<<10 {
		t.Errorf("%d of %d bytes were unpacked", n, packed.Len())
	}
}
