"""`peerbench serve` and `--remote`, with the mistakes and failures that a user meets."""
import contextlib
import itertools
import signal
import socket
import struct
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from xml.etree import ElementTree

import pytest

from e2e.tools.links import BRIEF, FAR, NEAR, on_far_host, serve, two_hosts
from harness import BIN, ETCD, TRUSS, peerbench

EVERYTHING = set(itertools.product(["outbound", "inbound"], ["message", "msgapp", "pipeline", "snapshot"]))
MIX = ["mix", "--duration=100ms", "--warm-up=10ms", "--rate=100"]


def measured(report):
    return {(row["direction"], row["channel"]) for row in report["channels"] if row["most_mb_per_second"] > 0 and row["latency"]["count"] > 0}


def start_long_run(lab, listener):
    """The snapshot takes minutes, but needs hardly any CPU time."""
    earlier = listener.log.count(" connected")
    client = lab.spawn(BIN / "peerbench", "link", listener.url, "--duration=10ms", "--snapshot-size=1GiB", "--snapshot-rate=1MiB")
    listener.wait_for_log(rf"( connected[\s\S]*){{{earlier + 1}}}")
    return client


def other_server(lab, status_of):
    """Returns the port of an HTTP server, and the list of the paths that it was asked for."""
    paths = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            paths.append(self.path)
            self.send_response_only(status_of(len(paths)))
            self.end_headers()
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    lab.defer(server.server_close)
    lab.defer(server.shutdown)
    return server.server_port, paths


@pytest.mark.tsan
def test_every_channel_is_measured_in_both_directions(lab):
    (home := lab.dir / "home").mkdir()
    listener = serve(lab, cwd=home, env={"TMPDIR": str(home)})
    result = peerbench("link", listener.url.removeprefix("http://"), *BRIEF, "--database-size=8GiB", "--plot", lab.dir / "plot.svg", "-o", "json")
    link = result.json["link"]
    assert measured(result.json) == EVERYTHING and not result.json["problems"]
    assert all(row["packets"] > 0 for row in result.json["channels"])
    assert link["database_bytes"] == 8 << 30 and link["transfer_seconds"] == max(way["transfer_seconds"] for way in link["directions"]) > 0
    assert link["writes_per_second"] == min(way["writes_per_second"] for way in link["directions"]) > 0
    labels = "".join(ElementTree.parse(lab.dir / "plot.svg").getroot().itertext())
    assert "inbound pipeline" in labels and "Throughput by message size, outbound" in labels
    saved = lab.write("report.json", result.out)
    assert peerbench("compare", saved, saved).lines[0] == "same"
    assert listener.stop() == 0 and not list(home.iterdir())


def test_heartbeat_and_mix_begin_with_the_conclusions(lab):
    listener = serve(lab)
    for words in MIX, ["heartbeat", "--gaps=20", "--heartbeat-interval=2ms", "--election-timeout=1m", "-o", "table"]:
        lines = peerbench(*words, "--remote", listener.url).lines
        assert [line.partition(":")[0] for line in lines[:6]] == ["outbound", "inbound", "round trip", "set", "write rate", "transfer"]


@pytest.mark.asan
def test_one_client_is_served_at_a_time_however_it_leaves(lab):
    listener = serve(lab)
    first = start_long_run(lab, listener)
    assert "is busy" in peerbench(*MIX, "--remote", listener.url, code=5).err
    assert first.stop(signal.SIGINT) == 130
    start_long_run(lab, listener).kill()
    peerbench(*MIX, "--remote", listener.url)


@pytest.mark.asan
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGTERM])
def test_a_restart_of_the_listener_ends_the_run(lab, how):
    port = lab.port()
    listener = serve(lab, port=port)
    client = start_long_run(lab, listener)
    assert listener.stop(how) in (0, -signal.SIGKILL)
    serve(lab, port=port)
    assert client.wait() == 5 and "lost the listener" in client.log and "set:" not in client.log


