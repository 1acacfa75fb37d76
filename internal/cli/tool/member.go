package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// memberTool has the settings and functions that the commands under "okapi member" share.
type memberTool struct {
	client.Client
	timeout time.Duration
	json    bool // the flag that was there before --output
	output  OutputFlag
	out     io.Writer
	errs    io.Writer
}

// MemberCommand is "okapi member".
func MemberCommand(errs io.Writer) *cobra.Command {
	t := &memberTool{errs: errs}
	root := &cobra.Command{
		Use:   "member",
		Short: "List, add, remove and replace members",
		Long: "member lists and changes the members of a running cluster. MEMBER is a name or an id. A member that has never started has no name yet: " +
			"use its id.\n\n" +
			"To replace a lost member:\n\n" +
			"1. Run okapi member replace LOST NEW --peer-urls URL. It prints the command that starts the new member.\n" +
			"2. Run that command on the machine of the new member.\n" +
			"3. Run okapi member promote NEW. It gives the new member a vote.",
	}
	t.addFlags(root.PersistentFlags())
	root.AddCommand(
		t.list(), t.newMember(), t.promote(), t.demote(), t.remove(), t.replace(), t.update(), t.moveLeader(),
	)
	return root
}

func (t *memberTool) addFlags(flags *pflag.FlagSet) {
	t.Add(flags)
	flags.DurationVar(&t.timeout, "timeout", time.Minute, "How long the command may take; 0 is no limit.")
	t.output.Add(flags)
	flags.BoolVar(&t.json, "json", false, "The same as --output json.")
}

// command returns one of the commands. args is the number of its arguments.
func (t *memberTool) command(use, short string, args int, run func(ctx context.Context, args []string) error) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, RunE: func(cmd *cobra.Command, given []string) (err error) {
		if len(given) != args {
			return fmt.Errorf("%s takes %d arguments, but got %d: see %s --help", cmd.CommandPath(), args, len(given), cmd.CommandPath())
		}
		if slices.Contains(given, "") {
			return fmt.Errorf("%s got an empty argument instead of a member: perhaps a shell variable is not set", cmd.CommandPath())
		}
		if t.json {
			t.output.UseJSON()
		}
		if err = t.output.Check(); err != nil {
			return err
		}
		stopProgress := ShowElapsed(cmd)
		defer stopProgress()
		t.AskPassword, t.errs = askPasswordAfter(stopProgress), terminal.BeforeWrite(t.errs, stopProgress)
		if err = connectClient(cmd, &t.Client); err != nil {
			return withStatus(err)
		}
		defer t.Close()
		t.out = cmd.OutOrStdout()
		ctx, cancel := client.Within(cmd.Context(), t.timeout)
		defer cancel()
		return withStatus(run(ctx, given))
	}}
}

func (t *memberTool) list() *cobra.Command {
	cmd := t.command("list", "List the members", 0, func(ctx context.Context, _ []string) error {
		members, err := t.members(ctx)
		if err != nil {
			return err
		}
		if err := t.print(members); err != nil || !t.output.Table() {
			return err
		}
		fmt.Fprint(t.errs, missingStates(members))
		return nil
	})
	cmd.Aliases = []string{"ls"}
	return cmd
}

func (t *memberTool) newMember() *cobra.Command {
	var urls []string
	var observer bool
	cmd := t.command("add NAME", "Add a member: a learner, to be promoted later, or an observer", 1, func(ctx context.Context, args []string) error {
		role := "learner"
		if observer {
			role = "observer"
		}
		if err := t.checkName(ctx, args[0], 0); err != nil {
			return err
		}
		members, err := t.change(ctx, api.MemberChange{Action: "add", Role: role, PeerURLs: urls})
		if err != nil {
			return err
		}
		return t.printAdded(members, args[0], urls)
	})
	cmd.Flags().StringSliceVar(&urls, "peer-urls", nil, "URLs at which other members reach the new member.")
	cmd.Flags().BoolVar(&observer, "observer", false, "Add an observer, which serves clients but never votes.")
	return cmd
}

