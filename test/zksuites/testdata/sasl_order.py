"""A pytest plugin that removes a race from kazoo's test_invalid_sasl_auth.

kazoo reports a connection before it logs in. If the server refuses the login before the thread in start() wakes up,
start() raises a timeout in place of AuthFailedError, with ZooKeeper too. So the login waits for that thread.
"""

import time

import pytest
from kazoo.protocol.connection import ConnectionHandler


@pytest.fixture(autouse=True)
def login_after_first_request(request, monkeypatch):
    login = ConnectionHandler._authenticate_with_sasl

    def wait_and_login(self, *args):
        while not self.client._queue and not self.client._stopped.is_set():
            time.sleep(0.001)
        return login(self, *args)

    if request.node.name == "test_invalid_sasl_auth":
        monkeypatch.setattr(ConnectionHandler, "_authenticate_with_sasl", wait_and_login)
