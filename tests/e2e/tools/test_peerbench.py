"""peerbench measures temporary members of etcd and Truss, and leaves a live cluster unchanged."""
import collections

import pytest

from harness import ETCD, boltctl, peerbench, truss, wait_for

Size = collections.namedtuple("Size", "duration answers snapshot heartbeat_snapshot gaps targets")
SIZES = [pytest.param(Size("400ms", 80, "4MiB", "8MiB", 60, [1]), id="short"),
         pytest.param(Size("1s", 200, "16MiB", "32MiB", 200, [0, 1, 2]), id="full", marks=pytest.mark.long)]
pytestmark = [pytest.mark.parametrize("size", SIZES), pytest.mark.parametrize("kind", [ETCD, truss("3.4")], ids=str)]


def values(report, name):
    """Returns every value of a field, at any depth of a report."""
    children = report.items() if isinstance(report, dict) else enumerate(report) if isinstance(report, list) else ()
    return [found for key, child in children for found in ([child] if key == name else values(child, name))]


def measure(*words):
    """Returns the report of a command whose exit code is 1 if it finds a problem."""
    result = peerbench(*words, "-o", "json", code=None)
    assert result.code in (0, 1), result.err
    return result.json


def test_channels_drives_all_four_channels(lab, kind, size):
    channels = peerbench("channels", "--against", kind.program, "--temp-dir", lab.dir, "--rate=200", "--duration", size.duration, "--warm-up=200ms",
                         "--saturation=200ms", "--snapshot-size", size.snapshot, "--snapshots=2", "-o", "json").json["channels"]
    assert [(channel["driven"], channel["unfinished"], channel["answered"] > 0) for channel in channels] == [(True, 0, True)] * 4
    assert channels[0]["answered"] == size.answers
    assert not list(lab.dir.iterdir())


def test_heartbeat_measures_the_gaps_during_a_snapshot(lab, kind, size):
    report = measure("heartbeat", "--against", kind.program, "--temp-dir", lab.dir, "--snapshot-size", size.heartbeat_snapshot,
                     "--heartbeat-interval=2ms", "--gaps", size.gaps, "--no-contrast", "--plot", lab.dir / "plot.svg")
    assert values(report, "gaps")[0] >= size.gaps and values(report, "interval_ms")[0] == 2
    assert values(report, "gap_max_ms")[0] >= values(report, "gap_p999_ms")[0]
    assert values(report, "verdict")[0] in ("unaffected", "delayed", "at risk")
    assert "</svg>" in (lab.dir / "plot.svg").read_text()
    assert [file.name for file in lab.dir.iterdir()] == ["plot.svg"]


def state(member):
    status = member.call("maintenance/status")
    files = {file: file.stat().st_size for file in member.data.rglob("*")}
    return status["header"], status["leader"], status["raftTerm"], status["raftIndex"], member.call("cluster/member/list")["members"], files


def test_a_live_cluster_is_left_unchanged(lab, kind, size):
    cluster = lab.cluster(kind, kind, kind, flags=["--heartbeat-interval=100", "--election-timeout=1000"])
    wait_for(lambda: cluster[0].http("/version").json["etcdcluster"] == "3.4.0", "the final cluster version")
    revision = cluster[0].put("last", "write")

    def committed(member):
        info = boltctl("info", member.data, "-o", "json", code=None)
        return info.code == 0 and revision in values(info.json, "revision")

    wait_for(lambda: all(map(committed, cluster)), "the last backend commit")
    before = [state(member) for member in cluster]
    for member in (cluster[number] for number in size.targets):
        report = peerbench("channels", "--target", member.peer_url, "--duration", size.duration, "-o", "json").json
        assert max(values(report, "count")) >= 15 and values(report, "driven").count(False) == 4
        peerbench("channels", "--target", member.client_url, "--duration=300ms", "-o", "json")
    report = measure("doctor", "--data-dir", cluster[0].data, f"--peers={cluster[1].peer_url},{cluster[2].peer_url}", "--duration", size.duration)
    # The checks are the disk, the CPU, the network and clock of two peers, and the apply and channel checks of three members.
    assert len(values(report, "advice")) >= 12 and sum(check["name"].startswith("apply of m") for check in report["checks"]) == 3
    assert report["notes"] == [] and values(report, "heartbeat_interval_ms")[0] >= 100
    assert [state(member) for member in cluster] == before
