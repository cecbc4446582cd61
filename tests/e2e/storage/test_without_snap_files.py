"""etcd 3.8 writes no .snap files and sends snapshots without v2 data. Truss accepts both, as etcd 3.7 does."""
import contextlib
import shutil
import socket
import threading

import pytest

from harness import ETCD, TRUSS, boltctl, etcd, snapctl, truss, wait_for, walctl

FLAGS = ["--snapshot-count=10"]
WRITERS = [truss("3.7"), pytest.param(etcd("3.7"), marks=pytest.mark.long)]


def snap_files(member):
    return sorted(member.data.glob("member/snap/*.snap"))


def remove_snap_files(member, keep=0):
    for path in snap_files(member)[keep:]:
        path.unlink()


def write(member, count, prefix="k"):
    for number in range(count):
        member.put(f"{prefix}{number}", "v")


def roster(member):
    return {(one["ID"], one.get("isLearner", False), *one["peerURLs"]) for one in member.call("cluster/member/list")["members"]}


def check_tools(lab, member):
    """Every command that reads a data directory accepts it."""
    assert walctl("fsck", member.data, "-o", "json").json["verdict"] == "CLEAN"
    for words in ["info"], ["verify"], ["dump"], ["log"], ["top"], ["survey"], ["repair"]:
        walctl(*words, member.data)
    for command in "check", "info", "stats", "buckets", "top":
        boltctl(command, member.db)
    snapctl("cut", member.data, lab.unique_path("cut"))


class V2Stripper:
    """Relays connections to a member's peer port, and hides the v2 data of each snapshot under an unknown field number."""

    def __init__(self, lab, target):
        self.port, self.target, self.stripped = lab.port(), target, 0
        listener = socket.create_server(("127.0.0.1", self.port))
        lab.defer(listener.close)
        threading.Thread(target=self._accept, args=[listener], daemon=True).start()

    def _accept(self, listener):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=[listener.accept()[0]], daemon=True).start()

    def _relay(self, caller):
        with contextlib.suppress(OSError), caller, socket.create_connection(("127.0.0.1", self.target)) as member:
            threading.Thread(target=self._copy, args=[member, caller], daemon=True).start()
            self._copy(caller, member)

    def _copy(self, source, sink):
        with contextlib.suppress(OSError):
            while piece := bytearray(source.recv(1 << 20)):
                if (at := piece.find(b'{"Root":')) >= 3 and piece[at - 3] == 0x0a:  # Two bytes of length lie between tag and data.
                    piece[at - 3] = 0x7a
                    self.stripped += 1
                sink.sendall(piece)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def add_behind_stripper(lab, cluster, kind):
    member = cluster.place(kind)
    relay = V2Stripper(lab, member.peer_port)
    url = f"http://127.0.0.1:{relay.port}"
    wait_for(lambda: cluster[0].call("cluster/member/add", peerURLs=[url], isLearner=True), "the new learner")
    member.initial_cluster, member.initial_state = cluster.initial_cluster.replace(member.peer_url, url), "existing"
    member.flags.append(f"--initial-advertise-peer-urls={url}")
    member.launch()
    wait_for(lambda: member.get("k0", serializable=True) == "v", "the snapshot")
    assert relay.stripped > 0
    return member


@pytest.mark.parametrize("keep", [0, pytest.param(1, marks=pytest.mark.long)])
@pytest.mark.parametrize("writer", WRITERS, ids=str)
def test_a_directory_needs_no_snap_files(lab, writer, keep):
    member = lab.member(writer, *FLAGS)
    write(member, 25)
    removed = member.call("cluster/member/add", peerURLs=[f"http://127.0.0.1:{lab.port()}"], isLearner=True)["member"]["ID"]
    write(member, 15)
    member.call("cluster/member/remove", ID=removed)
    member.call("cluster/member/add", peerURLs=[f"http://127.0.0.1:{lab.port()}"], isLearner=True)
    members, items = roster(member), member.items()
    member.kill()
    remove_snap_files(member, keep)
    check_tools(lab, member)
    for kind, flags in (TRUSS, ["--auto-repair=false"]), (writer, []):
        member.kind = kind
        member.restart(*flags)
        assert (roster(member), member.items()) == (members, items)
        wait_for(lambda: len(snap_files(member)) > keep, "a new .snap file")