func (t *memberTool) promote() *cobra.Command {
	return t.command("promote MEMBER", "Make a learner or observer a voter as soon as it has caught up", 1, func(ctx context.Context, args []string) error {
		var waits error // why the member is not a voter yet
		for last := ""; ; {
			members, err := t.changeOf(ctx, args[0], api.MemberChange{Action: "role", Role: "voter"})
			var p client.Problem
			why := ""
			switch {
			case err != nil && waits != nil && ctx.Err() != nil:
				return fmt.Errorf("%s has not become a voter within %v: %w; the last attempt may still succeed", args[0], t.timeout, waits)
			case errors.Is(err, errNotStarted):
				why = "is unknown or has not joined yet: check that it runs, or give its id"
			case errors.As(err, &p) && p.Code == "not-caught-up":
				why = api.NotCaughtUpText(p.Missing)
			case err != nil:
				return err
			default:
				return t.print(members)
			}
			if why != last {
				fmt.Fprintf(t.errs, "waiting: %s %s\n", args[0], why)
				last = why
			}
			waits = err
			wait.Sleep(ctx, time.Second)
		}
	})
}

func (t *memberTool) demote() *cobra.Command {
	var consent *confirmation
	cmd := t.command("demote MEMBER", "Make a voter an observer", 1, func(ctx context.Context, args []string) error {
		if err := t.confirmLostVote(ctx, consent, "demote", args[0]); err != nil {
			return err
		}
		return t.changeAndPrint(ctx, args[0], api.MemberChange{Action: "role", Role: "observer"})
	})
	consent = newConfirmation(cmd)
	return cmd
}

func (t *memberTool) remove() *cobra.Command {
	var consent *confirmation
	cmd := t.command("remove MEMBER", "Remove a member permanently", 1, func(ctx context.Context, args []string) error {
		if err := t.confirmLostVote(ctx, consent, "remove", args[0]); err != nil {
			return err
		}
		return t.changeAndPrint(ctx, args[0], api.MemberChange{Action: "remove"})
	})
	consent = newConfirmation(cmd)
	return cmd
}

func (t *memberTool) replace() *cobra.Command {
	var urls []string
	var consent *confirmation
	cmd := t.command("replace LOST NAME", "Replace a lost member by a new learner, in one change", 2, func(ctx context.Context, args []string) error {
		lost, err := t.find(ctx, args[0])
		if err != nil {
			return err
		}
		if err := t.checkName(ctx, args[1], lost.ID); err != nil {
			return err
		}
		if err := t.confirmLostVote(ctx, consent, "replace", args[0]); err != nil {
			return err
		}
		members, err := t.change(ctx,
			api.MemberChange{Action: "remove", ID: lost.ID}, api.MemberChange{Action: "add", Role: "learner", PeerURLs: urls})
		if err != nil {
			return err
		}
		return t.printAdded(members, args[1], urls)
	})
	cmd.Flags().StringSliceVar(&urls, "peer-urls", nil, "URLs at which other members reach the new member.")
	consent = newConfirmation(cmd)
	return cmd
}

func (t *memberTool) update() *cobra.Command {
	var urls []string
	cmd := t.command("update MEMBER", "Change the peer URLs of a member", 1, func(ctx context.Context, args []string) error {
		return t.changeAndPrint(ctx, args[0], api.MemberChange{Action: "urls", PeerURLs: urls})
	})
	cmd.Flags().StringSliceVar(&urls, "peer-urls", nil, "URLs at which other members reach the member.")
	return cmd
}

func (t *memberTool) moveLeader() *cobra.Command {
	return t.command("move-leader MEMBER", "Move the leadership to another voter", 1, func(ctx context.Context, args []string) error {
		to, err := t.find(ctx, args[0])
		if err != nil {
			return err
		}
		members, err := t.transfer(ctx, api.Transfer{To: to.ID})
		if err != nil {
			return err
		}
		return t.print(members)
	})
}

func (t *memberTool) changeAndPrint(ctx context.Context, nameOrID string, c api.MemberChange) error {
	members, err := t.changeOf(ctx, nameOrID, c)
	if err != nil {
		return err
	}
	return t.print(members)
}

// changeOf changes the member with this name or id.
func (t *memberTool) changeOf(ctx context.Context, nameOrID string, c api.MemberChange) (api.Members, error) {
	m, err := t.find(ctx, nameOrID)
	if err != nil {
		return api.Members{}, err
	}
	c.ID = m.ID
	return t.change(ctx, c)
}

