package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// otherCommand is a command of etcdctl or zkCli.sh that okapi does not have under this name. Either okapi has a command
// that does the same, or instead says what to use.
type otherCommand struct {
	name, same, instead string
}

// otherCommands are not in the help. If a command has others below it, they can be left out.
var otherCommands = [...]otherCommand{
	{"check", "", "okapi bench measures how fast the cluster is"},
	{"del", "rm", ""},
	{"downgrade", "", "okapi member list -o json shows which feature level the cluster has"},
	{"endpoint", "", "okapi status shows all members"},
	{"endpoint hashkv", "", "etcdctl endpoint hashkv works here too"},
	{"endpoint health", "status", ""},
	{"endpoint status", "status", ""},
	{"lease", "", "etcdctl lease works here too, and okapi leases lists them"},
	{"lease list", "leases", ""},
	{"lease timetolive", "leases", ""},
	{"make-mirror", "", "okapi cp -r copies from one cluster to another, and okapi follow etcd follows an etcd"},
	{"move-leader", "member move-leader", ""},
	{"options", "", "okapi help connection lists the flags that all commands have"},
	{"txn", "", "etcdctl txn works here too, and okapi put --if-tag writes only what nobody has changed"},

	{"addWatch", "watch -r", ""},
	{"addauth", "", "okapi get --zookeeper-user NAME:PASSWORD reads as that user, and so do all commands"},
	{"close", "", "each command connects automatically"},
	{"config", "", "okapi member list shows the servers"},
	{"connect", "", "okapi context use NAME selects a cluster, and --endpoints names one for a single command"},
	{"delete", "rm", ""},
	{"deleteall", "rm -r", ""},
	{"delquota", "", "zkCli.sh delquota works here too"},
	{"exit", "", "each command ends by itself"},
	{"getAcl", "", "okapi stat NAME shows the ACL"},
	{"getAllChildrenNumber", "", "okapi du -s NAME counts what is below a znode"},
	{"getEphemerals", "", "okapi find NAME --kind ephemeral lists them"},
	{"history", "", "okapi log shows the changes of data, and your shell has the commands"},
	{"listquota", "", "zkCli.sh listquota works here too"},
	{"ls2", "ls -s", ""},
	{"lsr", "ls -r", ""},
	{"printwatches", "", "okapi watch NAME prints changes until you interrupt it"},
	{"quit", "", "each command ends by itself"},
	{"reconfig", "", "okapi member add, okapi member remove and okapi member update change the servers"},
	{"redo", "", "your shell can repeat commands"},
	{"removewatches", "", "okapi watch NAME ends when you interrupt it"},
	{"rmr", "rm -r", ""},
	{"set", "put", ""},
	{"setAcl", "", "okapi put NAME --acl LIST sets the ACL, and okapi edit --acl NAME edits it"},
	{"setquota", "", "zkCli.sh setquota works here too"},
	{"sync", "", "okapi get always reads what is newest, unless you say --stale"},
	{"whoami", "", "okapi context shows your users"},

	{"conf", "", "okapi doctor checks the settings of the servers"},
	{"cons", "sessions", ""},
	{"dump", "sessions", ""},
	{"isro", "status", ""},
	{"mntr", "status", ""},
	{"ruok", "status", ""},
	{"srvr", "status", ""},
	{"wchc", "", "okapi sessions counts the watches of each client of an okapi; a ZooKeeper says it to this word alone"},
	{"wchp", "", "okapi sessions counts the watches of each client of an okapi; a ZooKeeper says it to this word alone"},
	{"wchs", "", "okapi sessions counts the watches of each client of an okapi; a ZooKeeper says it to this word alone"},
}

// otherFlag is a flag that has another name in etcdctl or zkCli.sh. of is its command, or empty for all commands. same
// is okapi's flag that does the same.
type otherFlag struct{ of, name, short, same string }

// unused is the value of same for a flag that asks for what the command does anyway.
const unused = "-"

// otherFlags are not in the help. Those that need code of their own are in package tool, such as --prefix.
var otherFlags = [...]otherFlag{
	{"", "write-out", "w", "output"},
	{"", "command-timeout", "", "timeout"},
	{"ls", "R", "R", "recursive"},
	{"put", "ignore-lease", "", unused},
	{"create", "c", "c", "container"},
	{"leases", "keys", "", unused},
	{"status", "cluster", "", unused},
	{"defrag", "cluster", "", unused},
	{"member add", "learner", "", unused},
}

// missingFlag is a flag of etcdctl or zkCli.sh that okapi does not have. of is its command: empty for all, and okapi
// for flags in front of commands. instead says what to do.
type missingFlag struct{ of, name, short, instead string }

var missingFlags = [...]missingFlag{
	{"", "dial-timeout", "", "--timeout limits the whole command"},
	{"", "keepalive-time", "", "leave it out"},
	{"", "keepalive-timeout", "", "leave it out"},
	{"", "max-recv-bytes", "", "leave it out, as nothing is too large"},
	{"", "max-request-bytes", "", "leave it out: the members decide what is too large"},
	{"", "debug", "", "leave it out: errors say what is wrong"},
	{"", "hex", "", "leave it out: names that are no text are printed as hex:00ff"},
	{"", "insecure-transport", "", "--endpoints with http:// or https:// says it"},
	{"", "insecure-discovery", "", "--endpoints names the members"},
	{"", "discovery-srv", "d", "--endpoints names the members"},
	{"", "discovery-srv-name", "", "--endpoints names the members"},
	{"", "auth-jwt-token", "", "--user has a name and a password"},
	{"", "server", "", "--endpoints HOST:PORT names the members"},
	{"okapi", "timeout", "", "--timeout 10s limits how long a command takes"},
	{"okapi", "r", "r", "--stale reads without a leader"},
	{"okapi", "secure", "", "--endpoints https://HOST:PORT uses TLS"},
	{"okapi", "waitforconnection", "", "leave it out, as each command waits"},
	{"okapi", "client-configuration", "", "--cacert, --cert and --key have the files for TLS"},

	{"get", "from-key", "", "--prefix reads the keys that begin with a name"},
	{"get", "count-only", "", "okapi du -s NAME counts"},
	{"get", "order", "", "okapi ls -l NAME | sort sorts"},
	{"get", "sort-by", "", "okapi ls -l NAME | sort sorts"},
	{"get", "consistency", "", "--stale reads without asking the leader"},
	{"get", "min-mod-rev", "", "okapi log NAME -r lists changes with their revisions"},
	{"get", "max-mod-rev", "", "okapi log NAME -r lists changes with their revisions"},
	{"get", "min-create-rev", "", "okapi log NAME -r lists changes with their revisions"},
	{"get", "max-create-rev", "", "okapi log NAME -r lists changes with their revisions"},
	{"get", "stream", "", "leave it out, as each answer is one"},
	{"get", "b", "b", "okapi get NAME | base64 prints it like that"},
	{"get", "x", "x", "okapi get NAME | xxd prints it like that"},
	{"put", "lease", "", "etcdctl put --lease works here too"},
	{"put", "ignore-value", "", "okapi put keeps the value only with --acl"},
	{"put", "prev-kv", "", "okapi log NAME --values shows what was there"},
	{"put", "s", "s", "okapi stat NAME shows it"},
	{"put", "b", "b", "base64 -d | okapi put NAME - writes such a value"},
	{"put", "v", "v", "--if-tag TAG writes only what nobody has changed, and okapi get -o json shows the tag"},
	{"rm", "v", "v", "--if-tag TAG removes only what nobody has changed, and okapi get -o json shows the tag"},
	{"rm", "b", "b", "leave it out, as okapi rm chooses the steps"},
	{"rm", "from-key", "", "-r removes what is below a name"},
	{"rm", "range", "", "-r removes what is below a name"},
	{"rm", "prev-kv", "", "okapi log NAME --values shows what was there"},
	{"create", "t", "t", "--ttl takes a time such as 10m"},
	{"create", "e", "e", "an ephemeral znode ends with its client, so okapi elect NAME -- COMMAND keeps one while a program runs"},
	{"watch", "prev-kv", "", "okapi log NAME --values shows what was there"},
	{"watch", "progress-notify", "", "leave it out"},
	{"watch", "interactive", "i", "okapi watch NAME takes one name"},
	{"watch", "m", "m", "leave out -r to watch one znode"},
	{"stat", "w", "w", "okapi watch NAME waits for changes"},
	{"elect", "listen", "l", "okapi locks NAME shows who leads"},
	{"user add", "new-user-password", "", "okapi user add NAME reads it from standard input"},
	{"user get", "detail", "", "okapi role get ROLE shows what a role may do"},
	{"member list", "consistency", "", "leave it out, as the leader is asked"},
}

