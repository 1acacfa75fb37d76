package auth

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/auth/kerberos"
)

// The names that a ZooKeeper server looks for in its JAAS file (org.apache.zookeeper.server.ServerCnxnFactory,
// configureSaslLogin).
const (
	jaasModule     = "org.apache.zookeeper.server.auth.DigestLoginModule"
	jaasUser       = "user_"
	kerberosModule = "com.sun.security.auth.module.Krb5LoginModule"
)

// JAAS names the section of a JAAS file in which a ZooKeeper server has its SASL users, usually Server. Naming is for
// users with Kerberos tickets.
type JAAS struct {
	File, Section string
	// Passwords has users and their passwords. They count if there is no File.
	Passwords map[string]string
	kerberos.Naming
}

// Read reads the users from the section:
//
//	Server {
//	    org.apache.zookeeper.server.auth.DigestLoginModule required
//	    user_ann="secret"
//	    user_bob="secret, too";
//	};
//
// For Kerberos, the section has the key for reading their tickets:
//
//	Server {
//	    com.sun.security.auth.module.Krb5LoginModule required
//	    useKeyTab=true keyTab="/etc/zookeeper.keytab" storeKey=true useTicketCache=false
//	    principal="zookeeper/zk1.example.com@EXAMPLE.COM";
//	};
//
// Read ignores other sections. If the section is missing, or there is no file, no client can log in, and Read returns
// nil. An error is one line that says what is wrong and what to do. It contains no password.
func (j JAAS) Read() (*Accounts, error) {
	if j.File == "" {
		if len(j.Passwords) == 0 {
			return nil, nil
		}
		return &Accounts{passwords: j.Passwords, realm: zooKeeperRealm, service: zooKeeperService}, nil
	}
	content, err := os.ReadFile(j.File)
	if err != nil {
		return nil, fmt.Errorf("%w: name a file that this user can read", err)
	}
	a, err := j.accountsOf(string(content))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", j.File, err)
	}
	return a, nil
}

