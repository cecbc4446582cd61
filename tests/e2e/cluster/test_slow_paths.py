"""A cluster works although its connections are slow to set up, or one of its networks drops packets."""
import contextlib
import socket
import time
from threading import Thread

import pytest

from harness import TRUSS, wait_for


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_RDWR)


def relay_slowly(listener, port, seconds):
    """Holds back the first bytes of each connection."""
    def carry(caller):
        time.sleep(seconds)
        with contextlib.suppress(OSError), caller, socket.create_connection(("127.0.0.1", port)) as callee:
            Thread(target=copy, args=(caller, callee), daemon=True).start()
            copy(callee, caller)

    with contextlib.suppress(OSError):
        while True:
            Thread(target=carry, args=(listener.accept()[0],), daemon=True).start()


@pytest.mark.long
def test_a_cluster_forms_although_handshakes_take_longer_than_dials_and_polls_may(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False, tls=lab.mutual_tls)
    for member in cluster:
        listener, hidden = socket.create_server(("127.0.0.1", member.peer_port)), lab.port()
        lab.defer(listener.close)
        lab.defer(listener.shutdown, socket.SHUT_RDWR)
        Thread(target=relay_slowly, args=(listener, hidden, 3), daemon=True).start()
        member.flags.append(f"--listen-peer-urls=https://127.0.0.1:{hidden}")
    cluster.start()


def drop_connections(lab, port):
    """A listener with a full queue ignores connection attempts, as a failed network does."""
    lab.defer(socket.create_server(("127.0.0.1", port), backlog=0).close)
    for _ in range(3):
        filler = socket.socket()
        lab.defer(filler.close)
        filler.setblocking(False)
        filler.connect_ex(("127.0.0.1", port))


def test_a_follower_renews_leases_although_the_first_url_of_the_leader_drops_packets(lab):
    cluster = lab.cluster(TRUSS, TRUSS, start=False, flags=["--heartbeat-interval=30", "--election-timeout=300"])
    entries = []
    for member in cluster:
        failed, member.peer_port = sorted([member.peer_port, lab.port()], key=str)  # Members sort their URLs.
        drop_connections(lab, failed)
        urls = [f"http://127.0.0.1:{failed}", member.peer_url]
        member.flags.append("--initial-advertise-peer-urls=" + ",".join(urls))
        entries += [f"{member.name}={url}" for url in urls]
    cluster.start("--initial-cluster=" + ",".join(entries))
    lease = wait_for(lambda: cluster[0].call("lease/grant", TTL=600), "a lease")["ID"]  # The short timeouts can cause an election.
    for member in cluster:
        wait_for(lambda member=member: "result" in member.call("lease/keepalive", ID=lease), "a renewal")
