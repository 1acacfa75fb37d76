package console

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// onlyLoopback is an access list that lets the page in, and differs from that of the parent.
var onlyLoopback = []object{{"scheme": "ip", "id": "127.0.0.1", "perms": "cdrwa"}}

// wantOnlyLoopback checks that a znode has the access list onlyLoopback.
func (c *cluster) wantOnlyLoopback(name string) {
	c.t.Helper()
	var item struct{ ACL []struct{ Scheme, ID string } }
	_, answer := c.request("", "/okapi/v1/item?name="+url.QueryEscape(name), nil)
	if err := json.Unmarshal(answer, &item); err != nil || len(item.ACL) != 1 || item.ACL[0].ID != "127.0.0.1" {
		c.t.Errorf("%s is %s, want the access list ip:127.0.0.1", name, answer)
	}
}

// awaitAnswer waits until the dialog has closed, or says why it has not.
func (p *page) awaitAnswer() {
	p.t.Helper()
	p.awaitScript(`!document.querySelector("dialog[open]") || document.querySelector("dialog[open] [role=alert]")`)
}

// TestRemoveTakesOnlyWhatWasShown: items that come after the preview do not go unseen.
func TestRemoveTakesOnlyWhatWasShown(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "/a/old", "x")
	p := openPage(t, mouse, addressOf(c.via, "#/data/a"))
	p.fromMenu("Remove it…")
	p.pointOf("Remove 2 from prod-eu")
	var many []object
	for i := range 1500 {
		many = append(many, object{"name": fmt.Sprint("/a/new/", i), "value": "precious"})
	}
	c.edit("bob", many...)
	p.use("Remove 2 from prod-eu")
	p.awaitAnswer()
	c.want("/a/new/0", "precious")
}

// TestRestoreChangesOnlyWhatWasShown: a restore does not overwrite what somebody wrote after its preview.
func TestRestoreChangesOnlyWhatWasShown(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "/a/other", "old")
	c.put("", "/a/config", "good")
	c.put("", "/a/config", "bad")
	p := openPage(t, mouse, addressOf(c.via, "#/data/a?tab=history"))
	p.use("Restore…")
	p.see("To create: 0. To change: 1. To remove: 0.")
	c.put("bob", "/a/other", "precious")
	p.use("Restore on prod-eu")
	p.awaitAnswer()
	c.want("/a/other", "precious")
}

// TestUndoOfTransactionLeavesOthers: the undo of a command with two items leaves later changes of other items.
func TestUndoOfTransactionLeavesOthers(t *testing.T) {
	c := startCluster(t, 1)
	c.edit("", object{"name": "key:a", "value": "1"}, object{"name": "key:bb", "value": "1"})
	c.put("bob", "key:unrelated", "precious")
	p := openPage(t, mouse, addressOf(c.via, "#/changes"))
	p.use("Undo the change of key:a")
	p.awaitScript(`document.querySelector("dialog[open] .preview")`)
	p.run(`document.querySelector("dialog[open] .button.past").click()`)
	p.awaitAnswer()
	c.want("key:a", absent)
	c.want("key:unrelated", "precious")
}

// TestAccessListComesBack: each way to bring a removed znode back gives it its own access list, not that of its parent.
func TestAccessListComesBack(t *testing.T) {
	c := startCluster(t, 1)
	t.Run("undo in the changes", func(t *testing.T) {
		c := c.in(t)
		c.edit("", object{"name": "/a", "value": "secret", "acl": onlyLoopback})
		c.edit("", object{"name": "/a", "remove": true})
		p := openPage(t, mouse, addressOf(c.via, "#/changes"))
		p.use("Undo the change of /a")
		p.use("Undo on prod-eu")
		p.see("Restored on prod-eu.")
		c.wantOnlyLoopback("/a")
	})
	t.Run("undo after remove", func(t *testing.T) {
		c := c.in(t)
		c.put("", "/b", "secret")
		c.edit("", object{"name": "/b", "keep_value": true, "acl": onlyLoopback})
		p := openPage(t, mouse, addressOf(c.via, "#/data/b"))
		p.fromMenu("Remove it…")
		p.use("Remove 1 from prod-eu")
		p.use("Undo")
		p.use("Undo on prod-eu")
		p.see("Restored on prod-eu.")
		c.wantOnlyLoopback("/b")
	})
	t.Run("create it again", func(t *testing.T) {
		c := c.in(t)
		c.edit("", object{"name": "/c", "value": "secret", "acl": onlyLoopback})
		p := openPage(t, mouse, addressOf(c.via, "#/data/c?tab=edit"))
		p.fill("Your text", "new secret")
		c.edit("", object{"name": "/c", "remove": true})
		p.use("Create it again")
		p.save()
		p.see("Saved to prod-eu.")
		c.wantOnlyLoopback("/c")
	})
	t.Run("undo of a restore", func(t *testing.T) {
		c := c.in(t)
		c.put("", "/d", "secret")
		c.edit("", object{"name": "/d", "keep_value": true, "acl": onlyLoopback})
		p := openPage(t, mouse, addressOf(c.via, "#/data/d?tab=history"))
		p.use("Restore…")
		p.use("Restore on prod-eu")
		p.use("Undo")
		p.use("Undo on prod-eu")
		p.awaitAnswer()
		c.wantOnlyLoopback("/d")
	})
}

// TestRemoveOfFolder removes the keys of a folder and brings them back. A key whose name only begins alike stays.
func TestRemoveOfFolder(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "key:a/x", "1")
	c.put("", "key:ab", "neighbour")
	p := openPage(t, mouse, addressOf(c.via, "#/data/key:a"))
	p.fromMenu("Remove it…")
	p.use("Remove 1 from prod-eu")
	p.use("Undo")
	p.use("Undo on prod-eu")
	p.see("Restored on prod-eu.")
	c.want("key:a/x", "1")
	c.want("key:ab", "neighbour")
}

// TestUndoWritesNoMaskedDigest: a user who sees only digest:ann:x does not make that the entry, which locks ann out.
func TestUndoWritesNoMaskedDigest(t *testing.T) {
	c := startCluster(t, 1)
	c.edit("ann", object{"name": "/a", "value": "x", "acl": []object{{"scheme": "auth", "id": "", "perms": "cdrwa"}, {"scheme": "world", "id": "anyone", "perms": "r"}}})
	c.edit("", object{"name": "/a", "remove": true})
	p := openPage(t, mouse, addressOf(c.via, "#/changes"))
	p.use("Undo the change of /a")
	p.use("Undo on prod-eu")
	p.awaitAnswer()
	c.put("ann", "/a", "still mine")
}

// TestHistoryOnTheDisk: who changed a value, and what it was before, is shown also when only the disk has that.
func TestHistoryOnTheDisk(t *testing.T) {
	c := startCluster(t, 1, "--tree-history=1s")
	c.addApp("/app")
	waittest.Eventually(t, "the memory has lost the change of bob", func() string {
		c.put("", "/other", "")
		if _, log := c.request("", "/okapi/v1/log?name=/app/config&search=memory", nil); strings.Contains(string(log), "digest:bob") {
			return "it has not"
		}
		return ""
	})
	p := openPage(t, mouse, addressOf(c.via, "#/data/app/config"))
	p.use("See what changed")
	p.seeIn(".entries", "ann changed 1 line", "bob changed 1 line", "timeout: 5s → 3s")
	p.use("Restore…")
	p.use("Restore on prod-eu")
	p.see("Restored on prod-eu.")
	c.want("/app/config", bobsConfig)
}
