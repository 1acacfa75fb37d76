"""A client of a ZooKeeper that opens a new session again and again."""
import sys

from kazoo.client import KazooClient

for _ in range(60):
    client = KazooClient(sys.argv[1])
    client.start()
    client.stop()
print("done", flush=True)
