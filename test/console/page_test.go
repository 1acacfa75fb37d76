package console

import (
	"context"
	_ "embed"
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

//go:embed testdata/probe.js
var probeScript string

// device is what the user of a page works with.
type device string

const (
	mouse    device = "mouse"
	keyboard device = "keyboard"
)

// page is a tab of the browser, with storage of its own. Its methods wait until they can do their work, and fail the
// test if that takes too long.
type page struct {
	t      *testing.T
	ctx    context.Context
	device device
}

var patience = flag.Duration("console.patience", waittest.Deadline, "how long a page may take for one step")

// openPage opens an address. The test fails if the page throws an exception or breaks its Content-Security-Policy.
func openPage(t *testing.T, d device, address string) *page {
	t.Helper()
	require(t, browser != nil, "no Chromium: apt-get install chromium")
	ctx, end := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	t.Cleanup(end)
	p := &page{t: t, ctx: ctx, device: d}
	p.must(chromedp.Do(ctx)) // The tab lives as long as the context of its first call.
	_, err := chromedp.Call(ctx, cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: probeScript})
	p.must(err)
	_, err = chromedp.Call(ctx, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
	p.must(err)
	p.do(chromedp.EmulateViewport(1440, 900), chromedp.Navigate(address))
	t.Cleanup(func() {
		if found := evaluate[[]string](p, "probe.violations"); len(found) > 0 {
			t.Errorf("the page has met:\n%s", strings.Join(found, "\n"))
		}
	})
	return p
}

func (p *page) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, *patience)
	defer cancel()
	p.must(chromedp.Do(ctx, steps...))
}

// script returns a JavaScript expression with a value in the place of each %s.
func script(expression string, values ...any) string {
	parts := strings.Split(expression, "%s")
	for i, value := range values {
		text, _ := json.Marshal(value) // These are texts and numbers.
		parts[i] += string(text)
	}
	return strings.Join(parts, "")
}

func evaluate[T any](p *page, expression string) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, *patience)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		p.t.Fatalf("%.200s: %v", expression, err)
	}
	return value
}

func (p *page) run(statement string) {
	p.t.Helper()
	evaluate[chromedp.Void](p, statement)
}

// await calls done until it returns true.
func (p *page) await(what string, done func() bool) {
	p.t.Helper()
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > *patience {
			p.t.Fatalf("%s: not within %v. The page at %s has:\n%.2500s", what, *patience, evaluate[string](p, "location.hash"), evaluate[string](p, "probe.text()"))
		}
	}
}

func (p *page) awaitScript(condition string) {
	p.t.Helper()
	p.await(condition, func() bool { return evaluate[bool](p, "!!("+condition+")") })
}

// see waits until the page has some texts.
func (p *page) see(texts ...string) {
	p.t.Helper()
	p.seeIn("", texts...)
}

func (p *page) seeIn(selector string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.awaitScript(script("probe.text(%s).includes(%s)", selector, text))
	}
}

func (p *page) seeNo(selector, text string) {
	p.t.Helper()
	p.awaitScript(script("!probe.text(%s).includes(%s)", selector, text))
}

// visit goes to an address after the #, as a link from elsewhere does. It waits for the frame that shows it.
func (p *page) visit(hash string) {
	p.t.Helper()
	p.run(script("location.hash = %s; new Promise((done) => setTimeout(() => requestAnimationFrame(done)))", hash))
}

// press presses keys, whatever the device is. The page draws after each, as it does for a person.
func (p *page) press(keys ...string) {
	p.t.Helper()
	for _, key := range keys {
		p.do(chromedp.KeyEvent(key))
	}
}

func (p *page) pressWithControl(key string) {
	p.t.Helper()
	p.do(chromedp.KeyEvent(key, chromedp.KeyModifiers(chromedp.ModifierCtrl)))
}

