"""The C++ client leaves a silent address of a name only for another address that responds first."""
import pytest

from e2e.cluster.scripted_http2 import LOGIN, SETTINGS, Connection, listen
from harness import BIN
from harness.faults import bind_mount

pytestmark = [pytest.mark.isolated, pytest.mark.asan, pytest.mark.tsan]


def define_name(lab, hosts):
    bind_mount(lab, lab.write("hosts", "".join(f"{host} members.test\n" for host in hosts)), "/etc/hosts")


def connect_to_silent_members(lab):
    """Returns the client's connections to the three addresses of a name."""
    hosts, port = ["127.0.0.2", "127.0.0.3", "127.0.0.4"], lab.port()
    define_name(lab, hosts)
    listeners = [listen(lab, host, port) for host in hosts]
    lab.spawn(BIN / "client_driver", "write", f"members.test:{port}")
    return [Connection(lab, listener) for listener in listeners]


@pytest.mark.parametrize("fastest", [0, 2], ids=["a slow first member", "two frozen members"])
def test_the_first_member_that_responds_is_used(lab, fastest):
    assert connect_to_silent_members(lab)[fastest].greet().serve_until(LOGIN)


def test_a_member_that_is_sending_is_not_left(lab):
    first, second, _ = connect_to_silent_members(lab)
    first_probe, second_probe = first.serve_until()[0], second.serve_until()[0]
    first.greet().skip_to(SETTINGS)
    second.greet().respond(second_probe)
    assert LOGIN not in second.serve_until()[1]
    first.respond(first_probe)
    first.serve_until(LOGIN)


def test_a_login_does_not_wait_for_the_login_at_a_frozen_member(lab):
    hosts, port = ["127.0.0.2", "127.0.0.3"], lab.port()
    lease_grant = b"\x08\x3c"  # The driver asks for a TTL of 60 seconds.
    define_name(lab, hosts)
    lab.spawn(BIN / "client_driver", "lead", f"members.test:{port}")
    for host in hosts:
        member = Connection(lab, listen(lab, host, port)).greet()
        member.reject_token(member.serve_until(lease_grant)[0])
        assert member.serve_until(LOGIN)  # The member sends nothing more.
