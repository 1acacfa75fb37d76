package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// TestEditOfRemovedKeyWithKeysBelow: the text can be saved although the name is now that of a folder.
func TestEditOfRemovedKeyWithKeysBelow(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "key:a", "old")
	c.put("", "key:a/b", "below")
	p := openPage(t, mouse, addressOf(c.via, "#/data/key:a?tab=edit"))
	p.fill("Your text", "mine")
	c.edit("", object{"name": "key:a", "remove": true})
	p.see("your text is kept")
	p.run(`(probe.find("Create it again") ?? probe.find("Keep only your text")).click()`)
	p.save()
	p.see("Saved to prod-eu.")
	c.want("key:a", "mine")
}

// TestRemovedBinaryKey: a removed key with a hex: name can be restored as any other.
func TestRemovedBinaryKey(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "hex:00ff", "x")
	c.edit("", object{"name": "hex:00ff", "remove": true})
	p := openPage(t, mouse, addressOf(c.via, "#/data/hex:00ff"))
	p.seeIn(".item", "was removed")
}

// TestHistoryOfKeyWithLease: the history of a removed key with a lease has its changes.
func TestHistoryOfKeyWithLease(t *testing.T) {
	c := startCluster(t, 1)
	c.post("", "/v3/lease/grant", object{"ID": 7, "TTL": 3600})
	c.post("", "/v3/kv/put", object{"key": []byte("leader"), "value": []byte("pg-1"), "lease": 7})
	c.post("", "/v3/lease/revoke", object{"ID": 7})
	p := openPage(t, mouse, addressOf(c.via, "#/data/key:leader"))
	p.use("History")
	p.seeIn(".entries", "created", "removed")
}

// TestWriterAfterUnreadableVersion: a user that only opens an access list has not written the lines.
func TestWriterAfterUnreadableVersion(t *testing.T) {
	c := startCluster(t, 1)
	c.edit("ann", object{"name": "/a", "value": "", "acl": []object{{"scheme": "auth", "id": "", "perms": "cdrwa"}, {"scheme": "world", "id": "anyone", "perms": "w"}}})
	c.put("bob", "/a", "by bob")
	c.edit("ann", object{"name": "/a", "keep_value": true, "acl": onlyLoopback})
	c.put("carl", "/a", "by bob\nby carl")
	p := openPage(t, mouse, addressOf(c.via, "#/data/a"))
	p.seeIn(".writer", "carl")
	if text := evaluate[string](p, `probe.text(".value")`); strings.Contains(text, "ann") {
		t.Errorf("the value is shown as %q, but ann has written no line", text)
	}
}

// TestTypedTimeAfterClockChange: a typed time is in the offset that the zone had then.
func TestTypedTimeAfterClockChange(t *testing.T) {
	c := startCluster(t, 1)
	p := openPage(t, mouse, addressOf(c.via, "#/data"))
	_, err := chromedp.Call(p.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "America/Los_Angeles"})
	p.must(err)
	p.use("Now")
	p.fill("A time in*", "2025-11-02 08:00") // The clocks went back at 02:00.
	p.use("Go there")
	p.awaitScript(`location.hash.includes("at=")`)
	if got, want := evaluate[string](p, "location.hash"), "at=2025-11-02T16:00:00Z"; !strings.Contains(got, want) {
		t.Errorf("the address is %s, want %s", got, want)
	}
}

// TestNameWithManySlashes: what the page makes of a name does not grow with the square of its length.
func TestNameWithManySlashes(t *testing.T) {
	c := startCluster(t, 1)
	name := "key:" + strings.Repeat("a/", 2000) + "z"
	c.put("", name, "deep")
	p := openPage(t, mouse, addressOf(c.via, "#/data/"+name))
	p.seeIn(".value", "deep")
	p.awaitScript(`!!document.querySelector('.tree [aria-level="20"][aria-expanded="false"]')`) // Each open level is a request.
	if n := evaluate[int](p, `document.querySelector(".item-name").innerHTML.length`); n > 100*len(name) {
		t.Errorf("the heading for a name of %d bytes has %d", len(name), n)
	}
}

// TestManyFolders: each folder is listed once, also at the end of a page.
func TestManyFolders(t *testing.T) {
	c := startCluster(t, 1)
	var many []object
	for i := range 250 {
		many = append(many, object{"name": fmt.Sprintf("key:a/%03d/x", i), "value": "x"})
	}
	c.edit("", many...)
	p := openPage(t, mouse, addressOf(c.via, "#/data/key:a/"))
	p.see("The first 200.")
	p.run("document.querySelector('.table-box').scrollTop += 30000")
	p.seeNo(".item", "More come as you scroll.")
	if rows := evaluate[int](p, "+document.querySelector('.item table').ariaRowCount"); rows != 251 {
		t.Errorf("the table has %d rows, want a heading and 250", rows)
	}
}

// TestComparisonBehindManyLeases: keys with leases, which a comparison leaves out, do not hide the other differences.
func TestComparisonBehindManyLeases(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "key:a/z", "old")
	c.put("", "key:a/z", "new")
	c.post("", "/v3/lease/grant", object{"ID": 7, "TTL": 3600})
	for from := 0; from < 2000; from += 100 {
		var puts []object
		for i := range 100 {
			puts = append(puts, object{"requestPut": object{"key": fmt.Append(nil, "a/", from+i), "value": []byte(strings.Repeat("x", 4000)), "lease": 7}})
		}
		c.post("", "/v3/kv/txn", object{"success": puts})
	}
	p := openPage(t, mouse, addressOf(c.via, "#/data/key:a/?tab=history"))
	p.awaitScript(`document.querySelector(".comparison :is(ins, .note)")`)
	if text := evaluate[string](p, `probe.text(".comparison")`); strings.Contains(text, "Nothing differs") {
		t.Errorf("the comparison says %q, but key:a/z differs", text)
	}
}

// TestBusyParent: changes that come too fast to read are counted, and do not hide a rare one.
func TestBusyParent(t *testing.T) {
	c := startCluster(t, 1)
	c.put("ann", "/rare", "")
	for i := range 400 {
		c.put("", fmt.Sprint("/busy/", i), "")
	}
	p := openPage(t, mouse, addressOf(c.via, "#/changes"))
	p.seeIn(".rows", "/rare")
	p.await("the busy parent is counted", func() bool {
		p.run(`Promise.all(Array.from({length: 100}, (_, i) => fetch("../okapi/v1/edit", {method: "POST", body: JSON.stringify({items: [{name: "/busy/" + i, value: ""}]})})))`)
		return evaluate[bool](p, `probe.text(".fast").includes("/busy") && probe.text(".rows").includes("/rare")`)
	})
}