// pointOf waits until a click would hit a control, and returns where.
func (p *page) pointOf(name string) (x, y float64) {
	p.t.Helper()
	var point []float64
	p.await("a control "+name+" can be clicked", func() bool {
		point = evaluate[[]float64](p, script("probe.pointOf(%s)", name))
		return point != nil
	})
	return point[0], point[1]
}

// reach gives the focus to a control, by a click or by Tab. A click also activates it.
func (p *page) reach(name string) {
	p.t.Helper()
	if p.device == mouse {
		p.await("a click hits "+name, func() bool {
			x, y := p.pointOf(name)
			p.run("probe.isClicking = true")
			p.do(chromedp.MouseClickXY(x, y))
			return evaluate[bool](p, "(probe.isClicking = false, probe.isHit)")
		})
		return
	}
	p.awaitScript(script("probe.find(%s)", name))
	keys := map[string]string{"Tab": kb.Tab, "ArrowUp": kb.ArrowUp, "ArrowDown": kb.ArrowDown}
	p.await("keys reach "+name, func() bool {
		key := keys[evaluate[string](p, script("probe.keyToward(%s)", name))]
		if key != "" {
			p.press(key)
		}
		return key == ""
	})
}

// use activates a link or a button.
func (p *page) use(name string) {
	p.t.Helper()
	if p.reach(name); p.device == keyboard {
		p.press(kb.Enter)
	}
}

// useOr clicks a control, or presses its shortcut.
func (p *page) useOr(name, shortcut string) {
	p.t.Helper()
	if p.device == mouse {
		p.use(name)
		return
	}
	p.awaitScript(script("probe.find(%s)", name))
	p.leaveField()
	p.press(shortcut)
}

// leaveField takes the focus out of a text field, so that letters are shortcuts.
func (p *page) leaveField() {
	p.t.Helper()
	if evaluate[bool](p, `document.activeElement.matches("input, textarea")`) {
		p.press(kb.Escape)
	}
}

// fill replaces the text of a field.
func (p *page) fill(label, text string) {
	p.t.Helper()
	p.reach(label)
	p.pressWithControl("a")
	_, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: text})
	p.must(err)
}

// open goes to an item through the search field.
func (p *page) open(name string) {
	p.t.Helper()
	p.leaveField()
	if p.device == keyboard {
		p.press("/")
	}
	p.fill("Search or go to a name", name)
	p.choose("Go to*")
	p.awaitScript(script("document.querySelector('.item-name')?.textContent === %s", name))
}

// choose opens an entry in the list below the search field.
func (p *page) choose(entry string) {
	p.t.Helper()
	if p.device == mouse {
		p.use(entry)
		return
	}
	p.stepTo(entry, kb.ArrowDown)
	p.press(kb.Enter)
}

// stepTo presses a key until a row is selected.
func (p *page) stepTo(row, key string) {
	p.t.Helper()
	p.awaitScript(script("probe.find(%s)", row))
	p.await(row+" is selected", func() bool {
		if evaluate[bool](p, script("probe.find(%s)?.ariaSelected === 'true'", row)) {
			return true
		}
		p.press(key)
		return false
	})
}

// pick selects a row of the tree that is below the selected one, and opens its children.
func (p *page) pick(row string) {
	p.t.Helper()
	if p.device == mouse {
		p.use(row)
		return
	}
	p.leaveField()
	p.stepTo(row, "j")
	if evaluate[bool](p, script("probe.find(%s).ariaExpanded === 'false'", row)) {
		p.run("document.querySelector('main').focus()") // A list with the focus would take the arrow for itself.
		p.press(kb.ArrowRight)
	}
}

// setLook chooses the colours of the system, and the size of a desktop or a phone.
func (p *page) setLook(colours string, phone bool) {
	p.t.Helper()
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: colours}}})
	p.must(err)
	width, height := int64(1440), int64(900)
	if phone {
		width, height = 390, 844
	}
	p.do(chromedp.EmulateViewport(width, height))
	p.run("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
}

func (p *page) savePicture(file string) {
	p.t.Helper()
	picture, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	p.must(err)
	p.must(os.WriteFile(file, picture, 0o644))
}
