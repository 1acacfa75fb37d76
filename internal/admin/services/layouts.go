package services

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// layout is how one library or program stores its instances.
type layout struct {
	name string
	// place reports whether an entry is where the layout has its entries.
	place func(e *entry) (place, bool)
	// decode returns the instance of an entry at such a place. It returns false if the content is not of the layout.
	decode func(e *entry) (instance, bool)
}

// place is what the name of an entry says about its service.
type place struct {
	// folder is the beginning of the names of all entries of the service, without a slash at its end.
	folder  string
	service string
	// certain says that nothing else is stored at such a place. Then even a service without a readable entry is shown.
	certain bool
}

// layouts are tried in this order. Those with a place of their own come before those that may be anywhere. But okapi's
// own is the first: its services may have any name, and its values are also those of Curator and gRPC.
var layouts = []layout{
	{api.LayoutOkapi, anyFolder, okapiInstance},
	{api.LayoutDubbo, dubboPlace, dubboProvider},
	{api.LayoutKafka, kafkaPlace, kafkaBroker},
	{api.LayoutSolr, solrPlace, solrNode},
	{api.LayoutHBase, hbasePlace, hbaseRegionServer},
	{api.LayoutBookKeeper, bookKeeperPlace, bookie},
	{api.LayoutClickHouse, clickHousePlace, clickHouseReplica},
	{api.LayoutPatroni, patroniPlace, patroniMember},
	{api.LayoutSkyDNS, skyDNSPlace, skyDNSRecord},
	{api.LayoutGoMicro, goMicroPlace, goMicroNode},
	{api.LayoutKitex, kitexPlace, kitexInstance},
	{api.LayoutServerSet, serverSetPlace, serverSetMember},
	{api.LayoutNerve, nervePlace, nerveInstance},
	{api.LayoutDubboApplication, anyFolder, dubboApplication},
	{api.LayoutSpringCloud, anyZnode, springInstance},
	{api.LayoutCurator, anyZnode, curatorInstance},
	{api.LayoutKratos, anyFolder, kratosInstance},
	{api.LayoutGRPC, grpcPlace, grpcEndpoint},
	{api.LayoutGoZero, goZeroPlace, goZeroInstance},
	{api.LayoutGoKit, anyFolder, goKitInstance},
}

// Folder is a well-known place whose entries may have no session or lease.
type Folder struct {
	Name api.Name
	// Depth is the number of levels below the folder that may have entries; 0 for all.
	Depth int
}

// PersistentFolders returns the places to search for entries that do not expire. SkyDNS is also among the znodes,
// because okapi stores the keys of etcd's version 2 API there.
func PersistentFolders() []Folder {
	return []Folder{
		{Name: api.Name{Key: skyDNSRoot + "/"}},
		{Name: api.Name{Key: goMicroRoot + "/"}},
		{Name: api.Name{Path: skyDNSRoot}},
		{Name: api.Name{Path: Root}, Depth: 2},
	}
}

// entry is an Entry with the parts of its name.
type entry struct {
	*Entry
	// folder and base are the name before and after its last slash.
	folder, base string
}

func newEntry(e *Entry) *entry {
	name := e.Name.Path + e.Name.Key
	head, _, _ := strings.Cut(name, "://") // A key may end with a URL, whose slashes make no folders.
	folder, _ := split(head)
	return &entry{e, folder, strings.TrimPrefix(name[len(folder):], "/")}
}

// nameAt returns the znode or the key prefix for a folder of the entry.
func (e *entry) nameAt(folder string) api.Name {
	if e.Name.Node() {
		return api.Name{Path: folder}
	}
	return api.Name{Key: folder + "/"}
}

// decodeJSON decodes the value, which must be a JSON object. mark is a text that all values of the layout contain. It
// saves parsing a value once for each layout.
func (e *entry) decodeJSON(mark string, into any) bool {
	return bytes.Contains(e.Value, []byte(mark)) && json.Unmarshal(e.Value, into) == nil
}

// split cuts a name at its last slash. The folder is empty if there is none.
func split(name string) (folder, base string) {
	at := strings.LastIndexByte(name, '/')
	return name[:max(at, 0)], name[at+1:]
}

func baseOf(name string) string {
	_, base := split(name)
	return base
}

// anyFolder is the place of a layout whose users choose the folder. The service has the name of the folder.
func anyFolder(e *entry) (place, bool) {
	return place{folder: e.folder, service: baseOf(e.folder)}, e.folder != ""
}

// anyZnode is anyFolder for a layout that only ZooKeeper has.
func anyZnode(e *entry) (place, bool) {
	p, is := anyFolder(e)
	return p, is && e.Name.Node()
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }
