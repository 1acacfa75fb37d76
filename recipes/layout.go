package recipes

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Layout is how a library stores its recipes in ZooKeeper. All clients of one recipe must use the same layout. On etcd
// there is only one layout, that of etcd's packages concurrency and recipes.
type Layout int

const (
	// Curator is the layout of Apache Curator, for Java. The lock of go-zookeeper has it too.
	Curator Layout = iota
	// Kazoo is the layout of kazoo, for Python.
	Kazoo
)

// String returns the name of the layout.
func (l Layout) String() string {
	switch l {
	case Curator:
		return "Curator"
	case Kazoo:
		return "Kazoo"
	}
	return "Layout(" + strconv.Itoa(int(l)) + ")"
}

// layout has all that differs between the libraries. Folders are given by what follows the name of the recipe. In the
// names of entries, %s stands for an id that no other entry has.
type layout struct {
	// isZooKeeper is true on ZooKeeper, which appends a number to the names of contenders and items.
	isZooKeeper bool
	// containers is true if the library copes with folders that vanish when they are empty.
	containers bool

	mutex, candidate, reader, writer contenderKind

	// A semaphore has an entry for each permit in permitFolder. Contenders for the next permit wait in permitQueue.
	permitFolder, permitQueue, permitName string
	// permitNumbered is true if ZooKeeper appends a number to permitName.
	permitNumbered bool
	// storesLimit is true if the value of the semaphore's entry is its limit.
	storesLimit bool

	// A queue has its items in itemFolder. An entry of the same name in claimFolder claims an item.
	itemFolder, claimFolder string
	// keyFolder has the keys of PutOnce.
	keyFolder string
	// itemName returns the name of a new item. Its priority may be noPriority.
	itemName func(priority int) string
	// itemPriority returns a text by which items sort before their age counts. ok is false if the entry is no item.
	itemPriority func(name string) (priority string, ok bool)
	// framesItems is true if values have the frame of Curator's ItemSerializer.
	framesItems bool

	// participantFolder has the participants of a double barrier.
	participantFolder string
	// memberSuffix follows the id of a member of a group.
	memberSuffix string

	formatCounter func(int64) []byte
	parseCounter  func([]byte) (int64, error)
}

// noPriority is the priority of an item of a Queue.
const noPriority = -1

// numberDigits is the length of the number that ZooKeeper appends.
const numberDigits = 10

func curatorLayout() *layout {
	return &layout{
		isZooKeeper: true, containers: true,
		mutex: curatorMutex, candidate: curatorLatch, reader: curatorReader, writer: curatorWriter,
		permitFolder: "/leases", permitQueue: "/locks", permitName: "_c_%s-lease-", permitNumbered: true,
		claimFolder: "-locks", keyFolder: "-keys", itemPriority: numberedItem("queue-"), framesItems: true,
		itemName: func(priority int) string {
			if priority == noPriority {
				return "queue-"
			}
			return fmt.Sprintf("queue-1%08X", priority)
		},
		formatCounter: func(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) },
		parseCounter: func(value []byte) (int64, error) {
			if len(value) != 8 {
				return 0, fmt.Errorf("the value has %d bytes, and a counter of Curator has 8", len(value))
			}
			return int64(binary.BigEndian.Uint64(value)), nil
		},
	}
}

func kazooLayout() *layout {
	const defaultPriority = 100
	return &layout{
		isZooKeeper: true,
		mutex:       kazooLock, candidate: kazooLock, reader: kazooReader, writer: kazooLock,
		permitQueue: "-__lock__", permitName: "%s", storesLimit: true,
		itemFolder: "/entries", claimFolder: "/taken", keyFolder: "/keys", itemPriority: numberedItem("entry-"),
		itemName: func(priority int) string {
			if priority == noPriority {
				priority = defaultPriority
			}
			return fmt.Sprintf("entry-%03d-", priority)
		},
		memberSuffix:  "__party__",
		formatCounter: formatDecimal, parseCounter: parseDecimal,
	}
}

func etcdLayout() *layout {
	return &layout{
		mutex: etcdLock, candidate: etcdLock, reader: etcdReader, writer: etcdWriter,
		permitFolder: "/leases", permitQueue: "/locks", permitName: "%s",
		claimFolder: "-locks", keyFolder: "-keys",
		itemName: func(priority int) string {
			if priority == noPriority {
				return strconv.FormatInt(time.Now().UnixNano(), 10)
			}
			return fmt.Sprintf("%05d/%016d", priority, time.Now().UnixMicro())
		},
		itemPriority: func(name string) (string, bool) {
			number := name[strings.LastIndexByte(name, '/')+1:]
			return strings.TrimSuffix(name, number), len(number) >= 16 && isDigits(number)
		},
		participantFolder: "/waiters",
		formatCounter:     formatDecimal, parseCounter: parseDecimal,
	}
}

// numberedItem returns layout.itemPriority for names with a prefix, a priority, and ZooKeeper's number.
func numberedItem(prefix string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		head, _, numbered := cutNumber(name)
		return head, numbered && strings.HasPrefix(name, prefix)
	}
}

// cutNumber splits a name before the number that ZooKeeper has appended. ok is false if there is none.
func cutNumber(name string) (head, number string, ok bool) {
	at := len(name) - numberDigits
	if at < 0 || !isDigits(name[at:]) {
		return name, "", false
	}
	return name[:at], name[at:], true
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

func formatDecimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func parseDecimal(value []byte) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(string(value)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("the value %.40q is no decimal number", value)
	}
	return n, nil
}
