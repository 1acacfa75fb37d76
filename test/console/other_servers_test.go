package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// openThroughCommand runs okapi console, and opens the address that it prints.
func openThroughCommand(t *testing.T, endpoints string, flags ...string) *page {
	t.Helper()
	t.Setenv("HOME", t.TempDir()) // for the contexts
	return openPage(t, mouse, startProgram(t, tools.Okapi, append([]string{"console", "--endpoints", endpoints}, flags...)...))
}

func put(t *testing.T, endpoint, name, value string) {
	t.Helper()
	if answer := tools.RunOkapi(t, "put", name, value, "--endpoints", endpoint); answer.Failed() {
		t.Fatal(answer)
	}
}

func want(t *testing.T, endpoint, name, value string) {
	t.Helper()
	if answer := tools.RunOkapi(t, "get", name, "--endpoints", endpoint); answer.Out != value {
		t.Fatalf("%s at %s: %v, want %q", name, endpoint, answer, value)
	}
}

// editAndWatch uses what every kind of server has: it edits the item that is open, searches, and sees a change.
func editAndWatch(p *page, endpoint, name string) {
	p.t.Helper()
	p.open(name)
	p.use("Edit")
	p.fill("Your text", "violet")
	p.save()
	p.see("Saved to ")
	want(p.t, endpoint, name, "violet")
	p.fill("Search or go to a name", "viol")
	p.seeIn(".hits", name, "items were searched")
	p.use("Changes")
	p.await("a change appears", func() bool {
		put(p.t, endpoint, name+"-new", "x") // The watch may not have begun before an earlier one.
		return evaluate[bool](p, script("probe.text('.rows').includes(%s)", name+"-new"))
	})
}

// TestCommand: okapi console reaches members that have no console, with the user of the command.
func TestCommand(t *testing.T) {
	c := startCluster(t, 3, "--console=false", "--bcrypt-cost=4")
	c.put("", "key:shop/colour", "red")
	c.enableAuthentication()
	openPage(t, mouse, addressOf(c.via, "")).see("the web console is off")
	p := openThroughCommand(t, c.Members[0].Client+","+c.Members[1].Client, "--user", "root:secret")
	p.see("All is well.", "3 members run")
	c.Members[0].Kill()
	p.see("One more failure stops the cluster")
	p.open("key:shop/colour")
	p.seeIn(".value", "red")
	address, _, _ := strings.Cut(evaluate[string](p, "location.href"), "#")
	openPage(t, mouse, address).see("open the whole address that okapi console has printed")
}

func startEtcd(t *testing.T) *harness.Member {
	t.Helper()
	harness.RequireEtcd(t, tools)
	etcd := harness.NewEtcd(t, tools)
	etcd.Start()
	etcd.WaitReady()
	return etcd
}

func TestPlainEtcd(t *testing.T) {
	etcd := startEtcd(t)
	put(t, etcd.Client, "key:shop/colour", "red")
	p := openThroughCommand(t, etcd.Client)
	p.see("is the only member", "This server keeps no rates.")
	editAndWatch(p, etcd.Client, "key:shop/colour")
	p.open("key:shop/colour")
	p.use("History")
	p.use("Restore…")
	p.use("Restore on*")
	p.see("Restored on")
	want(t, etcd.Client, "key:shop/colour", "red")
	p.use("Sessions")
	p.see("No etcd client has a lease.")
}

func TestPlainZooKeeper(t *testing.T) {
	zooKeeper := harness.NewZooKeeper(t, harness.RequireJars(t))
	zooKeeper.Start()
	zooKeeper.WaitReady()
	put(t, zooKeeper.ZooKeeper, "/shop/colour", "red")
	startClients(t, zooKeeper)
	p := openThroughCommand(t, zooKeeper.ZooKeeper)
	p.see("This server keeps no rates.")
	editAndWatch(p, zooKeeper.ZooKeeper, "/shop/colour")
	p.use("Locks")
	p.seeIn(".details", "Who orders-1")
	p.use("Sessions")
	p.seeIn(".rows", "127.0.0.1")
	p.use("Services")
	p.see("3 of 3 up")
	p.open("/shop")
	p.fromMenu("Remove it…")
	p.see("this cannot be undone")
	p.use("Remove 3 from*")
	p.seeIn(".item", "does not exist")
}

// editThroughFollower edits an item at a cluster that follows a server, and goes back to the view of the cluster.
func editThroughFollower(p *page, source, name string) {
	p.t.Helper()
	p.open(name)
	p.useOr("Edit", "e")
	p.fill("Your text", "green")
	p.save()
	p.see("Saved to prod-eu.")
	want(p.t, source, name, "green")
	p.useOr("Cluster*", "1")
}

// confirm types the name of the cluster, and presses the button of a dialog.
func (p *page) confirm(button string) {
	p.t.Helper()
	p.fill("Type prod-eu to go on", "prod-eu")
	p.use(button)
}

// TestTakeOverFromEtcd follows an etcd, takes over, and goes back.
func TestTakeOverFromEtcd(t *testing.T) {
	for _, d := range []device{mouse, keyboard} {
		t.Run(string(d), func(t *testing.T) {
			etcd := startEtcd(t)
			put(t, etcd.Client, "key:colour", "red")
			c := startCluster(t, 1, "--follow-etcd", "http://"+etcd.Client)
			p := openPage(t, d, addressOf(c.via, ""))
			p.see("Following a running etcd.", "The copy is complete")
			if d == mouse {
				checkAccessibility(p, "following")
			}
			if *pictures != "" {
				p.savePictures("follow")
			}
			editThroughFollower(p, etcd.Client, "key:colour")
			p.use("Take over…")
			p.confirm("Take over on prod-eu")
			p.see("The data belong to prod-eu now.", "This cluster has replaced the etcd")
			c.put("", "key:colour", "violet")
			want(t, etcd.Client, "key:colour", "green")
			p.use("Give the data back…")
			p.confirm("Give back from prod-eu")
			p.see("The data belong to the etcd again.")
			want(t, etcd.Client, "key:colour", "violet")
		})
	}
}

// TestTakeOverFromZooKeeper follows an ensemble. It takes over only when no client is left there.
func TestTakeOverFromZooKeeper(t *testing.T) {
	ensemble := harness.NewEnsemble(t, harness.RequireJars(t), 3)
	ensemble.Start()
	var peers []string
	for _, m := range ensemble.Members {
		peers = append(peers, m.Peer)
	}
	put(t, ensemble.Members[0].ZooKeeper, "/colour", "red")
	startClients(t, ensemble.Members...)
	c := startCluster(t, 1, append([]string{"--follow-zookeeper", strings.Join(peers, ",")}, harness.LikeZooKeeper...)...)
	p := openPage(t, mouse, addressOf(c.via, ""))
	p.see("Following a running ZooKeeper.", "Clients that are still connected there: 3")
	p.use("Locks")
	p.see(fmt.Sprint("Following ZooKeeper ", strings.Join(peers, ", ")), "orders-1")
	editThroughFollower(p, ensemble.Members[0].ZooKeeper, "/colour")
	p.use("Take over…")
	p.confirm("Take over on prod-eu")
	p.seeIn("dialog [role=alert]", "client")
	ensemble.Kill()
	p.await("the cluster takes over", func() bool {
		p.run(`probe.find("Take over on prod-eu")?.click()`) // It refuses until it has noticed that the servers are gone.
		return evaluate[bool](p, `probe.text().includes("The data belong to prod-eu now.")`)
	})
	c.put("", "/colour", "violet")
	p.see("Rollback")
}