// accountsOf reads the users from the content of the file.
func (j JAAS) accountsOf(content string) (*Accounts, error) {
	content = strings.TrimPrefix(content, "\ufeff")
	if !utf8.ValidString(content) {
		return nil, errors.New("the file is not in UTF-8: save it as UTF-8")
	}
	sections, err := parseJAAS(content)
	if err != nil {
		return nil, err
	}
	modules, known := sections[j.Section]
	if !known {
		return nil, nil
	}
	// With a Kerberos key, a server accepts nothing else (org.apache.zookeeper.util.SecurityUtils.createSaslServer).
	if i := slices.IndexFunc(modules, func(m loginModule) bool { return m.class == kerberosModule }); i >= 0 {
		service, err := j.openKerberos(modules[i].options)
		if err != nil {
			return nil, fmt.Errorf("section %s: %w", j.Section, err)
		}
		return &Accounts{kerberos: service}, nil
	}
	a := &Accounts{passwords: map[string]string{}, realm: zooKeeperRealm, service: zooKeeperService}
	for _, m := range modules {
		if m.class != jaasModule {
			return nil, fmt.Errorf("section %s has the login module %s: okapi supports only %s and %s", j.Section, m.class, jaasModule, kerberosModule)
		}
		if err := a.add(m.options); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// add adds the users among the options of a login module.
func (a *Accounts) add(options map[string]string) error {
	for option, password := range options {
		user, ok := strings.CutPrefix(option, jaasUser)
		switch {
		case !ok:
			continue
		case user == "":
			return fmt.Errorf("a user has no name: write the name behind %s", jaasUser)
		case strings.Contains(password, "${"):
			return fmt.Errorf("the password of %s has a Java property, ${…}: write the password itself", user)
		}
		a.passwords[user] = password
	}
	return nil
}

// openKerberos reads the keytab and the principal from the options of Krb5LoginModule. The other options are about
// logins of the server itself, which it does not need.
func (j JAAS) openKerberos(options map[string]string) (*kerberos.Service, error) {
	for _, name := range []string{"keyTab", "principal"} {
		switch value := options[name]; {
		case value == "" || !strings.EqualFold(options["useKeyTab"], "true"):
			return nil, fmt.Errorf(`Krb5LoginModule needs useKeyTab=true, keyTab="FILE" and principal="zookeeper/HOST@REALM"`)
		case strings.Contains(value, "${"):
			return nil, fmt.Errorf("%s has a Java property, ${…}: write the value itself", name)
		}
	}
	return kerberos.Open(kerberos.Options{Keytab: strings.TrimPrefix(options["keyTab"], "FILE:"), Principal: options["principal"], Naming: j.Naming})
}

// loginModule is an entry of a section: a Java class and its options.
type loginModule struct {
	class   string
	options map[string]string
}

// parseJAAS reads all sections of a JAAS file. Their form is: name { class flag option=value …; … };
func parseJAAS(text string) (map[string][]loginModule, error) {
	p := &jaasParser{text: text, line: 1}
	p.next()
	sections := map[string][]loginModule{}
	for p.err == nil && p.token != jaasEnd {
		name := p.word("the name of a section")
		p.expect('{')
		modules := []loginModule{}
		for p.err == nil && p.token != '}' {
			modules = append(modules, p.module())
		}
		p.next()
		p.expect(';')
		if _, twice := sections[name]; twice {
			p.fail("only one section " + name)
		}
		sections[name] = modules
	}
	return sections, p.err
}

// jaasParser reads the form of com.sun.security.auth.login.ConfigFile. After an error it reads nothing more.
type jaasParser struct {
	text string
	// line is the line of the token, from 1.
	line int
	// token is the current token: a character that stands for itself, jaasWord or jaasEnd. value is the text of a word,
	// which may have been in quotes.
	token rune
	value string
	err   error
}

const (
	jaasWord = -1
	jaasEnd  = -2
)

// module reads one login module with its options.
func (p *jaasParser) module() loginModule {
	m := loginModule{class: p.word("the class of a login module"), options: map[string]string{}}
	if p.token == '=' {
		p.fail("no semicolon before the option " + m.class + ": only the last option of a login module has one")
	}
	switch flag := p.word("required"); strings.ToLower(flag) {
	case "required", "requisite", "sufficient", "optional":
	default:
		p.fail(`"required" before the options`)
	}
	for p.err == nil && p.token != ';' {
		option := p.word("an option, or a semicolon after the last one")
		p.expect('=')
		m.options[option] = p.word("the value of " + option)
	}
	p.next()
	return m
}

// word consumes a word and returns it.
func (p *jaasParser) word(what string) string {
	value := p.value
	if p.token != jaasWord {
		p.fail(what)
	}
	p.next()
	return value
}

// expect consumes the character c.
func (p *jaasParser) expect(c rune) {
	if p.token != c {
		p.fail(string(c))
	}
	p.next()
}

// fail reports what was expected at the current token. It does not show the text that is there, which may be a
// password.
func (p *jaasParser) fail(want string) {
	if p.err == nil {
		p.err = fmt.Errorf("line %d: want %s", p.line, want)
	}
}

// next reads the next token.
func (p *jaasParser) next() {
	p.skip()
	p.value = ""
	switch {
	case p.err != nil || p.text == "":
		p.token = jaasEnd
	case p.text[0] == '"':
		p.text = p.text[1:]
		p.token, p.value = jaasWord, p.quoted()
	default:
		end := strings.IndexFunc(p.text, func(r rune) bool {
			return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("$_-*.", r)
		})
		if end < 0 {
			end = len(p.text)
		}
		if p.token, p.value = jaasWord, p.text[:end]; end == 0 {
			p.token, end = utf8.DecodeRuneInString(p.text)
		}
		p.text = p.text[end:]
	}
}

// skip skips blanks and comments.
func (p *jaasParser) skip() {
	for {
		rest := strings.TrimLeftFunc(p.text, unicode.IsSpace)
		switch {
		case strings.HasPrefix(rest, "/*"):
			var ends bool
			if _, rest, ends = strings.Cut(rest[2:], "*/"); !ends {
				p.fail("*/ after the comment")
			}
		case strings.HasPrefix(rest, "/"): // There are usually two slashes, but one is enough for Java.
			_, rest, _ = strings.Cut(rest, "\n")
		}
		if len(rest) == len(p.text) {
			return
		}
		p.line += strings.Count(p.text[:len(p.text)-len(rest)], "\n")
		p.text = rest
	}
}

// quoted reads the text up to the closing quote, with the escapes of java.io.StreamTokenizer.
func (p *jaasParser) quoted() string {
	var out strings.Builder
	for p.text != "" && p.text[0] != '\n' {
		c := p.text[0]
		p.text = p.text[1:]
		switch c {
		case '"':
			return out.String()
		case '\\':
			p.escaped(&out)
		default:
			out.WriteByte(c)
		}
	}
	p.fail("a closing quote on the same line")
	return ""
}

// escaped reads what follows a backslash: the octal number of a character, a letter for a control character, or a
// character that stands for itself.
func (p *jaasParser) escaped(out *strings.Builder) {
	digits, most := 0, 3
	if strings.IndexAny(p.text, "4567") == 0 {
		most = 2
	}
	for digits < min(most, len(p.text)) && p.text[digits] >= '0' && p.text[digits] <= '7' {
		digits++
	}
	if digits > 0 {
		number, _ := strconv.ParseUint(p.text[:digits], 8, 8) // three digits are at most 377
		out.WriteRune(rune(number))
		p.text = p.text[digits:]
		return
	}
	const letters, meant = "abfnrtv", "\a\b\f\n\r\t\v"
	if p.text == "" {
		return
	}
	c := p.text[0]
	if i := strings.IndexByte(letters, c); i >= 0 {
		c = meant[i]
	}
	out.WriteByte(c)
	p.text = p.text[1:]
}
