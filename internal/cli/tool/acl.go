package tool

import (
	"crypto/md5"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// parseACL parses an access list in the form of zkCli.sh: scheme:id:permissions, separated by commas. The id may have
// colons.
func parseACL(text string) (all []api.ACL, err error) {
	if text == "" {
		return nil, nil
	}
	for one := range strings.SplitSeq(text, ",") {
		a, err := parseACLEntry(strings.TrimSpace(one))
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

func parseACLEntry(text string) (api.ACL, error) {
	scheme, rest, _ := strings.Cut(text, ":")
	last := strings.LastIndexByte(rest, ':')
	if scheme == "" || last < 0 || strings.Trim(rest[last+1:], "cdrwa") != "" {
		return api.ACL{}, fmt.Errorf("ACL: %q: want scheme:id:permissions, such as world:anyone:r; the permissions are some of cdrwa", text)
	}
	a := api.ACL{Perms: rest[last+1:], Scheme: scheme, ID: rest[:last]}
	if user, secret, _ := strings.Cut(a.ID, ":"); scheme == "digest" && !isHash(secret) {
		sum := sha1.Sum([]byte(a.ID))
		return a, fmt.Errorf("ACL: nobody could log in as %s, because digest takes a hash in place of the password %s: "+
			"if that is the password, write digest:%[1]s:%[3]s:%[4]s",
			user, secret, base64.StdEncoding.EncodeToString(sum[:]), a.Perms)
	}
	return a, nil
}

// isHash reports whether a text has the form of a hash. A ZooKeeper can be set to use others than SHA-1. The shortest
// one is MD5.
func isHash(text string) bool {
	sum, err := base64.StdEncoding.DecodeString(text)
	return err == nil && len(sum) >= md5.Size
}

// aclText writes an access list with one entry a line, in the form that parseACLEntry reads.
func aclText(all []api.ACL) string {
	var text strings.Builder
	for _, a := range all {
		text.WriteString(a.Scheme + ":" + a.ID + ":" + a.Perms + "\n")
	}
	return text.String()
}
