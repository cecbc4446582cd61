"""peerbench on links with known properties. The long tests need an idle machine, and print their figures with `-s`."""
import os
import time

import pytest

from e2e.tools.links import BRIEF, FAR, NEAR, iperf3_megabits, network_check, on_far_host, serve, two_hosts
from harness import ETCD, TRUSS, ClientTls, peerbench, wait_for

pytestmark = pytest.mark.isolated
DIRECTIONS = {"outbound": (NEAR, FAR), "inbound": (FAR, NEAR)}
FAULTS = {"low bandwidth": {"megabits": 1}, "packet loss": {"loss": 0.05}, "large packets dropped": {"largest_packet": 1300}}


def time_join(lab, network, megabytes):
    """Returns the size of a database, and the seconds from the launch of a new member on the far host until it serves that database."""
    cluster = lab.cluster(TRUSS, flags=["--snapshot-count=5", "--snapshot-catchup-entries=1"], host=network.address(NEAR))
    for number in range(megabytes):
        cluster[0].ctl("put", f"large/{number}", stdin=os.urandom(500_000).hex().encode())
    for number in range(20):
        cluster[0].put("last", str(number))
    cluster.options.update(on_far_host(network))
    joiner = cluster.add(TRUSS, learner=True)
    start = time.monotonic()
    with network.on(FAR):
        joiner.launch()
        size = int(joiner.wait_for_log(r'"incoming-snapshot-size-bytes":(\d+)')[1])
        wait_for(lambda: joiner.get("last", serializable=True), "the new member to serve the database")
    seconds = time.monotonic() - start
    cluster.kill()
    return size, seconds


def member_with_tls(lab, network, kind=TRUSS):
    ca = lab.certificates.ca("ca")
    certificate = lab.certificates.issue("far", ca, f"IP:{network.address(FAR)}")
    member = lab.member(kind, *certificate.flags("peer-"), start=False, **on_far_host(network))
    member.peer_tls = ClientTls(ca, None)
    return member.start()


@pytest.mark.long
@pytest.mark.parametrize("round_trip_ms", [2, 80])
@pytest.mark.parametrize("megabits", [10, 100])
def test_the_report_agrees_with_iperf3_and_with_a_join(lab, megabits, round_trip_ms):
    network = two_hosts(lab, round_trip_ms, megabits)
    size, seconds = time_join(lab, network, 2 * megabits)
    url = serve(lab, **on_far_host(network)).url
    link = peerbench("link", url, f"--database-size={size}", "--sizes=256", "-o", "json", timeout=400).json["link"]
    ours = [8 * way["bulk_mb_per_second"] for way in link["directions"]]
    theirs = [iperf3_megabits(lab, network), iperf3_megabits(lab, network, "--reverse")]
    print(f"\n{megabits} Mbit/s, {round_trip_ms} ms: peerbench {ours[0]:.2f} and {ours[1]:.2f}, iperf3 {theirs[0]:.2f} and {theirs[1]:.2f} Mbit/s;",
          f"{size / 1e6:.0f} MB predicted in {link['transfer_seconds']:.1f} s, joined in {seconds:.1f} s")
    assert ours == pytest.approx(theirs, rel=0.1)
    assert link["transfer_seconds"] == pytest.approx(seconds, rel=0.25)


@pytest.mark.long
def test_the_directions_of_an_asymmetric_link_differ(lab):
    network = two_hosts(lab, 2, 50)
    network.impair(FAR, NEAR, megabits=5, loss=0.02)
    report = peerbench("mix", "--remote", serve(lab, **on_far_host(network)).url, "--duration=2s", "--rate=100", "-o", "json").json
    outbound, inbound = report["link"]["directions"]
    assert outbound["bulk_mb_per_second"] > 5 * inbound["bulk_mb_per_second"]
    assert report["link"]["transfer_seconds"] == inbound["transfer_seconds"]
    assert sum(row["retransmitted"] for row in report["channels"] if row["direction"] == "inbound") > 0


@pytest.mark.long
def test_more_load_than_the_link_carries_is_a_problem(lab):
    url = serve(lab, **on_far_host(two_hosts(lab, 2, 1))).url
    report = peerbench("mix", "--remote", url, "--duration=1s", "--rate=3000", "-o", "json", code=1).json
    assert {problem.partition(":")[0] for problem in report["problems"]} >= {"outbound msgapp 256 B", "inbound msgapp 256 B"}


@pytest.mark.long
@pytest.mark.parametrize("direction", DIRECTIONS)
def test_a_measurement_names_dropped_large_packets(lab, direction):
    network = two_hosts(lab)
    network.impair(*DIRECTIONS[direction], largest_packet=1300)
    assert "drops large packets" in peerbench("link", serve(lab, **on_far_host(network)).url, *BRIEF, code=5).err


@pytest.mark.long
def test_a_measurement_names_dropped_large_packets_when_they_stall_tls(lab):
    network = two_hosts(lab)
    ca = lab.certificates.ca("ca")
    flags = ClientTls(ca, lab.certificates.issue("far", ca, f"IP:{network.address(FAR)}")).flags
    url = serve(lab, *flags, scheme="https", **on_far_host(network)).url
    network.impair(FAR, NEAR, largest_packet=700)
    assert "drops large packets" in peerbench("link", url, *flags, code=5).err


@pytest.mark.parametrize("fault, direction, kind", [
    pytest.param(fault, direction, kind, marks=[] if (fault, direction) == ("large packets dropped", "inbound") else [pytest.mark.long])
    for fault in FAULTS for direction in DIRECTIONS for kind in (TRUSS, ETCD)], ids=str)
def test_doctor_names_the_fault(lab, fault, direction, kind):
    network = two_hosts(lab)
    member = lab.member(kind, **on_far_host(network))
    network.impair(*DIRECTIONS[direction], **FAULTS[fault])
    code, check = network_check(member, "--duration=5s" if fault == "packet loss" else "--duration=200ms")
    assert f"{fault} ({direction})" in check["advice"] and fault in check["faults"]
    assert (code, check["verdict"]) == (1, "fail") or (fault, check["verdict"]) == ("packet loss", "warn")


@pytest.mark.long
def test_doctor_names_dropped_large_packets_when_they_stall_tls(lab):
    network = two_hosts(lab)
    member = member_with_tls(lab, network)
    assert network_check(member, "--duration=200ms", *member.peer_tls.flags)[1]["faults"] == []
    network.impair(FAR, NEAR, largest_packet=700)
    assert network_check(member, "--duration=200ms", *member.peer_tls.flags)[1]["faults"] == ["large packets dropped"]


@pytest.mark.long
@pytest.mark.parametrize("round_trip_ms", [2, 80])
@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)
def test_doctor_finds_no_fault_on_a_healthy_link(lab, kind, round_trip_ms):
    member = lab.member(kind, **on_far_host(two_hosts(lab, round_trip_ms)))
    for _ in range(5):
        check = network_check(member, "--duration=1s")[1]
        assert check["faults"] == [] and check["severity"] <= 1
        if round_trip_ms == 2:
            assert (check["verdict"], check["advice"]) == ("pass", "")
        else:  # Bursts that cannot cause an election cannot fill this link.
            assert check["verdict"] == "warn" and check["value"].endswith("not measured: outbound bandwidth, inbound bandwidth")


@pytest.mark.long
@pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)
def test_doctor_does_not_count_handshakes_as_round_trips(lab, kind):
    member = member_with_tls(lab, two_hosts(lab, 80), kind)
    assert network_check(member, "--duration=1s", *member.peer_tls.flags)[1]["severity"] <= 1
