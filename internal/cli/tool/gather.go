package tool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// forMember returns the path of a request that is to be forwarded to a member. path may have a query.
func forMember(path string, to api.ID) string {
	path, query, _ := strings.Cut(path, "?")
	return strings.TrimSuffix(path+"?member="+to.String()+"&"+query, "&")
}

// gather returns the answer of each member to a GET. One member asks the others. A ZooKeeper, an etcd and an older
// release cannot, so their members are asked at their client URLs.
func gather(ctx context.Context, c *client.Client, path string, query url.Values) ([]api.MemberAnswer, error) {
	var known api.Members
	if err := c.Get(ctx, "members", nil, &known); err != nil {
		return nil, err
	}
	var all []api.MemberAnswer
	if known.Forwards {
		query.Set("member", api.AllMembers)
		if err := c.Get(ctx, path, query, &all); err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(a api.MemberAnswer) bool { return a.Error == health.ErrOlder.Error() })
	}
	others := slices.DeleteFunc(slices.Clone(known.Members), func(m api.Member) bool {
		return slices.ContainsFunc(all, func(a api.MemberAnswer) bool { return a.ID == m.ID })
	})
	query.Del("member")
	request := &url.URL{Path: path, RawQuery: query.Encode()}
	return append(all, admin.Gather(ctx, request, others, func(ctx context.Context, m api.Member) ([]byte, error) {
		if len(known.Members) == 1 {
			m.ClientURLs = c.Addresses()
		}
		return getFromAny(ctx, c, m.ClientURLs, request.String())
	})...), nil
}

// getFromAny returns the first answer at the client URLs of a member.
func getFromAny(ctx context.Context, c *client.Client, urls []string, path string) ([]byte, error) {
	if len(urls) == 0 {
		return nil, errors.New("it has no client URL")
	}
	response, err := c.First(ctx, urls, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

// valuesOf decodes the values of all answers. It tells errs which members have not answered, and why.
func valuesOf[T any](answers []api.MemberAnswer, what string, errs io.Writer) (values []T) {
	unknown := map[string][]string{} // the members by the reason
	for _, a := range answers {
		for _, text := range a.Values {
			var one T
			if err := json.Unmarshal(text, &one); err != nil {
				a.Error = "read answer: " + err.Error()
				break
			}
			values = append(values, one)
		}
		if a.Error != "" && a.Name != "" { // A member without a name has never started.
			unknown[a.Error] = append(unknown[a.Error], a.Name)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(unknown)) {
		fmt.Fprintf(errs, "the %s of %s are not known: %s\n", what, telemetry.Quoted(listed(unknown[reason])), telemetry.Quoted(reason))
	}
	return values
}
