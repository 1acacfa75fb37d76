package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/kubernetes"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/support/charset"
)

func editCommand() *cobra.Command {
	c := &cobra.Command{
		Use:        "edit NAME",
		SuggestFor: []string{"vi", "vim"},
		Short:      "Change a value or an ACL in your editor",
		Long: "edit opens a value in $VISUAL, $EDITOR or vi, and writes it when the editor exits. If somebody has changed the item meanwhile, edit " +
			"writes nothing, shows that change, and keeps your text in a file. A missing item is created, with its parents.\n\n" +
			"The value keeps its encoding and its gzip compression. A character that the encoding lacks is refused. The encoding is a guess, which " +
			"can be wrong for a short text.\n\n" +
			"Kubernetes objects open as YAML, and custom resources as JSON. edit refuses an object that it cannot write back without loss.",
	}
	e := editRun{cmd: c}
	return command(groupWrite, c, func(*session) {
		c.Flags().BoolVar(&e.access, "acl", false, "Change the ACL of a znode, one entry in each line, and not its value.")
		e.objects.add(c.Flags())
		addEncoding(c, &e.encoding)
	}, func(ctx context.Context, s *session, args []string) (err error) {
		name, err := oneName(c, args, "")
		if err != nil {
			return err
		}
		e.session, e.messages = s, s.errs
		signal.Reset(syscall.SIGTERM, syscall.SIGHUP) // The text stays in the file. Ctrl-C is for the editor.
		return e.run(ctx, name)
	})
}

// editRun is one run of the command: an item, and the file in which the user edits it.
type editRun struct {
	*session
	cmd    *cobra.Command
	access bool
	// messages gets what the user should know.
	messages io.Writer
	item     *api.Item // as it was read; it has no tag if it did not exist
	file     string
	objects  objectView
	object   *kubernetes.Object // the value, if Kubernetes has stored it as protobuf; the user edits YAML
	encoding charset.Encoding
	form     charset.Form // in which the value is stored; the user edits UTF-8
}

func (e *editRun) run(ctx context.Context, name api.Name) error {
	e.item = &api.Item{Name: name}
	err := e.Get(ctx, "item", url.Values{"name": {name.String()}}, e.item)
	if err != nil && (!isMissing(err) || e.access) {
		return err
	}
	was, err := e.text(e.item)
	if err != nil {
		return err
	}
	if !e.access {
		if e.object, err = e.editable(); err != nil {
			return err
		}
		if _, e.form = asText(e.item, e.encoding); !e.form.IsPlain() {
			fmt.Fprintf(e.messages, "%s is read and written as %v\n", shown(name), e.form)
		}
	}
	folder, err := os.MkdirTemp("", "okapi-edit-") // Only its owner can read it.
	if err != nil {
		return fmt.Errorf("make file for the editor: %w", err)
	}
	e.file = filepath.Join(folder, editedName(e.item.Name))
	if err := os.WriteFile(e.file, []byte(was), 0o600); err != nil {
		return fmt.Errorf("make file for the editor: %w", err)
	}
	if err := e.open(); err != nil {
		return errors.Join(fmt.Errorf("nothing was changed: the editor has ended with %w", err), os.RemoveAll(folder))
	}
	now, err := os.ReadFile(e.file)
	if err != nil {
		return fmt.Errorf("read what the editor has written: %w", err)
	}
	is := string(now)
	if !strings.HasSuffix(was, "\n") { // Editors add this line end, and it is not part of the value.
		is = strings.TrimSuffix(is, "\n")
	}
	if is == was {
		fmt.Fprintln(e.messages, "nothing was changed")
		return os.RemoveAll(folder)
	}
	// An earlier Ctrl-C was for the editor.
	saving, stop := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt)
	defer stop()
	if err := e.save(saving, is); err != nil {
		return err
	}
	return os.RemoveAll(folder)
}

// text returns the text that the user edits.
func (e *editRun) text(it *api.Item) (string, error) {
	if e.access {
		if !it.Name.Node() {
			return "", fmt.Errorf("%s is a key, which has no ACL: the roles of users decide about keys", shown(it.Name))
		}
		return aclText(it.ACL), nil
	}
	if o, what := objectOf(it); o != nil && !o.IsJSON() {
		return o.YAML(), nil
	} else if what != "" {
		return "", fmt.Errorf("%s is %s", shown(it.Name), what)
	}
	if it, _ = asText(it, e.encoding); it.Binary != nil {
		word := it.Name.String()
		return "", fmt.Errorf("%s is no text: write it to a file (%s > FILE), change that, and put it back (%s --file FILE)",
			shown(it.Name), commandText(e.cmd, "get", word), commandText(e.cmd, "put", word))
	}
	return textOf(it), nil
}

