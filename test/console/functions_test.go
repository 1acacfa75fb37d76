package console

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/test/harness"
)

// visit is one use of a page. top is a znode with the items of addApp, for this visit alone.
type visit struct {
	*page
	c   *cluster
	top string
}

// TestEveryFunction uses each function once by mouse and once by keyboard, and checks what the cluster has after it.
// Without OKAPI_LONG it uses each function in one of the two ways.
func TestEveryFunction(t *testing.T) {
	c := startCluster(t, 3)
	c.addMany()
	startClients(t, c.Members...)
	for turn, d := range []device{mouse, keyboard} {
		for i, function := range []struct {
			name string
			use  func(v visit)
		}{
			{"tree and keys", browse}, {"many children", manyChildren}, {"search", search}, {"formats of values", formats},
			{"who changed it, and restore", whoChangedIt}, {"time line", timeLine}, {"another moment", anotherMoment},
			{"edit and undo", editAndUndo}, {"edit with a conflict", editWithConflict}, {"create, rename, copy, replace", createAndMove},
			{"remove and restore", removeAndRestore}, {"access list", accessList}, {"live changes", liveChanges},
			{"locks, sessions, leases, services", owners}, {"plots", plots}, {"members", members}, {"settings", settings},
			{"downloads", downloads}, {"filters", filters},
		} {
			if !effort.Long() && (effort.Offset(2)+turn+i)%2 == 1 {
				continue
			}
			t.Run(fmt.Sprint(d, "/", function.name), func(t *testing.T) {
				v := visit{c: c.in(t), top: fmt.Sprintf("/app/%s-%d", d, i)}
				v.c.addApp(v.top)
				v.page = openPage(t, d, addressOf(c.Members[0], ""))
				v.seeIn(".members", "n1", "n2", "n3")
				function.use(v)
			})
		}
	}
}

func browse(v visit) {
	v.useOr("Data", "2")
	for _, row := range []string{"app", filepath.Base(v.top), "gateway", "routes", "api"} {
		v.pick(row)
	}
	v.seeIn(".item", v.top+"/gateway/routes/api", "path: /api", "by bob from 127.0.0.1")
	v.useOr("Copy the name", "y")
	v.awaitScript(script("probe.copied === %s", v.top+"/gateway/routes/api"))
	v.useOr("Copy this view as a command", "c")
	v.awaitScript(script("probe.copied === %s", "okapi get "+v.top+"/gateway/routes/api --endpoints=http://"+v.c.Members[0].Client))
	v.useOr("Keys*", "z")
	for _, row := range []string{"/service/", "pg/", "leader"} {
		v.pick(row)
	}
	v.seeIn(".item", "pg-main-1", "has a lease")
	v.fill("Find keys by name", "job-0000012")
	v.seeIn(".names", "items were searched")
	v.pick("jobs/done/job-0000012")
	v.seeIn(".value", `"order": 12`)
}

func manyChildren(v visit) {
	v.open("/jobs/queue")
	v.seeIn(".item", "The first 200. More come as you scroll.")
	if v.device == keyboard {
		v.reach("Children")
	}
	v.await("more children come", func() bool {
		if v.device == keyboard {
			v.press(kb.End)
		} else {
			v.run("document.querySelector('.table-box').scrollTop += 3000")
		}
		return evaluate[bool](v.page, "document.querySelector('.item table').ariaRowCount > 600")
	})
	if rows := evaluate[int](v.page, "document.querySelectorAll('tr').length"); rows > 60 {
		v.t.Errorf("the page has %d rows, want only those in view", rows)
	}
	last := fmt.Sprintf("job-%07d", *znodes-1)
	v.fill("Names like *.json", last)
	v.use(last)
	v.seeIn(".tree [aria-selected=true]", last)
	v.seeIn(".value", fmt.Sprint(`"order": `, *znodes-1))
}

func search(v visit) {
	word := "needle of " + string(v.device)
	v.c.put("", v.top+"/haystack", "first line\nwith a "+word+" in it\n")
	v.fill("Search or go to a name", "not anywhere")
	v.see("Nothing has “not anywhere” in its name or value.", "items were searched.")
	v.fill("Search or go to a name", "NEEDLE of "+string(v.device))
	v.seeIn(".hits", "with a "+word+" in it")
	v.choose(v.top + "/haystack*")
	v.seeIn(".value", "first line")
}

