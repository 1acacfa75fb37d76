package console

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/okapi-kv/okapi/test/harness"
)

var pictures = flag.String("console.pictures", "", "a folder for a picture of each view, light and dark, on a desktop and a phone")

// view is something that the page shows at an address, after some keys.
type view struct{ name, hash, keys, text string }

var views = []view{
	{"cluster", "#/cluster", "", "Busiest now"},
	{"data", "#/data/app/config", "", "ann, "},
	{"keys", "#/data/key:/registry/configmaps/shop/web", "", "colour: violet"},
	{"children", "#/data/jobs/queue", "", "job-0000001"},
	{"search", "#/data/app/config", "/config", "items were searched"},
	{"past", "#/data/app/config?at=rev:REVISION", "", "only restored"},
	{"history", "#/data/app/config?tab=history", "", "same lines"},
	{"history-tree", "#/data/app?tab=history", "", "same lines"},
	{"restore", "#/data/app/config?tab=history", "r", "To change: 1."},
	{"remove", "#/data/app/gateway", kb.Delete, "Remove 3 from"},
	{"access", "#/data/app/config?tab=access", "", "Because of"},
	{"missing", "#/data/app/nothing", "", "does not exist"},
	{"edit", "#/data/app/flags?tab=edit", " ", "valid JSON"},
	{"changes", "#/changes/app", "", "refresh: 30s → 1s"},
	{"sessions", "#/sessions", "", "It is alive."},
	{"leases", "#/sessions?kind=leases", "", "Removed when it ends"},
	{"locks", "#/locks?id=/locks/migration", "", "Fencing token"},
	{"services", "#/services", "", "3 of 3 up"},
	{"keyboard", "#/cluster", "?", "Pause live changes"},
}

// TestViews runs axe-core on each view. With -console.pictures it also saves pictures of them.
func TestViews(t *testing.T) {
	c := startCluster(t, 3)
	c.addMany()
	c.addApp("/app")
	beforeAnn := fmt.Sprint(c.revisionOf("/app/config") - 1)
	startClients(t, c.Members[:2]...)
	if *pictures != "" {
		c.workForPlots()
	}
	p := openPage(t, keyboard, addressOf(c.Members[0], ""))
	for _, v := range views {
		p.visit(strings.Replace(v.hash, "REVISION", beforeAnn, 1))
		p.awaitScript("!document.querySelector('.loading')")
		for _, key := range v.keys {
			p.press(string(key))
		}
		p.see(v.text)
		checkAccessibility(p, v.name)
		p.savePictures(v.name)
		p.press(kb.Escape)
	}
}

func (p *page) savePictures(name string) {
	if *pictures == "" {
		return
	}
	defer p.setLook("light", false)
	for _, colours := range []string{"light", "dark"} {
		for size, phone := range map[string]bool{"desktop": false, "phone": true} {
			p.setLook(colours, phone)
			time.Sleep(300 * time.Millisecond) // Some parts load what the other size does not show.
			p.savePicture(filepath.Join(*pictures, fmt.Sprint(name, "-", size, "-", colours, ".png")))
		}
	}
}

// workForPlots gives the plots five minutes of load. The reads double after a change of the config, and a member fails.
func (c *cluster) workForPlots() {
	load := func(pause string) {
		startProgram(c.t, harness.KazooPython(c.t), "testdata/load.py", c.Members[0].ZooKeeper, pause)
	}
	load("0.002")
	time.Sleep(2 * time.Minute)
	c.put("ann", "/shop/refresh", "1s")
	load("0.001")
	time.Sleep(150 * time.Second)
	c.Members[2].Kill()
	time.Sleep(30 * time.Second)
}