func (t *memberTool) change(ctx context.Context, changes ...api.MemberChange) (api.Members, error) {
	if slices.ContainsFunc(changes, func(c api.MemberChange) bool {
		return (c.Action == "add" || c.Action == "urls") && len(c.PeerURLs) == 0
	}) {
		return api.Members{}, errors.New("--peer-urls is missing: give the URL at which other members reach this one, such as --peer-urls http://10.0.0.4:2380")
	}
	members, err := t.ask(ctx, http.MethodPost, "members", api.MemberChanges{Changes: changes})
	if err = t.explain(ctx, err); codeOf(err) == api.CodeTimeout { // The next leader may still commit the change.
		return members, exitError{err, statusUnknown}
	}
	return members, err
}

// explain adds to an error that there is no leader, if this is the reason.
func (t *memberTool) explain(ctx context.Context, err error) error {
	var p client.Problem
	switch {
	case err == nil:
		return nil
	case errors.As(err, &p) && p.Code == api.CodeUnknownOutcome:
		return fmt.Errorf("%w: see okapi member list", err)
	}
	if members, askErr := t.ask(ctx, http.MethodGet, "members", nil); askErr == nil && members.Leader == 0 {
		return fmt.Errorf("%w: %s", err, NoLeader)
	}
	return err
}

// NoLeader is the reason why nothing can be changed.
const NoLeader = "there is no leader: start the other members; a majority of the voters must run and reach each other"

// errNotStarted is the error for an unknown name. It may belong to a member that was added and has not started yet,
// because the cluster learns the name at its start.
var errNotStarted = errors.New("no member that has started has the id or name")

// find returns the member with this id or name.
func (t *memberTool) find(ctx context.Context, nameOrID string) (api.Member, error) {
	members, err := t.members(ctx)
	if err != nil {
		return api.Member{}, err
	}
	return pick(members, nameOrID)
}

// pick returns the one of the members with this id or name.
func pick(members api.Members, nameOrID string) (api.Member, error) {
	var found []api.Member
	var id api.ID
	isID := id.UnmarshalText([]byte(nameOrID)) == nil
	for _, m := range members.Members {
		if m.Name == nameOrID || isID && m.ID == id {
			found = append(found, m)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) == 0 && slices.ContainsFunc(members.Members, func(m api.Member) bool { return m.Name == "" }):
		return api.Member{}, fmt.Errorf("%w %q: see okapi member list", errNotStarted, nameOrID)
	case len(found) == 0:
		return api.Member{}, fmt.Errorf("no member has the id or name %q: see okapi member list", nameOrID)
	}
	if slices.ContainsFunc(found, func(m api.Member) bool { return isID && m.ID == id }) {
		return api.Member{}, ambiguous(nameOrID, found, members.Members)
	}
	return api.Member{}, fmt.Errorf("%d members have the name %q: use the id from okapi member list", len(found), nameOrID)
}

// ambiguous returns the error for an argument that is the id of one member and the name of another. It says how to
// select each of them: by an id that no member has as its name. Zeros before an id do not change it.
func ambiguous(nameOrID string, found, all []api.Member) error {
	var choices []string
	for _, m := range found {
		id := m.ID.String()
		for slices.ContainsFunc(all, func(m api.Member) bool { return m.Name == id }) {
			id = "0" + id
		}
		choices = append(choices, id+" for "+cmp.Or(telemetry.Line(m.Name), "the one that has not started"))
	}
	return fmt.Errorf("%q is the id of one member and the name of another: use %s", nameOrID, strings.Join(choices, ", or "))
}

// checkName refuses an invalid name for a new member, and one that is the name or id of another member. lost may have
// it, because the new member replaces it. If two members had one name, no command could select them by it, and the new
// one could not join with flags that list both.
func (t *memberTool) checkName(ctx context.Context, name string, lost api.ID) error {
	if err := config.CheckName(name); err != nil {
		return err
	}
	members, err := t.members(ctx)
	if err != nil {
		return err
	}
	var id api.ID
	isID := id.UnmarshalText([]byte(name)) == nil
	for _, m := range members.Members {
		switch {
		case m.ID == lost:
		case m.Name == name:
			return fmt.Errorf("member %x has the name %q: choose another name", uint64(m.ID), name)
		case isID && m.ID == id:
			return fmt.Errorf("%q is the id of another member: choose another name", name)
		}
	}
	return nil
}