@pytest.mark.long
def test_each_end_gives_up_when_the_other_is_frozen(lab):
    listener = serve(lab)
    start_long_run(lab, listener).pause()
    listener.wait_for_log("disconnected")
    client = start_long_run(lab, listener)
    listener.pause()
    assert client.wait() == 5 and "lost the listener" in client.log


def test_tls_with_the_files_of_a_cluster(lab):
    tls = lab.mutual_tls
    listener = serve(lab, *tls.peer.flags, scheme="https")
    only_ca = [flag for flag in tls.peer.flags if flag.startswith("--cacert")]
    for flags in [], only_ca, tls.client.flags:
        assert "--cert" in peerbench(*MIX, "--remote", listener.url, *flags, code=5).err
    assert "use an http:// URL" in peerbench(*MIX, "--remote", serve(lab).url.replace("http", "https"), code=5).err
    assert "use an https:// URL" in peerbench(*MIX, "--remote", listener.url.replace("https", "http"), code=5).err
    assert measured(peerbench("link", listener.url.removeprefix("https://"), *BRIEF, *tls.peer.flags, "-o", "json").json) == EVERYTHING


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=str)
def test_a_member_is_not_taken_for_a_listener(lab, kind):
    member = lab.member(kind)
    for url in member.peer_url, member.client_url:
        assert "no load was sent" in peerbench("link", url, code=5).err


@pytest.mark.isolated
def test_serve_and_link_need_only_a_host(lab):
    lab.spawn(BIN / "peerbench", "serve").wait_for_log("listening on")
    for host in ["127.0.0.1", *["::1"] * Path("/proc/net/if_inet6").exists()]:
        result = peerbench("link", host, *BRIEF, "--sizes=512")
        assert result.lines[0].startswith("outbound: ") and sum(line.startswith("pipeline ") for line in result.lines) == 4
        assert "256 B" in result.out and "512 B" in result.out and "more than once" not in result.err


@pytest.mark.asan
def test_other_servers_get_one_request_and_bad_records_end_a_session(lab):
    port, paths = other_server(lab, lambda _: 200)
    peerbench("link", f"http://127.0.0.1:{port}", code=5)
    listener = serve(lab, port=(own_port := lab.port()))
    head = f"/peerbench/session?id=ab&port={port} HTTP/1.1\r\nHost: x\r\n".encode()
    with contextlib.ExitStack() as stack:
        down, up = (stack.enter_context(socket.create_connection(("127.0.0.1", own_port), 60)) for _ in range(2))
        down.sendall(b"GET " + head + b"\r\n")
        not_called_back = struct.pack(">B15x", 6)
        assert any(not_called_back in line for line in stack.enter_context(down.makefile("rb")))
        up.sendall(b"POST " + head + b"Content-Length: 99\r\n\r\n" + b"\xff" * 16)
        listener.wait_for_log("disconnected")
    assert paths == ["/peerbench", "/peerbench/session?id=ab"] and listener.stop() == 0


def test_failed_requests_and_ignored_flags_are_reported(lab):
    port, _ = other_server(lab, lambda count: 200 if count % 2 else 503)
    result = peerbench("channels", "--target", f"http://127.0.0.1:{port}", "--duration=100ms", "--snapshots=2", code=1)
    assert "requests failed" in result.out and "--snapshots has no effect" in result.err


@pytest.mark.isolated
def test_behind_a_firewall(lab):
    network = two_hosts(lab, 0)
    network.impair(FAR, NEAR, open_port=2391)
    words = ["link", serve(lab, **on_far_host(network)).url, *BRIEF, "-o", "json"]
    report = peerbench(*words, code=1).json
    assert measured(report) == {("outbound", "pipeline"), ("outbound", "snapshot"), ("inbound", "message"), ("inbound", "msgapp")}
    assert "--listen" in report["problems"][0] and report["link"]["flags"]
    assert measured(peerbench(*words, f"--listen=http://{network.address(NEAR)}:2391").json) == EVERYTHING
