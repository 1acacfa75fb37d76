package admin

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// otherLayout is a layout of locks that okapi shows, but in which it takes no place.
type otherLayout struct {
	like, kind string
	node       bool
	// part is a text in each name. It is much faster to find than name.
	part string
	// name matches the names of the places. If it has a group, that is the number of a place in a queue. Otherwise the
	// znode or key is the whole lock, and the client that has created it holds it.
	name *regexp.Regexp
	// label describes a contender. ok is false if the value is not one of the library. If label is nil, the value
	// is shown as it is.
	label func(it *state.Item) (label string, ok bool)
}

// sequenceGroup matches the number of a sequential znode, also after its 32 bits have overflowed.
const sequenceGroup = `([0-9]{10}|-[0-9]{9,10})$`

var consulHolder = regexp.MustCompile(`(?s)^` + services.ConsulKeys + `.+` + services.ConsulHolderSuffix + `$`)

var otherLayouts = []otherLayout{
	// WriteLock has the session in the name: in decimal for Java, and in hexadecimal for C.
	{api.ZooKeeperRecipes, api.Mutex, true, "/x-", regexp.MustCompile(`./x--?[0-9a-f]+-` + sequenceGroup), noLabel},
	// LeaderElectionSupport
	{api.ZooKeeperRecipes, api.Election, true, "/n_", regexp.MustCompile(`./n_` + sequenceGroup), nil},
	{api.Solr, api.Election, true, "-n_", regexp.MustCompile(`./-?[0-9]+-[^/]+-n_` + sequenceGroup), solrLabel},
	{api.Kafka, api.LeaderKey, true, "/controller", regexp.MustCompile(`^(?:/[^/]+|.*kafka.*)?/controller$`), kafkaLabel},
	{api.HBase, api.LeaderKey, true, "/master", regexp.MustCompile(`hbase[^/]*/master$`), hbaseLabel},
	{api.Hadoop, api.LeaderKey, true, "/ActiveStandbyElectorLock", regexp.MustCompile(`/ActiveStandbyElectorLock$`), hadoopLabel},
	{api.Helix, api.LeaderKey, true, "/LEADER", regexp.MustCompile(`/CONTROLLER/LEADER$`), helixLabel},
	{api.ElasticJob, api.LeaderKey, true, "/instance", regexp.MustCompile(`/leader/election/instance$`), nil},
	{api.PythonEtcd3, api.Mutex, false, "/locks/", regexp.MustCompile(`^/locks/.`), uuidLabel},
	// tooz puts no slash before the name of the lock.
	{api.Tooz, api.Mutex, false, "/tooz/locks", regexp.MustCompile(`^/tooz/locks.`), uuidLabel},
	{api.Consul, api.Mutex, false, services.ConsulHolderSuffix, consulHolder, consulLabel},
}

// otherPlaceOf is placeOf for otherLayouts.
func otherPlaceOf(o state.Owned) (lockPlace, bool) {
	for _, l := range otherLayouts {
		if l.node != o.Node || o.Owner == 0 || !strings.Contains(o.Name, l.part) {
			continue
		}
		match := l.name.FindStringSubmatch(o.Name)
		if match == nil {
			continue
		}
		p := lockPlace{
			lock:       wholeLockOf(o.Name, o.Node),
			lockPrefix: lockPrefix{like: l.like, kind: l.kind},
			name:       o.Name,
			node:       o.Node,
			owner:      o.Owner,
			other:      new(l),
		}
		if len(match) > 1 {
			p.lock.Path = path.Dir(o.Name)
			p.number, _ = strconv.ParseInt(match[1], 10, 64) // The pattern allows only numbers.
		}
		return p, true
	}
	return lockPlace{}, false
}

// isWholeLock reports whether the place is a lock of one znode or key, which has no queue.
func (p *lockPlace) isWholeLock() bool { return p.lock == wholeLockOf(p.name, p.node) }

func wholeLockOf(place string, node bool) api.Name {
	return api.NameOf(strings.TrimSuffix(place, services.ConsulHolderSuffix), node)
}

// otherContender returns the contender of an item that has one of otherLayouts; nil for any other item.
func otherContender(it *state.Item) *contender {
	o := state.Owned{Owner: it.Owner, Name: it.Name, Node: it.Node}
	if p, ok := commonPlaceOf(o); ok && p.kind != api.LeaderKey { // python-etcd3 may have a lock named leader.
		return nil
	}
	if p, ok := otherPlaceOf(o); ok {
		return new(contenderAt(p, it))
	}
	return nil
}

// holderBytesMax is the size of the largest value in which the name of a holder is looked for.
const holderBytesMax = 64 << 10

// describe sets the label of a contender. If the value is not one of the library, the library is unknown.
func (l *otherLayout) describe(c *contender, it *state.Item) {
	if l.label == nil {
		return
	}
	label, ok := "", false
	if len(it.Data) <= holderBytesMax {
		label, ok = l.label(it)
	}
	if !ok {
		c.like = ""
		return
	}
	c.Label = shownLabel(label)
}

// shownLabel returns a label, or the empty text if it is too long or no text.
func shownLabel(label string) string {
	if len(label) > whoMax || api.ValueOf([]byte(label)).Text == nil {
		return ""
	}
	return label
}

func noLabel(*state.Item) (string, bool) { return "", true }

// solrLabel returns the node or core in a name of the form SESSION-NODE-n_NUMBER.
func solrLabel(it *state.Item) (string, bool) {
	_, rest, _ := strings.Cut(strings.TrimPrefix(path.Base(it.Name), "-"), "-")
	return rest[:max(strings.LastIndex(rest, "-n_"), 0)], true
}

func kafkaLabel(it *state.Item) (string, bool) {
	var v struct{ BrokerID json.Number }
	err := json.Unmarshal(it.Data, &v)
	return "broker " + string(v.BrokerID), err == nil && v.BrokerID != ""
}

// hbaseLabel returns the host of the master. After a header, the value has the message Master of ZooKeeper.proto. Its
// first field is a ServerName, whose first field is the host.
func hbaseLabel(it *state.Item) (string, bool) {
	_, message, found := bytes.Cut(it.Data, []byte("PBUF"))
	server, _ := cutShortField(message, 1)
	host, _ := cutShortField(server, 1)
	return string(host), found
}

// hadoopLabel returns the id of the NameNode or ResourceManager. It is the second field in the messages of both.
func hadoopLabel(it *state.Item) (string, bool) {
	_, rest := cutShortField(it.Data, 1)
	id, _ := cutShortField(rest, 2)
	return string(id), true
}

// cutShortField cuts a protobuf field of fewer than 128 bytes from the beginning of a message. Both results are nil if
// the message begins with something else.
func cutShortField(message []byte, number byte) (field, rest []byte) {
	const lengthDelimited = 2
	if len(message) < 2 || message[0] != number<<3|lengthDelimited || int(message[1]) > min(len(message)-2, 127) {
		return nil, nil
	}
	end := 2 + int(message[1])
	return message[2:end], message[end:]
}

func helixLabel(it *state.Item) (string, bool) {
	var v struct{ ID string }
	err := json.Unmarshal(it.Data, &v)
	return v.ID, err == nil
}

func consulLabel(it *state.Item) (string, bool) {
	var v struct{ Session string }
	err := json.Unmarshal(it.Data, &v)
	return "session " + v.Session, err == nil
}

// uuidLabel returns the 16 bytes of a UUID in hexadecimal.
func uuidLabel(it *state.Item) (string, bool) {
	if len(it.Data) != 16 {
		return "", false
	}
	return hex.EncodeToString(it.Data), true
}