// ask sends a request to the first endpoint that answers.
func (t *memberTool) ask(ctx context.Context, method, path string, body any) (api.Members, error) {
	return t.askOne(ctx, t.Addresses(), method, path, body)
}

// members returns the members of the cluster. It prefers the answer of the leader, which knows the most.
func (t *memberTool) members(ctx context.Context) (api.Members, error) {
	members, err := t.ask(ctx, http.MethodGet, "members", nil)
	if err != nil || members.Leader == members.AnsweredBy {
		return members, err
	}
	if members.Forwards && members.Leader != 0 {
		if better, err := t.ask(ctx, http.MethodGet, forMember("members", members.Leader), nil); err == nil {
			return better, nil
		}
	}
	if better, url := t.findLeader(ctx, members); url != "" {
		return better, nil
	}
	return members, nil
}

// findLeader returns a client URL at which the leader answers, with its answer; "" if there is none. Behind a tunnel,
// such a URL may lead to another cluster.
func (t *memberTool) findLeader(ctx context.Context, members api.Members) (api.Members, string) {
	history := t.HistoryID()
	for _, url := range t.Responding(leaderURLs(members)) {
		there, err := t.askOne(ctx, []string{url}, http.MethodGet, "members", nil)
		isOther := history != "" && t.HistoryID() != "" && t.HistoryID() != history
		if err == nil && there.Cluster == members.Cluster && !isOther {
			return there, url
		}
	}
	return api.Members{}, ""
}

// transfer makes another voter the leader.
func (t *memberTool) transfer(ctx context.Context, to api.Transfer) (members api.Members, err error) {
	err = t.askLeader(ctx, http.MethodPost, "leader", to, &members)
	return members, err
}

// askLeader sends a request that only the leader can answer, and decodes the answer into out. It tries the endpoints,
// and then the leader's own address. If the leader is unreachable and has been replaced, it asks the new one.
func (t *memberTool) askLeader(ctx context.Context, method, path string, body, out any) error {
	members, err := t.ask(ctx, http.MethodGet, "members", nil)
	if err != nil {
		return err
	}
	last := fmt.Errorf("%w at %s: check --endpoints", client.ErrNoAnswer, t.Endpoints)
	var isFinal func(endpoint string) bool
	isFinal = func(endpoint string) bool {
		target := path
		if members.Forwards && members.Leader != 0 {
			target = forMember(path, members.Leader)
		}
		response, err := t.First(ctx, []string{endpoint}, method, target, body)
		if err == nil {
			err = client.ReadAnswer(response, out)
		}
		switch p, isAnswer := errors.AsType[client.Problem](err); {
		case err != nil && !isAnswer:
			return false
		case p.Code == api.CodeUnreachable:
			last = fmt.Errorf("%w for the leader: %v", client.ErrNoAnswer, err)
			now, err := t.askOne(ctx, []string{endpoint}, http.MethodGet, "members", nil)
			if err != nil || now.Cluster != members.Cluster || now.Leader == 0 || now.Leader == members.Leader {
				return false
			}
			members = now
			return isFinal(endpoint)
		default:
			last = err
			return p.Code != api.CodeNotLeader
		}
	}
	if !slices.ContainsFunc(t.Responding(t.Addresses()), isFinal) {
		if _, url := t.findLeader(ctx, members); url != "" {
			isFinal(url)
		}
	}
	return last
}

// leaderURLs returns the client URLs of the leader.
func leaderURLs(members api.Members) []string {
	for _, m := range members.Members {
		if m.ID == members.Leader {
			return slices.Clone(m.ClientURLs)
		}
	}
	return nil
}

// askOne sends a request to the first of the endpoints that answers.
func (t *memberTool) askOne(ctx context.Context, endpoints []string, method, path string, body any) (members api.Members, err error) {
	response, err := t.First(ctx, endpoints, method, path, body)
	if err == nil {
		err = client.ReadAnswer(response, &members)
	}
	return members, err
}

// print prints the members.
func (t *memberTool) print(members api.Members) error {
	return t.output.Print(t.out, members, func(out io.Writer) error { return t.printTable(out, members) })
}

