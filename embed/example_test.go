package embed_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/embed"
)

// A test calls [embed.Start] instead, which also closes the member.
func ExampleNew() {
	m, err := embed.New()
	if err != nil {
		panic(err)
	}
	defer m.Close()

	// Give m.ZooKeeperAddr() to a ZooKeeper client, m.EtcdAddr() to an etcd client, or use HTTP.
	resp, err := http.Get(m.URL() + "/readyz")
	if err != nil {
		panic(err)
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status)
	// Output: 200 OK
}

func ExampleMember_Advance() {
	m, err := embed.New()
	if err != nil {
		panic(err)
	}
	defer m.Close()
	post(m.URL()+"/v3/lease/grant", `{"ID": 1, "TTL": 3600}`)

	for range 2 {
		if err := m.Advance(40 * time.Minute); err != nil {
			panic(err)
		}
		fmt.Println(post(m.URL()+"/v3/lease/leases", `{}`)["leases"])
	}
	// Output:
	// [map[ID:1]]
	// <nil>
}

func ExampleMember_Restart() {
	m, err := embed.New()
	if err != nil {
		panic(err)
	}
	defer m.Close()
	post(m.URL()+"/v3/kv/put", `{"key": "YQ=="}`)

	if err := m.Restart(); err != nil {
		panic(err)
	}
	fmt.Println(post(m.URL()+"/v3/kv/range", `{"key": "YQ=="}`)["count"])
	// Output: 1
}

func ExampleMember_NewLink() {
	m, err := embed.New()
	if err != nil {
		panic(err)
	}
	defer m.Close()
	link, err := m.NewLink()
	if err != nil {
		panic(err)
	}

	link.Partition()
	impatient := http.Client{Timeout: 50 * time.Millisecond}
	_, err = impatient.Get(link.URL() + "/readyz")
	fmt.Println("the link hangs:", err != nil)
	fmt.Println("other clients write at revision", post(m.URL()+"/v3/kv/put", `{"key": "YQ=="}`)["header"].(map[string]any)["revision"])
	// Output:
	// the link hangs: true
	// other clients write at revision 2
}

// post sends a request to etcd's JSON gateway on a new connection, and returns the answer.
func post(url, body string) (answer map[string]any) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		panic(err)
	}
	return answer
}
