"""Two Patroni nodes. a must stay the primary until standard input ends. Then a falls silent, and b takes over."""
import select
import sys
import time

from patroni.dcs import get_dcs

token, rest_api, *addresses = sys.argv[1:]


def node(name, address):
    consul = {"host": address, "token": token, "register_service": True, "service_check_interval": "1s"}
    return get_dcs({"scope": "pg", "name": name, "ttl": 20, "loop_wait": 1, "retry_timeout": 60, "consul": consul})


def touch(n, role, state="running"):
    n.get_cluster()
    assert n.touch_member({"role": role, "state": state, "api_url": rest_api, "conn_url": "postgres://192.0.2.1:5432/postgres"})


def primaries():
    return [one["Service"]["ID"] for one in b._client.health.service("pg", tag="primary", passing=True)[1]]


def cycle():
    """One round of both nodes. Any error here would demote a real primary."""
    assert a.update_leader(a.get_cluster(), 5)
    touch(a, "primary")
    touch(b, "replica")
    assert not b.attempt_to_acquire_leader()
    now = b.get_cluster()
    assert (now.leader.version, now.leader.session) == (elected.version, elected.session), now.leader
    assert sorted(m.name for m in now.members) == ["a", "b"] and now.config.data == {"ttl": 20}, now
    assert not b.watch(elected.version, 1), "b is woken without a change"


a, b = map(node, "ab", addresses)
assert a.initialize(sysid="7") and not b.initialize(sysid="8")
assert a.set_config_value('{"ttl": 20}') and a.attempt_to_acquire_leader()
elected = b.get_cluster().leader
b.watch(None, 0)  # The first watch always returns at once.
while primaries() != ["pg/a"]:
    cycle()
print("a is the primary")
while not select.select([sys.stdin], [], [], 0)[0]:
    cycle()
    assert primaries() == ["pg/a"]

touch(a, "primary", "stopped")
while not b.watch(elected.version, 2):
    touch(b, "replica")
while not b.attempt_to_acquire_leader():  # The lock delay is 1 ms.
    time.sleep(0.1)
assert [m.name for m in b.get_cluster().members] == ["b"]
touch(b, "primary")
assert primaries() == ["pg/b"]
assert not a.attempt_to_acquire_leader() and a.get_cluster().leader.name == "b"
print("b is the primary")
time.sleep(600)  # The test takes an exit for a failure.