func formats(v visit) {
	v.open(v.top + "/flags")
	v.seeIn(".value", `4 "id": 12345678901234567890`, `"empty": []`)
	v.useOr("Text", "v")
	v.seeIn(".value", `1 {"checkout":{"on":true`)
	v.useOr("Hex", "v")
	v.seeIn(".value", "0000 7b 22 63 68")
	v.open(v.top + "/packed")
	v.seeIn(".value", "level: debug")
	v.open(v.top + "/keystore.p12")
	v.seeIn(".value", "30 82 0b 4a ff")
	v.open("key:/registry/configmaps/shop/web")
	v.seeIn(".value", "kind: ConfigMap", "colour: violet")
}

func whoChangedIt(v visit) {
	v.open(v.top + "/config")
	v.awaitScript(`[...document.querySelectorAll(".value-line")].some((line) => /^bob, .*timeout: 3s$/.test(line.textContent))`)
	v.use("ann, *")
	v.seeIn(".entries", "ann changed 1 line", "refresh: 30s → 1s")
	v.seeIn(".comparison del", "refresh: 30s")
	v.useOr("Restore…", "r")
	v.seeIn(".preview ins", "refresh: 30s")
	v.c.want(v.top+"/config", annsConfig)
	v.use("Restore on prod-eu")
	v.see("Restored on prod-eu.")
	v.c.want(v.top+"/config", bobsConfig)
	v.useOr("Undo", "u")
	v.use("Undo on prod-eu")
	v.seeIn(".value", "refresh: 1s")
	v.c.want(v.top+"/config", annsConfig)
}

func timeLine(v visit) {
	v.open(v.top)
	v.useOr("History", "h")
	v.seeIn(".comparison", "config changed", "refresh: 1s")
	v.seeNo(".comparison", "timeout: 5s")
	const lastMark = "[...document.querySelectorAll('.time-line .mark')].pop().style.left"
	place := evaluate[string](v.page, lastMark)
	if v.device == mouse {
		x, y := v.pointOf("Earlier moment")
		left := evaluate[float64](v.page, "document.querySelector('.time-line').getBoundingClientRect().x")
		v.do(chromedp.DragAndDropXY(x, y, left+1, y, 4))
	} else {
		v.reach("Earlier moment")
		v.press(kb.ArrowLeft)
		v.seeIn(".comparison del", "timeout: 5s")
		v.press(kb.Home)
	}
	v.seeIn(".comparison", "before", "gateway/routes/api created")
	if now := evaluate[string](v.page, lastMark); now != place {
		v.t.Errorf("a mark has moved from %s to %s without a new change", place, now)
	}
	v.useOr("bob changed*", "[")
	v.seeIn(".comparison ins", "timeout: 3s")
	v.seeNo(".comparison", "refresh: 1s")
}

func anotherMoment(v visit) {
	v.open(v.top + "/config")
	v.seeIn(".value", "refresh: 1s")
	revision := v.c.revisionOf(v.top + "/config")
	v.c.put("", v.top+"/later", "")
	v.useOr("Now", "t")
	v.fill("A time in*", fmt.Sprint("rev ", revision-1))
	v.use("Go there")
	v.see("Nothing can be changed here, only restored.")
	v.seeIn(".value", "refresh: 30s")
	v.seeIn(".tree", "keystore.p12")
	v.seeNo(".tree", "later")
	v.useOr("Changes", "3")
	v.seeIn(".rows tbody tr:nth-child(2)", v.top+"/config", "timeout: 5s → 3s")
	v.useOr("Data", "2")
	v.useOr("Restore this…", "r")
	v.seeIn(".preview ins", "refresh: 30s")
	v.useOr("Cancel", kb.Escape)
	v.useOr("Back to now", "n")
	v.seeIn(".value", "refresh: 1s")
	v.seeIn(".tree", "later")
}

// save saves the text of the editor.
func (p *page) save() {
	p.t.Helper()
	if p.device == mouse {
		p.use("Save to*")
		return
	}
	p.awaitScript(`probe.find("Save to*")`)
	p.reach("Your text")
	p.pressWithControl(kb.Enter)
}

func editAndUndo(v visit) {
	v.c.put("", v.top+"/windows.ini", "a=1\r\nb=2\r\n")
	v.open(v.top + "/windows.ini")
	v.useOr("Edit", "e")
	v.fill("Your text", "a=1\nb=3\n")
	v.seeIn(".editor del", "b=2")
	v.save()
	v.see("Saved to prod-eu.")
	v.c.want(v.top+"/windows.ini", "a=1\r\nb=3\r\n")
	v.useOr("Undo", "u")
	v.see("Undone on prod-eu.")
	v.c.want(v.top+"/windows.ini", "a=1\r\nb=2\r\n")
}

