"""Unusual spellings of settings, and the interplay of config files with flags and variables."""
import hashlib
import socket

import pytest

from e2e.config.servers import CONFIG, FAST_ELECTION, ON_NEWER_RELEASES, Case, Server, on_truss_and_etcd
from e2e.security import http2
from harness import ClientTls, snapctl


def member_id(peer_url):
    return int(hashlib.sha1((peer_url + "etcd-cluster").encode()).hexdigest()[:16], 16)


def serve(lab, kind, config, *flags):
    server = Server(lab, kind, Case(flags=flags, config=config + "heartbeat-interval: 20\nelection-timeout: 200\n"))
    assert server.serves()
    return server


@ON_NEWER_RELEASES
def test_space_around_urls_stays_out_of_ids(lab, kind):
    member = lab.member(kind, *FAST_ELECTION, start=False)
    assert member.start(f"--initial-cluster=,s1= {member.peer_url}\r\n,").id == member_id(member.peer_url)


@ON_NEWER_RELEASES
def test_space_around_urls_stays_out_of_restored_ids(lab, kind):
    source, restored = lab.member(kind, *FAST_ELECTION), lab.member(kind, *FAST_ELECTION, start=False)
    snapctl("save", lab.dir / "db", "--endpoints", source.endpoint)
    snapctl("restore", "--keep-revisions", lab.dir / "db", "--name=s1", f"--data-dir={restored.data}", f"--initial-cluster=s1= {source.peer_url}\n,",
            f"--initial-advertise-peer-urls= {source.peer_url}")
    source.kill()
    assert restored.start().id == member_id(source.peer_url)


@ON_NEWER_RELEASES
@pytest.mark.parametrize("listed, advertised", [("[0:0:0:0:0:0:0:0001]:", "[::1]:"), ("[::FFFF:7f00:1]:", "127.0.0.1:0")])
def test_addresses_are_compared_parsed_and_kept_as_written(lab, kind, listed, advertised):
    port = lab.port()
    flags = f"--initial-cluster=s1=HTTP://{listed}{port}", f"--initial-advertise-peer-urls=http://{advertised}{port}"
    assert lab.member(kind, *FAST_ELECTION, *flags).id == member_id(f"http://{listed}{port}")


@ON_NEWER_RELEASES
def test_the_log_level_ignores_case(lab, kind):
    assert "ready to serve" not in lab.member(kind, *FAST_ELECTION, env={"ETCD_LOG_LEVEL": "Warn"}).log


@on_truss_and_etcd("3.7", level="3.7")
def test_a_variable_overrides_its_experimental_alias(lab, kind):
    member = lab.member(kind, *FAST_ELECTION, env={"ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME": "1h", "ETCD_CORRUPT_CHECK_TIME": "2h"})
    assert '"corrupt-check-time-interval":"2h0m0s"' in member.log


@ON_NEWER_RELEASES
def test_an_empty_variable_names_no_config_file(lab, kind):
    assert lab.member(kind, *FAST_ELECTION, env={"ETCD_CONFIG_FILE": ""}).call("cluster/member/list")["members"][0]["name"] == "s1"


@ON_NEWER_RELEASES
def test_flags_beside_a_config_file_are_reported_as_ignored(lab, kind):
    assert "ignored" in serve(lab, kind, CONFIG, "--name=other").process.log


@ON_NEWER_RELEASES
def test_misplaced_tls_keys_that_restrict_nothing_lock_nobody_out(lab, kind):
    port, own = lab.port(), lab.certificates.issue("server", lab.certificates.ca("ca"))
    serve(lab, kind, CONFIG.replace("{client}", f"{{client}},https://127.0.0.1:{port}", 1) +
          f"client-transport-security:\n  cert-file: {own.cert}\n  key-file: {own.key}\nclient-cert-auth: false\ntrusted-ca-file: ''\n")
    link = http2.over_tls(port, ClientTls(None).context)
    assert link.call(http2.fields(http2.RANGE), b"\x0a\x01a")
    assert all(link.ping() for _ in range(20))


@ON_NEWER_RELEASES
def test_socket_options(lab, kind):
    server = serve(lab, kind, CONFIG + "socket-options:\n  reuse-port: true\n")
    with socket.create_server(("127.0.0.1", server.port), reuse_port=True) as second:
        assert second.getsockname()[1] == server.port
