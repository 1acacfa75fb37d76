package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// scripts are next to a zoo.cfg, and zkServer.sh runs them. The first one is from Debian's package. They usually set
// flags of the JVM.
var scripts = []string{"environment", "zookeeper-env.sh", "java.env"}

// scriptFlag matches a property of the JVM in a line of a script. There may be quotes around the value or around the
// whole flag.
var scriptFlag = regexp.MustCompile(`(?:^|[\s"'=])-D([\w.-]+)=("[^"]*"|'[^']*'|[^\s"']*)`)

// scriptVariable matches a variable that a line of a script sets.
var scriptVariable = regexp.MustCompile(`^\s*(?:export\s+)?(\w+)=("[^"]*"|'[^']*'|\S*)`)

// scriptToken matches a comment or a word of a script. A word can span lines.
var scriptToken = regexp.MustCompile(`(?s)#[^\n]*|(?:[^\s;"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+`)

// scriptReader finds the settings in the scripts next to a zoo.cfg, without running them.
type scriptReader struct {
	folder string // the folder of the zoo.cfg
	// set has the variables that the scripts have set so far. environment has the others.
	set, environment map[string]string
}

// variable returns the value for what a script has between ${ and }.
func (s *scriptReader) variable(text string) string {
	name, usual, _ := strings.Cut(text, ":-")
	if name == "ZOOCFGDIR" { // zkServer.sh sets it.
		return s.folder
	}
	value, set := s.set[name]
	if !set {
		value = s.environment[name]
	}
	return cmp.Or(value, usual)
}

// expand removes the quotes around a value, and replaces the variables in it.
func (s *scriptReader) expand(value string) string {
	return os.Expand(strings.Trim(value, `"'`), s.variable)
}

// line records the variable that a line sets, and reports whether the line can have flags.
func (s *scriptReader) line(text string) bool {
	if is := scriptVariable.FindStringSubmatch(text); is != nil {
		s.set[is[1]] = s.expand(is[2])
	}
	return !strings.HasPrefix(strings.TrimSpace(text), "#")
}

// serverPart returns a script without its comments, and without the flags for zkCli.sh unless another variable uses
// them. Line numbers stay.
func serverPart(script string) string {
	const client = "CLIENT_JVMFLAGS"
	shared := slices.ContainsFunc(scriptToken.FindAllString(script, -1), func(token string) bool {
		name, value, _ := strings.Cut(token, "=")
		return token[0] != '#' && !strings.HasPrefix(name, client) && strings.Contains(value, client)
	})
	return scriptToken.ReplaceAllStringFunc(script, func(token string) string {
		if token[0] == '#' || !shared && strings.HasPrefix(token, client) {
			return strings.Repeat("\n", strings.Count(token, "\n"))
		}
		return token
	})
}

// javaProperties adds the properties that the JVM would get from the environment, and from the scripts next to the
// file. The scripts are searched for flags, and not run.
func (r *zooReader) javaProperties(folder string, environment map[string]string) {
	for _, variable := range append([]string{"SERVER_JVMFLAGS", "JVMFLAGS"}, r.moreFlags...) {
		for _, flag := range strings.Fields(environment[variable]) {
			if property, is := strings.CutPrefix(flag, "-D"); is {
				name, value, _ := strings.Cut(property, "=")
				r.javaProperty(name, value, variable)
			}
		}
	}
	reader := scriptReader{folder: folder, set: map[string]string{}, environment: environment}
	for _, script := range scripts {
		name := filepath.Join(folder, script)
		content, err := r.readFile(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			r.warn(name, "%v: settings in this file are ignored", err)
		}
		number := 0
		for line := range strings.Lines(serverPart(string(content))) {
			if number++; !reader.line(line) {
				continue
			}
			for _, flag := range scriptFlag.FindAllStringSubmatch(line, -1) {
				r.javaProperty(flag[1], reader.expand(flag[2]), fmt.Sprintf("%s, line %d", name, number))
			}
		}
	}
	r.logs = reader.variable("ZOO_LOG_DIR")
}

// javaProperty adds one property of the JVM. zookeeper.NAME is the same as NAME in the file. The file is stronger, and
// of two flags the last one counts. Settings that ZooKeeper reads only from its file are ignored here.
func (r *zooReader) javaProperty(name, value, where string) {
	key, ours := strings.CutPrefix(name, "zookeeper.")
	if !ours && !slices.Contains(javaSettings, name) || slices.Contains(fileSettings, key) {
		return
	}
	if old, known := r.given[key]; !known || strings.HasPrefix(old.where, "-D") {
		r.given[key] = written{strings.TrimSpace(value), "-D" + name + " in " + where}
	}
}