func editWithConflict(v visit) {
	name := v.top + "/plain"
	v.c.put("", name, config)
	v.open(name)
	v.useOr("Edit", "e")
	v.fill("Your text", configWith("pool: 20", "pool: 40"))
	v.c.put("bob", name, configWith("workers: 4", "workers: 12"))
	v.see("bob has changed this", "workers: 4 → 12", "your text is kept")
	v.use("Add that change to yours")
	v.save()
	v.see("Saved to prod-eu.")
	v.c.want(name, configWith("pool: 20", "pool: 40", "workers: 4", "workers: 12"))
}

// fromMenu chooses an entry of the item's menu.
func (p *page) fromMenu(entry string) {
	p.t.Helper()
	p.useOr("More actions", "m")
	p.use(entry)
}

func createAndMove(v visit) {
	v.open(v.top)
	v.useOr("New…", "a")
	v.fill("Name", v.top+"/new/child")
	v.fill("Value", "hello")
	v.use("Create on prod-eu")
	v.seeIn(".value", "hello")
	v.fromMenu("Rename or move it…")
	v.fill("New name", v.top+"/config")
	v.see("exists already")
	v.fill("New name", v.top+"/renamed")
	v.use("Move on prod-eu")
	v.seeIn(".item", "/renamed", "hello")
	v.fromMenu("Copy it…")
	v.fill("New name", v.top+"/copy")
	v.use("Copy on prod-eu")
	v.seeIn(".item", "/copy", "hello")
	file := filepath.Join(v.t.TempDir(), "value")
	v.must(os.WriteFile(file, []byte("\x00\xff"), 0o644))
	v.fromMenu("Replace its value by a file…")
	v.do(chromedp.SetUploadFiles("input[type=file]", []string{file}))
	v.use("Save to prod-eu")
	v.seeIn(".value", "00 ff")
	for name, value := range map[string]string{"/new/child": absent, "/renamed": "hello", "/copy": "\x00\xff"} {
		v.c.want(v.top+name, value)
	}
}

func removeAndRestore(v visit) {
	var many []object
	for i := range 1500 {
		many = append(many, object{"name": fmt.Sprint(v.top, "/gateway/old/", i), "value": "x"})
	}
	v.c.edit("", many...)
	v.open(v.top + "/gateway")
	v.fromMenu("Remove it…")
	v.see("Remove 1,504 from prod-eu", "Type gateway to go on")
	if evaluate[bool](v.page, `!!probe.find("Remove 1,504*")`) {
		v.t.Fatal("so many items can be removed without typing their name")
	}
	v.fill("Type gateway to go on", "gateway")
	v.use("Remove 1,504 from prod-eu")
	v.seeIn(".item", "was removed")
	v.seeIn(".tree", "gateway removed")
	v.c.want(v.top+"/gateway/old/0", absent)
	v.useOr("Restore it…", "r")
	v.see("To create: 1,504.")
	v.fill("Type gateway to go on", "gateway")
	v.use("Restore on prod-eu")
	v.see("Restored on prod-eu.")
	v.c.want(v.top+"/gateway/old/0", "x")
	v.c.want(v.top+"/gateway/routes/api", "path: /api\n")
}

func accessList(v visit) {
	v.open(v.top + "/flags")
	v.use("Access")
	v.use("Change the ACL…")
	v.fill("One entry in each line*", "ip:127.0.0.1:cdrwa\nip:10.0.0.0/8:r")
	v.use("Save to prod-eu")
	v.seeIn(".access", "10.0.0.0/8 read")
	v.fill("Check for a ZooKeeper identity", "ip:10.0.0.7")
	v.seeIn(".access", "read yes the entry ip:10.0.0.0/8", "write no The ACL does not allow it.")

	v.c.edit("ann", object{"name": v.top + "/secret", "value": "opened", "acl": []object{{"scheme": "auth", "id": "", "perms": "cdrwa"}}})
	v.open(v.top + "/secret")
	v.seeIn(".item", "You may not read this.")
	v.use("Use a ZooKeeper user…")
	v.fill("Name", "ann")
	v.fill("Password", "secret")
	v.use("Use")
	v.seeIn(".value", "opened")
}

