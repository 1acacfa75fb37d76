package conformance

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestZKClientClickHouse runs the current ClickHouse as a library (its makers' own package), with tables in ZooKeeper.
// At okapi it uses the requests of ClickHouse Keeper. As a library it cannot replicate rows: see
// TestZKClientClickHouseServers.
func TestZKClientClickHouse(t *testing.T) {
	both, packages := servers(t), harness.RequirePackages(t, "clickhouse")
	t.Setenv("PYTHONPATH", packages)
	runScenarios(t, "ClickHouse", both, "python3", "clients/clickhouse_scenarios.py")
}

// clickHouse is a running ClickHouse server.
type clickHouse struct {
	t      *testing.T
	number int
	http   string
}

// clickHouseConfig is the configuration of a server: its folder, its three ports, its number, the ports of okapi, and
// the query ports of both servers.
const clickHouseConfig = `<yandex>
<logger><level>information</level><log>%[1]s/log</log><errorlog>%[1]s/errors</errorlog></logger>
<listen_host>127.0.0.1</listen_host><http_port>%[2]s</http_port><tcp_port>%[3]s</tcp_port>
<interserver_http_host>127.0.0.1</interserver_http_host><interserver_http_port>%[4]s</interserver_http_port>
<path>%[1]s/data/</path><tmp_path>%[1]s/tmp/</tmp_path><format_schema_path>%[1]s/schemas/</format_schema_path><user_files_path>%[1]s/files/</user_files_path>
<mark_cache_size>10000000</mark_cache_size><merge_tree><zookeeper_session_expiration_check_period>1</zookeeper_session_expiration_check_period></merge_tree>
<users_config>%[1]s/users.xml</users_config><default_profile>default</default_profile><default_database>default</default_database>
<zookeeper>%[6]s<session_timeout_ms>10000</session_timeout_ms></zookeeper>
<macros><replica>%[5]d</replica></macros><distributed_ddl><path>/clickhouse/ddl</path></distributed_ddl>
<remote_servers><both><shard><internal_replication>true</internal_replication>%[7]s</shard></both></remote_servers>
</yandex>`

const clickHouseUsers = `<yandex><profiles><default><distributed_ddl_task_timeout>60</distributed_ddl_task_timeout></default></profiles><quotas><default/></quotas>
<users><default><password></password><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota></default></users></yandex>`

// startClickHouses starts two servers that replicate through okapi.
func startClickHouses(t *testing.T, members []*harness.Member) (both [2]clickHouse) {
	t.Helper()
	if _, err := exec.LookPath("clickhouse-server"); err != nil {
		missing(t, "no ClickHouse server: apt-get install clickhouse-server")
	}
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	var okapis, queries strings.Builder
	for i, m := range members {
		fmt.Fprintf(&okapis, `<node index="%d"><host>127.0.0.1</host><port>%s</port></node>`, i+1, port(m.ZooKeeper))
	}
	var ports [2][3]string
	for i := range ports {
		for j := range ports[i] {
			ports[i][j] = port(harness.FreeAddress(t))
		}
		fmt.Fprintf(&queries, "<replica><host>127.0.0.1</host><port>%s</port></replica>", ports[i][1])
	}
	for i, p := range ports {
		folder := t.TempDir()
		config := fmt.Sprintf(clickHouseConfig, folder, p[0], p[1], p[2], i+1, okapis.String(), queries.String())
		for name, text := range map[string]string{"config.xml": config, "users.xml": clickHouseUsers} {
			if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		server := exec.Command("clickhouse-server", "--config-file="+filepath.Join(folder, "config.xml"))
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = server.Process.Kill()
			_ = server.Wait()
			if log, err := os.ReadFile(filepath.Join(folder, "errors")); t.Failed() && err == nil {
				t.Logf("errors of server %d:\n%s", i+1, log[max(0, len(log)-4000):])
			}
		})
		both[i] = clickHouse{t: t, number: i + 1, http: "http://127.0.0.1:" + p[0] + "/?query="}
	}
	return both
}

// ask makes a query.
func (c *clickHouse) ask(query string) (string, error) {
	reply, err := http.Post(c.http+url.QueryEscape(query), "text/plain", http.NoBody)
	if err != nil {
		return "", err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s", text)
	}
	return strings.TrimSpace(string(text)), err
}

// want repeats a query until the answer is as wanted. Changes need a moment to reach the other server, and sessions are
// opened again when a member of okapi ends.
func (c *clickHouse) want(query, want string) {
	c.t.Helper()
	waittest.Eventually(c.t, fmt.Sprintf("server %d: %s", c.number, query), func() string {
		if got, err := c.ask(query); err != nil || got != want {
			return fmt.Sprintf("%q, %v, want %q", got, err, want)
		}
		return ""
	})
}

// TestZKClientClickHouseServers runs two ClickHouse servers, in Debian's release, that replicate tables through three
// members of okapi. One of these members ends meanwhile.
func TestZKClientClickHouseServers(t *testing.T) {
	cluster := harness.NewCluster(t, tools, 3)
	cluster.Start()
	both := startClickHouses(t, cluster.Members)
	one, two := &both[0], &both[1]
	one.want("select 1", "1")
	two.want("select 1", "1")
	onBoth := func(query string) {
		t.Helper()
		if got, err := one.ask(query); err != nil || strings.Count(got, "\n") != 1 {
			t.Fatalf("%s: %q, %v, want an answer of each server", query, got, err)
		}
	}
	onBoth("create table t on cluster both (d Date, k UInt32) engine=ReplicatedMergeTree('/clickhouse/tables/t','{replica}') partition by toYYYYMM(d) order by k")
	one.want("insert into t values ('2026-01-01',1),('2026-02-01',2)", "")
	two.want("insert into t values ('2026-01-01',3)", "")
	one.want("select groupArray(k) from (select k from t order by k)", "[1,2,3]")
	two.want("select groupArray(k) from (select k from t order by k)", "[1,2,3]")
	onBoth("alter table t on cluster both add column w UInt8 default 5")
	two.want("select sum(w) from t", "15")
	one.want("alter table t drop partition 202602", "")
	one.want("optimize table t partition 202601 final", "")
	two.want("select count(), sum(rows) from system.parts where table = 't' and active", "1\t2")

	cluster.Leader().Kill()
	two.want("insert into t (d, k) values ('2026-03-01',9)", "")
	one.want("select max(k) from t", "9")
	onBoth("drop table t on cluster both")
	one.want("select count() from system.zookeeper where path = '/clickhouse/tables'", "0")
}
