package kerberos

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// Naming configures the names that principals have in access lists (org.apache.zookeeper.server.auth.KerberosName). The
// zero value is for a ZooKeeper without settings: each principal has its own name.
type Naming struct {
	// ConfFile is the krb5.conf that names the default realm; empty for that of the system. If there is no such file,
	// the realm of the service is the default.
	ConfFile string
	// Rules shorten names, as in hadoop.security.auth_to_local. Empty means DEFAULT.
	Rules string
	// WithoutHost and WithoutRealm remove the host and the realm from names to which a rule applies.
	WithoutHost, WithoutRealm bool
}

// names has the parsed rules.
type names struct {
	Naming
	realm string
	rules []rule
}

// rule gives a short name to some principals. The zero value is DEFAULT: it applies to the default realm, and takes the
// first part.
type rule struct {
	// parts is the number of parts that the principal must have, without its realm. format makes a text of the parts,
	// and match must match this text.
	parts  int
	format string
	match  *regexp.Regexp
	// from is replaced by to in that text, once or everywhere. If it is nil, nothing is replaced.
	from       *regexp.Regexp
	to         string
	everywhere bool
}

var (
	ruleForm = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?)`)
	argument = regexp.MustCompile(`\$(\d*)`)
	group    = regexp.MustCompile(`\$(\d)`)
)

// compile parses the rules.
func (n Naming) compile(realm string) (*names, error) {
	out := &names{Naming: n, realm: realm}
	for rest := strings.TrimSpace(cmp.Or(n.Rules, "DEFAULT")); rest != ""; {
		found := ruleForm.FindStringSubmatch(rest)
		if found == nil {
			return nil, fmt.Errorf("there is no rule for Kerberos names in %q: write DEFAULT, or one like RULE:[1:$1@$0](.*@EXAMPLE.COM)s/@.*//", rest)
		}
		r, err := parseRule(found)
		if err != nil {
			return nil, fmt.Errorf("the rule %s for Kerberos names: %w", strings.TrimSpace(found[0]), err)
		}
		out.rules, rest = append(out.rules, r), rest[len(found[0]):]
	}
	return out, nil
}

// parseRule makes a rule from the match of ruleForm.
func parseRule(found []string) (r rule, err error) {
	if found[1] != "" {
		return r, nil
	}
	r.format, r.to, r.everywhere = found[3], found[6], found[7] != ""
	if r.parts, err = strconv.Atoi(found[2]); err != nil || r.parts == 0 {
		return r, fmt.Errorf("%s is not a number of parts: use 1 or 2", found[2])
	}
	for _, a := range argument.FindAllStringSubmatch(r.format, -1) {
		if i, err := strconv.Atoi(a[1]); err != nil || i > r.parts {
			return r, fmt.Errorf("%s does not stand for a part: $0 is the realm, $1 the first part", a[0])
		}
	}
	if found[4] != "" {
		if r.match, err = regexp.Compile(`\A(?:` + found[4] + `)\z`); err != nil {
			return r, err
		}
	}
	if found[5] == "" {
		return r, nil
	}
	if r.from, err = regexp.Compile(found[5]); err != nil {
		return r, err
	}
	for _, g := range group.FindAllStringSubmatch(r.to, -1) {
		if i, _ := strconv.Atoi(g[1]); i > r.from.NumSubexp() { // Otherwise, many principals would get the same name.
			return r, fmt.Errorf("%s stands for nothing: there is no such group in %s", g[0], found[5])
		}
	}
	r.to = group.ReplaceAllString(r.to, "$${$1}") // as Java reads it: $1a is the first group and an a
	return r, nil
}

// nameOf returns the name that a client has in access lists.
//
// If no rule applies, ZooKeeper takes the name that the client sends itself. ZooKeeper's clients send their principal,
// so here the name is always the principal. So no client can take the name of another one.
func (n *names) nameOf(p principal) (string, error) {
	if !p.isPlain() {
		return "", errName
	}
	name, ok := n.shorten(p)
	if !ok {
		return p.String(), nil
	}
	if len(p.parts) == 2 && !n.WithoutHost {
		name += "/" + p.parts[1]
	}
	if !n.WithoutRealm {
		name += "@" + p.realm
	}
	if name == "" {
		return "", errName
	}
	return name, nil
}

// shorten applies the first rule that fits.
func (n *names) shorten(p principal) (string, bool) {
	for i := range n.rules {
		if short, fits := n.rules[i].apply(p, n.realm); fits {
			return short, !strings.ContainsAny(short, "/@")
		}
	}
	return "", false
}

func (r *rule) apply(p principal, defaultRealm string) (string, bool) {
	if r.parts == 0 {
		return p.parts[0], p.realm == defaultRealm
	}
	if r.parts != len(p.parts) {
		return "", false
	}
	text := argument.ReplaceAllStringFunc(r.format, func(a string) string {
		if i, _ := strconv.Atoi(a[1:]); i > 0 { // parseRule has checked it
			return p.parts[i-1]
		}
		return p.realm
	})
	if r.match != nil && !r.match.MatchString(text) {
		return "", false
	}
	return r.replace(text), true
}

// replace applies s/from/to/.
func (r *rule) replace(text string) string {
	if r.from == nil {
		return text
	}
	var out strings.Builder
	end := 0
	for _, at := range r.from.FindAllStringSubmatchIndex(text, -1) {
		out.WriteString(text[end:at[0]])
		out.Write(r.from.ExpandString(nil, r.to, text, at))
		if end = at[1]; !r.everywhere {
			break
		}
	}
	return out.String() + text[end:]
}

// systemConf is where Java looks for krb5.conf on Linux.
const systemConf = "/etc/krb5.conf"

// defaultRealm returns the realm that krb5.conf names; empty if there is none. It does not read included files.
func (n Naming) defaultRealm() (string, error) {
	content, err := os.ReadFile(cmp.Or(n.ConfFile, systemConf))
	switch {
	case err != nil && n.ConfFile != "":
		return "", fmt.Errorf("krb5.conf: %w: name a file that this user can read", err)
	case err != nil:
		return "", nil
	}
	section := ""
	for lines := bufio.NewScanner(bytes.NewReader(content)); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if strings.HasPrefix(line, "[") {
			section = line
		}
		if key, value, _ := strings.Cut(line, "="); section == "[libdefaults]" && strings.TrimSpace(key) == "default_realm" {
			return strings.TrimSpace(value), nil
		}
	}
	return "", nil
}
