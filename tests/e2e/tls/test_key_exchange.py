"""A member uses the post-quantum key exchange X25519MLKEM768 by default, as etcd does, unless `member --version` says that it has none."""
import io
import os
import socket
import struct
import types

import pytest

from harness import BIN, ClientTls, run
from harness.polling import TIMEOUT

HYBRID, X25519 = 0x11EC, 0x001D
SUPPORTED_GROUPS, SIGNATURE_ALGORITHMS, SUPPORTED_VERSIONS, KEY_SHARE = 10, 13, 43, 51
AUTO_TLS = types.SimpleNamespace(flags=["--auto-tls", "--peer-auto-tls"], client=ClientTls(None), peer=ClientTls(None))
OTHER_GROUPS = "openssl_conf = init\n[init]\nssl_conf = ssl\n[ssl]\nsystem_default = tls\n[tls]\nGroups = P-384:P-521\n"


@pytest.fixture(scope="module")
def expected_group():
    fields = dict(line.split(": ", 1) for line in run(BIN / "member", "--version").lines)
    return {"X25519MLKEM768": HYBRID, "none": X25519}[fields["Post-Quantum Key Exchange"].split()[0]]


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    """Like etcd, a member ignores the groups in the system's OpenSSL configuration."""
    path = tmp_path_factory.mktemp("openssl") / "openssl.cnf"
    path.write_text(OTHER_GROUPS)
    return {"OPENSSL_CONF": str(path)}


@pytest.fixture(scope="module")
def member(module_lab, environment):
    return module_lab.member(tls=AUTO_TLS, env=environment)


def sized(data, width=2):
    return len(data).to_bytes(width, "big") + data


def read_sized(source, width=2):
    return source.read(int.from_bytes(source.read(width), "big"))


def read_hello_extensions(connection):
    """Reads a ClientHello or a ServerHello, and returns its extensions by type."""
    with connection.makefile("rb") as records:
        assert records.read(3)[0] == 0x16
        hello = io.BytesIO(read_sized(records))
    is_from_client = hello.read(38)[0] == 1  # The type, length, version and random bytes.
    read_sized(hello, 1)  # The session ID.
    if is_from_client:  # The cipher suites and compression methods follow.
        read_sized(hello)
        read_sized(hello, 1)
    else:
        hello.read(3)
    extensions, found = io.BytesIO(read_sized(hello)), {}
    while kind := extensions.read(2):
        found[int.from_bytes(kind, "big")] = read_sized(extensions)
    return found


def chosen_group(port, *offered):
    """Offers groups without a key share, so that the server names its choice in a HelloRetryRequest."""
    extensions = {SUPPORTED_VERSIONS: sized(b"\3\4", 1), SUPPORTED_GROUPS: sized(struct.pack(f">{len(offered)}H", *offered)),
                  SIGNATURE_ALGORITHMS: sized(b"\4\3\5\3\6\3\x08\4"), KEY_SHARE: sized(b"")}
    hello = (b"\3\3" + os.urandom(32) + b"\0" + sized(b"\x13\1\x13\2") + b"\1\0"
             + sized(b"".join(struct.pack(">H", kind) + sized(data) for kind, data in extensions.items())))
    with socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT) as connection:
        connection.sendall(b"\x16\3\1" + sized(b"\1" + sized(hello, 3)))
        return int.from_bytes(read_hello_extensions(connection)[KEY_SHARE], "big")


@pytest.mark.parametrize("port", ["client_port", "peer_port"])
def test_a_port_prefers_the_hybrid_group_and_still_accepts_x25519(member, expected_group, port):
    number = getattr(member, port)
    assert chosen_group(number, HYBRID, X25519) == chosen_group(number, X25519, HYBRID) == expected_group
    assert chosen_group(number, X25519) == X25519


def test_a_member_that_dials_sends_a_key_share_for_the_hybrid_group_first(lab, expected_group, environment):
    with socket.create_server(("127.0.0.1", lab.port())) as peer:
        peer.settimeout(TIMEOUT)
        dialer = lab.member(tls=AUTO_TLS, env=environment, start=False)
        dialer.initial_cluster = f"{dialer.name}={dialer.peer_url},other=https://127.0.0.1:{peer.getsockname()[1]}"
        dialer.launch()
        with peer.accept()[0] as connection:
            connection.settimeout(TIMEOUT)
            shares = read_hello_extensions(connection)[KEY_SHARE]
    assert int.from_bytes(shares[2:4], "big") == expected_group
