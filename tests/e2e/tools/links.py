"""Helpers for the tests of peerbench between two hosts."""
from harness import BIN, peerbench
from harness.distant_network import DistantNetwork

FAR, NEAR = 0, 1  # The test itself runs on NEAR.
BRIEF = ["--duration=100ms", "--warm-up=10ms", "--saturation=20ms", "--sizes=256", "--snapshot-size=256KiB"]


def two_hosts(lab, round_trip_ms=2, megabits=100):
    network = DistantNetwork(lab, 1)
    network.link([FAR], [NEAR], round_trip_ms, megabits)
    return network


def on_far_host(network):
    return {"host": network.address(FAR), "wrapper": network.wrapper(FAR)}


def serve(lab, *flags, scheme="http", host="127.0.0.1", port=0, wrapper=(), **options):
    listener = lab.spawn(*wrapper, BIN / "peerbench", "serve", f"--listen={scheme}://{host}:{port}", *flags, **options)
    listener.url = listener.wait_for_log(r"listening on: +(\S+)\n")[1]
    return listener


def network_check(member, *flags):
    """Returns the exit code of `peerbench doctor`, and its check of the link to a member."""
    result = peerbench("doctor", "--peers", member.peer_url, *flags, "-o", "json", code=None)
    (check,) = (check for check in result.json["checks"] if check["name"] == f"network {member.peer_url}")
    print(check["verdict"], check["value"], check["advice"], sep=": ")
    return result.code, check