// addOtherNames adds the commands and flags that have another name in etcdctl or zkCli.sh.
func addOtherNames(root *cobra.Command) {
	for _, o := range otherCommands {
		above, name := root, o.name
		if first, rest, below := strings.Cut(name, " "); below {
			above, _, _ = root.Find([]string{first})
			name = rest
		}
		c := &cobra.Command{Use: name, Short: "Here: " + o.instead + ".", Hidden: true, DisableFlagParsing: true, RunE: o.run}
		if o.same != "" {
			c.Short, c.ValidArgsFunction = "The same as okapi "+o.same+".", o.complete
		}
		above.AddCommand(c)
	}
	for _, o := range otherFlags {
		o.add(root)
	}
}

// run runs okapi's own command, or says what to use.
func (o otherCommand) run(cmd *cobra.Command, args []string) error {
	if o.same == "" {
		return fmt.Errorf("okapi has no %s: %s", o.name, o.instead)
	}
	root := cmd.Root()
	// Two names are a range in etcdctl, and okapi rm would remove both.
	if own, _, err := root.Find(strings.Fields(o.same)); err == nil && own.Name() == "rm" && own.ParseFlags(args) == nil && own.Flags().NArg() > 1 {
		return fmt.Errorf("okapi %s takes one name: okapi rm removes each name that it gets, and -r what is below", o.name)
	}
	if at := slices.Index(args, "-w"); at >= 0 && o.same == "status" { // It is --watch there.
		args[at] = "--output"
	}
	root.SetArgs(append(strings.Fields(o.same), args...))
	return root.ExecuteContext(cmd.Context())
}

// complete completes arguments as okapi's own command does.
func (o otherCommand) complete(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	own, _, err := cmd.Root().Find(strings.Fields(o.same))
	if err != nil || own.ValidArgsFunction == nil || own.ParseFlags(args) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	own.SetContext(cmd.Context())
	return own.ValidArgsFunction(own, own.Flags().Args(), typed)
}

// add adds the flag to all commands that have the one that does the same.
func (o otherFlag) add(c *cobra.Command) {
	for _, below := range c.Commands() {
		o.add(below)
	}
	flags := c.Flags()
	if c.PersistentFlags().HasFlags() {
		flags = c.PersistentFlags()
	}
	same := flags.Lookup(o.same)
	if !isCommand(c, o.of) || same == nil && o.same != unused || flags.Lookup(o.name) != nil {
		return
	}
	f := &pflag.Flag{Name: o.name, Shorthand: o.short, Hidden: true}
	if o.same == unused {
		f.Value, f.NoOptDefVal = new(unusedValue), "true"
	} else {
		f.Value, f.DefValue, f.NoOptDefVal = same.Value, same.DefValue, same.NoOptDefVal
	}
	if flags.ShorthandLookup(o.short) != nil {
		f.Shorthand = ""
	}
	flags.AddFlag(f)
}

// isCommand reports whether a command has this name. An empty name stands for all commands.
func isCommand(c *cobra.Command, name string) bool {
	return name == "" || name == strings.TrimPrefix(c.CommandPath(), "okapi ")
}

// unusedValue is the value of a flag that has no effect.
type unusedValue struct{}

func (unusedValue) Set(string) error { return nil }
func (unusedValue) String() string   { return "" }
func (unusedValue) Type() string     { return "bool" }

// explainOtherFlag returns an error that says what to do, if an unknown flag is one of missingFlags; else nil.
func explainOtherFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return nil
	}
	name, group := unknown.GetSpecifiedName(), unknown.GetSpecifiedShortnames()
	i := slices.IndexFunc(missingFlags[:], func(o missingFlag) bool {
		return isCommand(cmd, o.of) && (o.name == cmp.Or(group, name) || group != "" && o.short == name)
	})
	if i < 0 {
		return nil
	}
	typed := "--" + name
	if group != "" {
		typed = "-" + cmp.Or(missingFlags[i].short, group)
	}
	return fmt.Errorf("%s has no %s: %s", cmd.CommandPath(), typed, missingFlags[i].instead)
}