// textOf returns the value of an item whose value is text.
func textOf(it *api.Item) string {
	if it.Text == nil {
		return ""
	}
	return *it.Text
}

// open runs the editor and waits for it. The editor may be a command with arguments.
func (e *editRun) open() error {
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), "vi")
	run := exec.Command("sh", "-c", editor+` "$1"`, "sh", e.file) // The editor handles Ctrl-C itself.
	run.Stdin, run.Stdout, run.Stderr = e.cmd.InOrStdin(), terminal.Raw(e.cmd.OutOrStdout()), terminal.Raw(e.cmd.ErrOrStderr())
	return run.Run()
}

// save writes the text, if the item has not changed. If it cannot be written, the text stays in the file.
func (e *editRun) save(ctx context.Context, text string) error {
	item := api.EditItem{Name: e.item.Name, If: cmp.Or(e.item.Tag, api.IfAbsent)}
	again := []string{"put", item.Name.String()}
	if e.access {
		acl := strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' }), ",")
		var err error
		if item.ACL, err = parseACL(acl); err != nil {
			return e.kept(err)
		}
		if item.KeepValue = true; len(item.ACL) == 0 {
			return e.kept(errors.New("the ACL is empty, and then nobody could use the znode"))
		}
		again = append(again, "--acl", acl)
	} else {
		value, file := []byte(text), e.file
		if e.object != nil {
			var err error
			if value, err = e.object.Encode(text); err != nil {
				return e.kept(fmt.Errorf("this would not be an object of Kubernetes: %w", err))
			}
			file += ".value"
		} else if !e.form.IsPlain() {
			var err error
			if value, err = e.form.Encode(value); err != nil {
				return e.kept(err)
			}
			file += ".value"
		}
		item.Value = api.ValueOf(value).ForEdit()
		again = append(again, "--file", file)
		// This is what would have been written.
		if err := os.WriteFile(file, value, 0o600); err != nil {
			return fmt.Errorf("write %s: %w", file, err)
		}
	}
	done, err := e.edit(ctx, api.Edit{Parents: api.Persistent, Items: []api.EditItem{item}})
	switch {
	case err == nil:
		return e.one(done, func(out io.Writer) error {
			_, err := fmt.Fprintln(out, "changed "+shown(item.Name))
			return err
		})
	case codeOf(err) != "changed":
		return e.kept(err)
	}
	var now api.Item
	if err := e.Get(ctx, "item", url.Values{"name": {item.Name.String()}}, &now); err != nil && !isMissing(err) {
		return e.kept(err)
	}
	e.showOther(&now)
	if now.Tag != "" {
		again = append(again, "--if-tag", now.Tag)
	}
	return e.kept(exitError{fmt.Errorf("somebody else has changed %s meanwhile, so nothing was written. To write your text over theirs: %s",
		shown(item.Name), commandText(e.cmd, again...)), statusChanged})
}

// kept adds to an error where the text is.
func (e *editRun) kept(err error) error {
	return fmt.Errorf("%w\nyour text is in %s", err, e.file)
}

// showOther prints what another client has changed in the meantime.
func (e *editRun) showOther(now *api.Item) {
	was, _ := e.text(e.item)
	is, err := e.text(now)
	if err != nil {
		fmt.Fprintln(e.messages, err)
		return
	}
	fmt.Fprint(e.messages, unified("when you began", "now", was, is))
}

// editedName returns a file name for an item. It has the end of the item's name, because editors recognise a format by
// the extension.
func editedName(n api.Name) string {
	plain := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.", r) {
			return r
		}
		return '_'
	}, strings.TrimSuffix(path.Base(n.Path+n.Key), ".gz")) // An editor would compress the file itself.
	if plain = plain[max(0, len(plain)-editedNameMax):]; strings.Trim(plain, "._") == "" {
		return "value"
	}
	return plain
}

// editedNameMax is a length that every file system supports.
const editedNameMax = 100