func (t *memberTool) printTable(out io.Writer, members api.Members) error {
	table := terminal.NewTable(out, out, "ID", "NAME", "ROLE", "PEER URLS", "CLIENT URLS", "STATE")
	for _, m := range members.Members {
		name := m.Name
		if name == "" {
			name = "(not started)"
			if m.Present != nil && *m.Present {
				name = "(catching up)"
			}
		}
		table.Row(strconv.FormatUint(uint64(m.ID), 16), telemetry.Line(name), telemetry.Line(m.Role),
			telemetry.Line(strings.Join(m.PeerURLs, ",")), telemetry.Line(strings.Join(m.ClientURLs, ",")), stateOf(members, m))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	// The servers of a ZooKeeper do not say who leads. But if one is connected to the leader, there is one.
	if members.Leader == 0 && !(t.IsForeign() && slices.ContainsFunc(members.Members, func(m api.Member) bool { return m.Present != nil && *m.Present })) {
		fmt.Fprintln(t.errs, NoLeader)
	}
	return nil
}

// stateOf describes the state of a member, as far as the answering member knows it. Scripts search for these texts.
func stateOf(members api.Members, m api.Member) string {
	switch {
	case m.ID == members.Leader:
		return "leads"
	case m.Present == nil || m.Missing == nil:
		return "-"
	case !*m.Present:
		return "not heard of"
	case *m.Missing > 0:
		return fmt.Sprintf("lacks %d entries", *m.Missing)
	}
	return "has everything"
}

// missingStates says where to ask for the states that another member than the leader does not know. It is empty if the
// leader has answered, or if there is none.
func missingStates(members api.Members) string {
	i := slices.IndexFunc(members.Members, func(m api.Member) bool { return m.ID == members.Leader })
	if i < 0 || members.AnsweredBy == members.Leader {
		return ""
	}
	if members.Level == 0 { // It is a ZooKeeper or an etcd: okapi's levels begin with 1.
		return "okapi status shows the states of the others.\n"
	}
	leader := members.Members[i]
	silent := ""
	if len(leader.ClientURLs) > 0 {
		silent = " It does not answer here at " + telemetry.Line(strings.Join(leader.ClientURLs, ",")) + "."
	}
	return fmt.Sprintf("Only the leader, %s, knows the states of the others: run okapi member list on its machine.%s\n", telemetry.Line(leader.Name), silent)
}

// printAdded prints the members, and the command that starts the new one.
func (t *memberTool) printAdded(members api.Members, name string, urls []string) error {
	if err := t.print(members); err != nil || !t.output.Table() {
		return err
	}
	var initial []string
	role := ""
	// ParseURLs gives them the same form as the members' URLs. The cluster has already accepted them.
	added, _ := netaddr.ParseURLs(strings.Join(urls, ","))
	for _, m := range members.Members {
		memberName := m.Name
		if slices.Equal(added, m.PeerURLs) {
			memberName, role = name, m.Role
		}
		if memberName == "" {
			continue // The member has not started, so there is no name to list.
		}
		for _, u := range m.PeerURLs {
			initial = append(initial, memberName+"="+u)
		}
	}
	own, listen := telemetry.ShellWord(strings.Join(urls, ",")), ""
	if slices.ContainsFunc(urls, isLocalURL) { // The flag has no such default for them.
		listen = "    --listen-peer-urls " + own + " \\\n"
	}
	fmt.Fprintf(t.out, "\n"+
		"Now start the member with an empty --data-dir, these flags and any others that it needs:\n\n"+
		"  okapi serve --name %s --initial-cluster-state existing \\\n"+
		"    --initial-advertise-peer-urls %s \\\n%s"+
		"    --initial-cluster %s\n",
		telemetry.ShellWord(name), own, listen, telemetry.ShellWord(strings.Join(initial, ",")))
	if role == "learner" {
		fmt.Fprintf(t.out, "\nThen make it a voter; this waits until it has caught up:\n\n  okapi member promote %s --endpoints %s%s\n",
			telemetry.ShellWord(name), telemetry.ShellWord(t.Endpoints), t.Flags())
	}
	return nil
}

// isLocalURL reports whether a URL leads to the machine that uses it.
func isLocalURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && netaddr.IsLocalHost(u.Hostname())
}
