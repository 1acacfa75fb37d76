package console

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// okapi runs a command of okapi as the user root.
func (c *cluster) okapi(words string) {
	c.t.Helper()
	if answer := tools.RunOkapi(c.t, append(strings.Fields(words), "--endpoints", c.via.Client, "--user", "root:secret")...); answer.Failed() {
		c.t.Fatalf("okapi %s: %v", words, answer)
	}
}

// enableAuthentication adds root, and ann, who may read and write the keys below shop/.
func (c *cluster) enableAuthentication() {
	c.t.Helper()
	for _, name := range []string{"root", "ann"} {
		c.post("", "/v3/auth/user/add", object{"name": name, "password": "secret"})
	}
	for user, role := range map[string]string{"root": "root", "ann": "developers"} {
		c.post("", "/v3/auth/role/add", object{"name": role})
		c.post("", "/v3/auth/user/grant", object{"user": user, "role": role})
	}
	c.post("", "/v3/auth/role/grant", object{"name": "developers", "perm": object{"permType": "READWRITE", "key": []byte("shop/"), "range_end": []byte("shop0")}})
	c.post("", "/v3/auth/enable", object{})
}

// changePassword gives a user a new password, which ends that user's tokens.
func (c *cluster) changePassword(user, password string) {
	c.t.Helper()
	cmd := exec.Command(tools.Okapi, "user", "passwd", user, "--endpoints", c.via.Client, "--user", "root:secret")
	cmd.Stdin = strings.NewReader(password + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %v: %s", cmd.Args, err, out)
	}
}

func (p *page) logIn(name, password string) {
	p.t.Helper()
	p.fill("Name", name)
	p.fill("Password", password)
	p.use("Log in")
}

// TestLogin: the page asks for a login, shows each user what that user may see, and keeps a text when the token ends.
func TestLogin(t *testing.T) {
	c := startCluster(t, 3, "--bcrypt-cost=4")
	c.put("", "key:shop/colour", "red")
	c.put("", "key:vault/key", "hidden")
	c.enableAuthentication()

	p := openPage(t, keyboard, addressOf(c.Members[0], "#/data/key:shop/colour"))
	p.see("Log in to prod-eu")
	checkAccessibility(p, "login")
	p.logIn("ann", "wrong")
	p.see("This name and password do not match.")
	p.logIn("ann", "secret")
	p.seeIn(".value", "red")
	if kept := evaluate[string](p, "document.cookie + JSON.stringify(localStorage)"); kept != "{}" {
		t.Errorf("the browser has stored %s for other tabs, want nothing", kept)
	}
	p.do(chromedp.Reload())
	p.seeIn(".value", "red")
	p.open("key:vault/key")
	p.seeIn(".item", "You may not read this.", "You are ann.")
	p.useOr("Cluster", "1")
	p.see("You need the role okapi-monitor to see this.", "okapi user grant-role ann okapi-monitor")

	p.open("key:shop/colour")
	p.useOr("Edit", "e")
	p.fill("Your text", "green")
	c.changePassword("ann", "changed")
	p.save()
	p.see("Your login has ended. What you typed is kept.")
	p.logIn("ann", "changed")
	p.seeIn("textarea", "green")
	p.save()
	p.see("Saved to prod-eu.")

	root := openPage(t, mouse, addressOf(c.Members[1], "#/data/key:shop/colour?tab=access"))
	root.logIn("root", "secret")
	root.seeIn(".access", "developers read, write")
	root.fill("Check for another user", "nobody")
	root.seeIn(".access [role=alert]", "nobody")
	root.use("Cluster")
	root.see("All is well.")
	root.use("root")
	root.run("void (navigation.onnavigate = (event) => event.preventDefault())") // The page would go away under the click.
	root.use("Log out")
	root.do(chromedp.Reload())
	root.see("Log in to prod-eu")
}

// TestUserWithPrefixes: the page and the commands start at what a user may read, and show nothing else.
func TestUserWithPrefixes(t *testing.T) {
	c := startCluster(t, 1, "--bcrypt-cost=4")
	for _, name := range []string{"key:shop/colour", "key:shop/a/b", "key:shop0", "key:vault/key", "key:x/1", "key:x/2vault", "key:x/3", "/teams/shop/size", "/teams/vault"} {
		c.put("", name, "red")
	}
	c.enableAuthentication()
	for _, keys := range []string{"key:x/1", "key:x/3", "key:/zk/teams/shop/ --prefix"} {
		c.okapi("role grant-permission developers read " + keys)
	}
	for words, want := range map[string]string{
		"ls key:":           "shop/ x/",
		"ls -r key:":        "shop/a/b shop/colour x/1 x/3",
		"ls -r /":           "teams/shop/size",
		"tree key:":         "colour",
		"grep red key:":     "key:shop/colour",
		"find key: -o json": "} ]",
		"export -r key:":    "shop/colour",
	} {
		got := tools.RunOkapi(t, append(strings.Fields(words), "--endpoints", c.via.Client, "--user", "ann:secret")...)
		out := strings.Join(strings.Fields(got.Out), " ")
		if !strings.Contains(out, want) || strings.Contains(out, "vault") || !strings.Contains(got.Messages, "you may read only") || !got.Failed() {
			t.Errorf("okapi %s: %v, want %q and the note that it is a part", words, got, want)
		}
	}
	p := openPage(t, mouse, addressOf(c.via, ""))
	p.logIn("ann", "secret")
	p.seeIn(".item", "colour")
	p.seeIn(".tree", "shop/", "x/")
	p.savePictures("prefixes")
	p.visit("#/data/teams/shop/size")
	p.seeIn(".tree", "teams", "shop", "size")
	p.fill("Search or go to a name", "red")
	p.seeIn(".hits", "shop/colour", "/teams/shop/size")
	p.seeNo("", "vault")
	p.visit("#/changes")
	p.seeIn(".rows", "shop/colour")
}