func liveChanges(v visit) {
	v.useOr("Changes", "3")
	v.fill("Only below a name", v.top)
	v.press(kb.Enter)
	v.seeIn(".status-line", "okapi watch -r "+v.top)
	v.c.put("bob", v.top+"/config", config)
	v.seeIn(".rows", "timeout: 3s → 5s")
	v.useOr("Pause", " ")
	v.c.put("bob", v.top+"/quiet", "")
	v.see("Resume (1 new)")
	v.seeNo(".rows", "/quiet")
	v.useOr("Resume*", " ")
	v.seeIn(".rows", "/quiet")
	v.use("Undo the change of " + v.top + "/config")
	v.seeIn(".preview ins", "refresh: 1s")
	v.use("Undo on prod-eu")
	v.see("Restored on prod-eu.")
	v.c.want(v.top+"/config", annsConfig)
	v.use("bob 127.0.0.1")
	v.seeNo(".rows", "ci-deploy")
	v.seeIn(".rows", "/quiet")
}

func owners(v visit) {
	v.useOr("Locks", "5")
	v.use("/locks/migration")
	v.seeIn(".details", "kazoo lock", "Who orders-1", "1 orders-2", "2 orders-3")
	v.use("orders-1")
	v.seeIn(".details", "It is alive.", "Holds /locks/migration", "__lock__0000000000", "Connected to n")
	v.use("etcd leases*")
	v.seeIn(".details", "7587c9d1", "key:/service/pg/leader")
	v.useOr("Services", "6")
	v.use("org.acme.Pay")
	v.see("3 of 3 up")
	v.seeIn(".details", "10.0.0.2:20880")
}

func plots(v visit) {
	v.awaitScript(`document.querySelector(".plot .main")`)
	if v.device == mouse {
		box := evaluate[struct{ Right, Top float64 }](v.page, "document.querySelector('.plot').getBoundingClientRect().toJSON()")
		v.do(chromedp.MouseClickXY(box.Right-1, box.Top+30))
	} else {
		v.reach("Plots*")
		v.press(kb.ArrowRight, kb.Enter)
	}
	v.see("You see ", "Back to now")
	v.seeIn(".rows", "created")
}

func members(v visit) {
	next := v.c.Others(v.c.Leader())[0]
	v.use("Actions for " + next.Name)
	v.use("Make it the leader…")
	v.use("Move the leader of prod-eu")
	v.seeIn(".members", next.Name+" leader")

	peer := "http://" + harness.FreeAddress(v.t)
	v.c.post("", "/okapi/v1/members", object{"changes": []object{{"action": "add", "role": "learner", "peer_urls": []string{peer}}}})
	v.see("was added and has not started yet", "okapi member remove")
	v.use("Actions for " + peer)
	v.use("Remove it from the cluster…")
	v.fill("Type*", peer)
	v.use("Remove from prod-eu")
	v.seeNo(".members", peer)
}

func settings(v visit) {
	v.use("Dark")
	v.awaitScript(`getComputedStyle(document.body).backgroundColor === "rgb(18, 19, 22)"`)
	v.useOr("Keyboard", "?")
	v.see("Earlier, later change")
	v.useOr("Close", kb.Escape)
	v.use("\u4e2d\u6587") // Chinese
	v.do(chromedp.Reload())
	v.seeIn(".members", "\u9886\u5bfc\u8005") // leader
}

func downloads(v visit) {
	v.open(v.top + "/config")
	v.fromMenu("Save its value as a file")
	v.awaitScript(script("probe.saved === %s", annsConfig))
	v.fromMenu("Show its live changes")
	v.seeIn(".rows", "refresh: 30s → 1s")
	v.use("Export")
	v.awaitScript(`probe.saved.split("\n").length === 4 && probe.saved.includes('"by":"digest:ann from 127.0.0.1"')`)
}

func filters(v visit) {
	v.visit("#/changes/locks")
	v.seeIn(".rows", "__lock__")
	v.use("Hide ephemeral")
	v.seeNo(".rows", "__lock__")
	v.useOr("Locks", "5")
	v.seeIn(".rows", "key:/service/pg/leader")
	v.use("With waiting clients*")
	v.seeNo(".rows", "key:/service/pg/leader")
	v.useOr("Sessions", "4")
	v.seeIn(".rows", "orders-1")
	v.fill("Name, address or znode", "orders-3")
	v.seeNo(".rows", "orders-1")
	v.seeIn(".rows", "orders-3")
}

// TestBackup saves a backup. It has a cluster of its own, because one znode that the user may not read forbids that.
func TestBackup(t *testing.T) {
	c := startCluster(t, 1)
	for _, d := range []device{mouse, keyboard} {
		p := openPage(t, d, addressOf(c.via, ""))
		p.use("Save a backup…")
		p.use("Save the backup")
		p.see("The backup has ")
		p.awaitScript("probe.saved?.length > 100")
	}
}