@pytest.mark.parametrize("level", [pytest.param("3.5", marks=pytest.mark.long), "3.7"])
def test_a_restored_member_without_its_snap_file_gives_a_new_member_all_keys(lab, level):
    source = lab.member(truss(level))
    source.put("restored", "v")
    snapctl("save", backup := lab.unique_path("backup"), "--endpoints", source.endpoint)
    cluster = lab.cluster(TRUSS, start=False)
    snapctl("restore", backup, *cluster[0].identity_flags)
    remove_snap_files(cluster[0])
    cluster.start()
    assert cluster.add(TRUSS).start().get("restored") == "v"


@pytest.mark.long
@pytest.mark.parametrize("leader", [ETCD, etcd("3.7")], ids=str)
def test_a_snapshot_without_v2_data_is_installed_and_passed_on_with_it(lab, leader):
    cluster = lab.cluster(leader, start=False)
    first = cluster[0].start()
    write(first, 5)
    snapctl("save", backup := lab.unique_path("backup"), "--endpoints", first.endpoint)
    first.wipe()
    snapctl("restore", backup, *first.identity_flags)  # A restored member sends a snapshot to every new member.
    cluster.start()
    member = add_behind_stripper(lab, cluster, TRUSS)
    wait_for(lambda: first.call("cluster/member/promote", ID=member.id), "the promotion")
    member.restart()
    assert roster(member) == roster(first)
    cluster.make_leader(member)
    older = cluster.place(leader)
    wait_for(lambda: member.call("cluster/member/add", peerURLs=[older.peer_url]), "the third member")
    older.initial_cluster, older.initial_state = f"{member.initial_cluster},{older.name}={older.peer_url}", "existing"
    assert older.start().get("k4") == "v"
    assert roster(older) == roster(first)


@pytest.mark.long
def test_truss_opens_what_etcd_3_7_made_of_a_snapshot_without_v2_data(lab):
    cluster = lab.cluster(etcd("3.7"), flags=[*FLAGS, "--snapshot-catchup-entries=1"])
    write(cluster[0], 40)
    member = add_behind_stripper(lab, cluster, etcd("3.7"))
    member.stop()
    check_tools(lab, member)
    member.kind = TRUSS
    member.launch("--auto-repair=false")
    cluster[0].put("later", "v")
    wait_for(lambda: member.get("later", serializable=True) == "v", "the member to follow")
    assert "reading the members from the database" in member.log


@pytest.mark.long
@pytest.mark.parametrize("fault", ["corrupt database", "torn WAL", "wiped", "--force-new-cluster", "walctl reset-members", "walctl migrate"])
def test_recovery_needs_no_snap_files(lab, fault):
    cluster = lab.cluster(*[truss("3.7")] * 3, flags=FLAGS)
    write(cluster[0], 45)
    items, member = cluster[0].items(), cluster[2]
    member.revision()
    cluster.stop()
    for one in cluster:
        remove_snap_files(one)
    flags = []
    if fault == "corrupt database":
        member.db.write_bytes(bytes(member.db.stat().st_size))
    elif fault == "torn WAL":
        with member.wal_files[-1].open("r+b") as wal:
            wal.seek((len(wal.read(1 << 20).rstrip(b"\0")) + 7) // 8 * 8)
            wal.write((4096).to_bytes(8, "little") + b"torn")
        flags = ["--auto-repair=false"]
    elif fault == "wiped":
        shutil.rmtree(member.data)
        member.initial_state, flags = "existing", ["--rejoin"]
    elif fault == "walctl migrate":
        walctl("migrate", "--target-version=3.7", member.data)
    elif fault == "walctl reset-members":
        walctl("reset-members", member.data, f"--name={member.name}", f"--initial-cluster={member.name}={member.peer_url}", "--cluster-token=again")
    else:
        flags = [fault]
    if fault not in ("--force-new-cluster", "walctl reset-members"):
        for peer in [one.launch() for one in cluster[:2]]:
            peer.wait_serving()
    assert member.start(*flags).items() == items
