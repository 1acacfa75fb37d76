package console

import (
	"syscall"
	"testing"
)

// TestMemberFails: while its member hangs, the page says so, names the others, and keeps a text that is being edited.
func TestMemberFails(t *testing.T) {
	c := startCluster(t, 3)
	c.addApp("/app")
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	p := openPage(t, mouse, addressOf(n1, "#/data/app/config?tab=edit"))
	p.fill("Your text", "typed before the failure")

	n1.Signal(syscall.SIGSTOP) // It hangs: its connections stay open.
	p.see("No member answers at this address.", "Try another member: n")
	n2.Kill()
	n3.Kill()
	n1.Signal(syscall.SIGCONT)
	p.see("There is no leader, so nothing can be written.", "You see what n1 has")
	p.visit("#/data/app/flags")
	p.seeIn(".value", "checkout")
	p.visit("#/data/app/config?tab=edit")
	c.Start()
	p.seeNo("", "There is no leader")
	p.seeIn("textarea", "typed before the failure")
	p.save()
	p.see("Saved to prod-eu.")
	c.want("/app/config", "typed before the failure")
}

// TestLostAnswer loses the answer to a save. The page looks whether the value is there, and writes it only once.
func TestLostAnswer(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "/a", "old")
	p := openPage(t, mouse, addressOf(c.via, "#/data/a?tab=edit"))
	p.fill("Your text", "new")
	p.run(`probe.loseAnswerOf = "/edit"`)
	p.save()
	p.see("Saved to prod-eu.", "Version 1")
	c.want("/a", "new")
}

// TestSaveCompares: a change that the page has not heard of yet is not overwritten.
func TestSaveCompares(t *testing.T) {
	c := startCluster(t, 1)
	c.put("", "/a", "old")
	p := openPage(t, mouse, addressOf(c.via, "#/data/a?tab=edit"))
	p.fill("Your text", "mine")
	p.run("probe.hide(true)") // The page does not watch then.
	p.awaitScript("probe.open.size === 0")
	c.put("bob", "/a", "theirs")
	p.save()
	p.see("bob has changed this", "old → theirs")
	c.want("/a", "theirs")
	p.use("Keep only your text")
	p.save()
	p.see("Saved to prod-eu.")
	c.want("/a", "mine")
}
