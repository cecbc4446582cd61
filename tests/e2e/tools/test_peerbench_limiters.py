"""peerbench behind the kernel's token bucket filter. The tests print their figures with `-s`."""
import re

import pytest

from e2e.tools.links import FAR, NEAR, iperf3_megabits, network_check, on_far_host, serve
from harness import TRUSS, peerbench
from harness.distant_network import DistantNetwork
from harness.namespaces import configure

pytestmark = [pytest.mark.isolated, pytest.mark.long]
# The round trip in milliseconds, the rate in Mbit/s, and the bucket in KiB.
LIMITERS = [(2, 10, 32), (2, 10, 1024), (2, 10, 16384), (30, 10, 256), (80, 10, 32), (80, 10, 1024), (80, 15, 256), (80, 4, 4096), (150, 1, 1024)]


def two_distant_hosts(lab, round_trip_ms, congestion="cubic"):
    network = DistantNetwork(lab, 1)
    network.link([FAR], [NEAR], round_trip_ms)
    for host, other in (FAR, NEAR), (NEAR, FAR):
        with network.on(host):
            configure(f"ip route replace {network.address(other)} dev wire mtu 1500 congctl {congestion}", f"no {congestion} here")
    return network


def limit(lab, network, megabits, bucket_kib, queue_kib=1024):
    """Limits both directions where they arrive, because TCP would not fill a queue on its own host."""
    for host in FAR, NEAR:
        with network.on(host):
            for command in ("ip link add limiter up type ifb", "tc qdisc add dev wire ingress",
                            f"tc qdisc add dev limiter root tbf rate {megabits}mbit burst {bucket_kib}kb limit {queue_kib}kb",
                            "tc filter add dev wire ingress u32 match u32 0 0 action mirred egress redirect dev limiter"):
                configure(command, "no token bucket filter here")
    lab.defer(configure, "ip link delete limiter")  # The next test uses the same namespace.


@pytest.mark.parametrize("round_trip_ms, megabits, bucket_kib", LIMITERS)
def test_no_bandwidth_exceeds_that_of_iperf3(lab, round_trip_ms, megabits, bucket_kib):
    network = two_distant_hosts(lab, round_trip_ms)
    member = lab.member(TRUSS, **on_far_host(network))
    limit(lab, network, megabits, bucket_kib, queue_kib=32 * megabits)
    check = network_check(member)[1]
    doctor = [float(figure) for figure in re.findall(r"([\d.]+) Mbit/s", check["value"] + check["advice"])]
    url = serve(lab, **on_far_host(network)).url
    report = peerbench("link", url, "-o", "json", timeout=900).json
    bulk = [8 * way["bulk_mb_per_second"] for way in report["link"]["directions"]]
    rows = [8 * row["most_mb_per_second"] for row in report["channels"] if not row["may_be_burst"]]
    iperf3 = iperf3_megabits(lab, network, "--omit=5", "--time=20")
    print(f"\n{round_trip_ms} ms, {megabits} Mbit/s, {bucket_kib} KiB: iperf3 {iperf3:.2f}, link {bulk[0]:.2f} and {bulk[1]:.2f},",
          f"fastest unmarked row {max(rows):.2f} ({len(rows)} unmarked), doctor {max(doctor, default='no figure')} ({check['verdict']})")
    assert max(doctor + bulk + rows) <= 1.1 * iperf3
    assert min(bulk) >= 0.75 * iperf3


@pytest.mark.parametrize("round_trip_ms, bucket_kib", [(2, 4096), (80, 96), (80, 1024), (150, 256), (150, 2048)])
def test_doctor_causes_no_election_behind_a_deep_queue(lab, round_trip_ms, bucket_kib):
    network = two_distant_hosts(lab, round_trip_ms)
    flags = ["--heartbeat-interval=100", "--election-timeout=1000", "--pre-vote=false"]
    cluster = lab.cluster(TRUSS, flags=flags, host=network.address(NEAR), start=False)
    cluster.options.update(on_far_host(network))
    leader, followers = cluster[0], [cluster.place(TRUSS) for _ in range(2)]
    cluster.start().make_leader(leader)
    term = leader.call("maintenance/status")["raftTerm"]
    limit(lab, network, 0.5, bucket_kib)
    network_check(followers[0])
    with network.on(FAR):
        network_check(leader)
    assert [member.call("maintenance/status")["raftTerm"] for member in cluster] == [term] * 3
