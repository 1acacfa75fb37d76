"""A client that reads /app/config and changes jobs, with a pause in seconds between two requests."""
import random
import sys
import time

from kazoo.client import KazooClient

random.seed(1)
client = KazooClient(sys.argv[1], timeout=30)
client.start()
print("ready", flush=True)
while True:
    time.sleep(float(sys.argv[2]))
    if random.random() < 0.1:
        client.retry(client.set, f"/jobs/queue/job-{random.randrange(100, 103):07}", b'{"state":"running"}')
    else:
        client.retry(client.get, "/app/config")
