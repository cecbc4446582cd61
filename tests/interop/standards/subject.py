"""The server under test: ours, or with TRUSS_ETCD a real etcd of the release TRUSS_LEVEL."""
import contextlib
import json
import os
import time
import unittest

import plain_http
import servers

ETCD = os.environ.get("TRUSS_ETCD")
LEVEL = os.environ.get("TRUSS_LEVEL", "3.6")
BIN, WORK = os.environ["TRUSS_BIN"], os.environ["WORK"]
PATIENCE = int(os.environ.get("TRUSS_PATIENCE", "100"))  # seconds; only what is broken takes so long

ours_alone = unittest.skipIf(ETCD, "etcd doesn't promise it")


def releases(*these):
    return unittest.skipIf(ETCD and LEVEL not in these, "of other releases")


def start(*flags, level=LEVEL, **more):
    """A servers.Server; `more` as for its Case."""
    case = servers.Case("", ["--heartbeat-interval=20", "--election-timeout=200", *flags], **more)
    server = servers.Server(ETCD, case) if ETCD else servers.Server(BIN + "/member", case, ["--compat=" + level])
    server.port = int(server.endpoint.split(":")[1])
    return server


@contextlib.contextmanager
def serving(*flags, **more):
    with start(*flags, **more) as server:
        assert server.wait(PATIENCE), "it doesn't serve:\n" + server.text()[-1500:]
        yield server


@contextlib.contextmanager
def serving_tls(certificate="server.pem"):
    """Beside its plain port it has `tls_port`."""
    port = servers.free_ports()[0]
    with serving(f"--listen-client-urls={{client}},https://127.0.0.1:{port}", f"--cert-file={WORK}/{certificate}",
                 f"--key-file={WORK}/server.key") as server:
        server.tls_port = port
        yield server


def post(server, path, **fields):
    return json.loads(plain_http.ask(server.port, "POST", "/v3/" + path, body=json.dumps(fields).encode()).body)


def soon(condition):
    until = time.monotonic() + PATIENCE
    while not condition() and time.monotonic() < until:
        time.sleep(0.05)
    return condition()
