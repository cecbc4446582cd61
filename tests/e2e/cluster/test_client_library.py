"""Runs applications of the C++ client library next to etcdctl, while members fail and tokens expire."""
import collections
import itertools
import json
import os
import random
import subprocess
import sys
import time

import pytest

from e2e.proxy.balancers import start_haproxy, start_nginx
from e2e.proxy.proxies import start_proxy
from harness import BIN, ETCD, TRUSS, etcd, etcd_program, run, unb64, wait_for, walctl
from harness.faults import Network
from harness.programs import build_newer_releases

DRIVER = BIN / "client_driver"
TEST_HOST = collections.namedtuple("Host", "host")("10.99.0.254")
FAULTS = ["kill", "silence", "isolate", "pause", "stall_holders", "restart_all"]
BOTH = pytest.mark.parametrize("kind", [TRUSS, ETCD], ids=str)

# etcdctl does not survive every fault, so each of its runs has a time limit.
ETCDCTL_LOOP = """
import subprocess, sys, time
write = r'''for i in 1 2; do printf 'create("%s") > "0"\\n\\nput fenced/etcdctl %s\\n\\n\\n' $ETCD_LOCK_KEY $ETCD_LOCK_KEY | "$0" txn; done'''
while True:
    subprocess.run(["setpriv", "--pdeathsig", "TERM", "timeout", "-k1", "10",
                    sys.argv[1], "lock", "--ttl=3", "lock", "--", "sh", "-c", write, sys.argv[1]])
    time.sleep(0.2)
"""


def lines_of(process):
    return [tuple(line.split()) for line in process.log.split("\n")[:-1]]


def spawn_etcdctl(lab, member, *words):
    return lab.spawn(etcd_program("etcdctl"), f"--endpoints={member.client_url}", "--dial-timeout=60s", *words)


def directly(lab, cluster):
    return [member.client_url for member in cluster]


def through_haproxy(lab, cluster):
    return [f"127.0.0.1:{start_haproxy(lab, list(cluster))}"]


def through_nginx(lab, cluster):
    """nginx has no active health checks, so each member gets its own."""
    return [f"127.0.0.1:{start_nginx(lab, member.client_port, host=member.host)}" for member in cluster]


class Campaign:
    """Each member is the first endpoint of one watcher, so that every fault hits a watch."""

    def __init__(self, lab, kind, route):
        self.lab, self.cluster = lab, lab.cluster(kind, kind, kind, start=False, flags=[
            f"--auth-token=jwt,priv-key={lab.certificates.ca('signer').key},sign-method=ES256,ttl=3s"])
        self.network = Network(lab, self.cluster)
        self.cluster.start()[0].enable_auth()
        urls = route(lab, self.cluster)
        orders = [urls[first:] + urls[:first] for first in range(3)]
        self.watchers = [lab.spawn(DRIVER, "watch", *order) for order in orders]
        self.holders = [lab.spawn(DRIVER, "lock", *order) for order in orders]
        self.writer = lab.spawn(DRIVER, "write", *orders[list(self.cluster).index(self.leader())])
        self.etcdctl = lab.spawn(sys.executable, "-c", ETCDCTL_LOOP, etcd_program("etcdctl"),
                                 env={"ETCDCTL_ENDPOINTS": ",".join(directly(lab, self.cluster)), "ETCDCTL_USER": "root:secret"})

    def leader(self):
        return wait_for(lambda: next((m for m in self.cluster if m.metrics()["etcd_server_is_leader"]), None), "a leader")

    def surprises(self):
        """Counts the writes that the fence rejected although held() was still true."""
        return sum(holder.log.count("surprised") for holder in self.holders)

    def wait_for_writes(self, *keys):
        """Waits until every watcher has seen new writes of the keys."""
        starts = [len(watcher.log) for watcher in self.watchers]
        for (watcher, start), key in itertools.product(zip(self.watchers, starts), keys):
            wait_for(lambda w=watcher, s=start, k=key: w.log.count(f"PUT {k}", s) >= 2 or not w.running, f"writes of {key}")
            assert watcher.running, watcher.last_line

    def inject(self, fault, victim):
        """Requires progress while the fault lasts, and then repairs it."""
        paused = {"pause": [victim], "stall_holders": self.holders}.get(fault, [])
        for process in paused:
            process.pause()
        if fault == "kill":
            victim.kill()
        if fault == "restart_all":
            self.cluster.kill()
            self.cluster.start()
        if fault in ("isolate", "silence"):
            self.network.isolate(victim)
        if fault == "silence":
            self.network.cut(victim, TEST_HOST)
        self.wait_for_writes("number", "fenced/etcdctl" if fault == "stall_holders" else "fenced/library")
        for process in paused:
            process.resume()
        self.network.heal()
        self.cluster.start()

    def history(self):
        """Stops the writers, and returns all events as etcdctl reports them."""
        for process in self.writer, self.etcdctl, *self.holders:
            process.kill()
        wait_for(lambda: self.cluster.ctl("--user=root:secret", "put", "end", "end", code=None).code == 0, "the last write")
        reader = spawn_etcdctl(self.lab, self.leader(), "--user=root:secret", "watch", "--prefix", "", "--rev=1", "-w", "json")
        reader.wait_for_log('"ZW5k".*\n')
        events = [event for record in reader.records for event in record.get("Events", [])]
        return until_end([(str(event["kv"]["mod_revision"]), "DELETE" if event.get("type") else "PUT", unb64(event["kv"]["key"]),
                           *unb64(event["kv"].get("value", "")).split()) for event in events])


def until_end(events):
    return list(itertools.takewhile(lambda event: event[2] != "end", events))


def check_fenced_writes(history):
    """Every fenced write must come from the oldest contender, so the writes of two holders cannot interleave."""
    contenders = []
    for revision, action, key, *value in history:
        if key.startswith("lock/"):
            (contenders.append if action == "PUT" else contenders.remove)(key)
        elif key.startswith("fenced/"):
            assert value == contenders[:1], f"revision {revision} was written without the lock"


def run_campaign(lab, kind, faults, pick_victim, route=directly):
    campaign = Campaign(lab, kind, route)
    campaign.wait_for_writes("number", "fenced/library", "fenced/etcdctl")
    first = campaign.cluster[0]
    wait_for(lambda: first.http("/v3/kv/range", {"key": b"k"}, headers={"Authorization": first.token}).status == 401, "a token to expire")
    revoked_early = 0
    for fault in faults:
        before = campaign.surprises()
        campaign.inject(fault, pick_victim(campaign))
        if fault == "pause" and not kind.is_truss:
            # An etcd leader that resumes can revoke leases that its successor has renewed. Only the fence protects against that.
            for _ in range(4):
                campaign.wait_for_writes("fenced/library")
            revoked_early += campaign.surprises() - before
    campaign.wait_for_writes("fenced/etcdctl")
    history = campaign.history()
    for watcher in campaign.watchers:
        watcher.wait_for_log("PUT end.*\n")
        assert until_end(lines_of(watcher)) == history
    check_fenced_writes(history)
    print(collections.Counter(" ".join(line[2:]) for line in lines_of(campaign.writer) if line[2:]))
    applied = collections.Counter(event[3] for event in history if event[2] == "number")
    for outcome, number, *_ in lines_of(campaign.writer):
        assert applied[number] in {"applied": [1], "unknown": [0, 1], "rejected": [0]}[outcome], (outcome, number)
    holders = collections.Counter(line[0] for holder in campaign.holders for line in lines_of(holder))
    print(kind, json.dumps({"events": len(history), "etcdctl writes": sum(event[2] == "fenced/etcdctl" for event in history),
                            "holders": holders, "writer": collections.Counter(line[0] for line in lines_of(campaign.writer))}))
    assert campaign.surprises() == revoked_early


@pytest.mark.isolated
@pytest.mark.parametrize("kind", [pytest.param(TRUSS, marks=pytest.mark.tsan), ETCD], ids=str)
def test_watches_and_locks_survive_a_dead_and_a_silent_leader(lab, kind):
    run_campaign(lab, kind, ["kill", "silence"], Campaign.leader)


@pytest.mark.long
@pytest.mark.isolated(fetch=build_newer_releases)
@pytest.mark.parametrize("kind", [TRUSS, ETCD, etcd("3.6")], ids=str)
@pytest.mark.parametrize("route", [directly, through_haproxy, through_nginx])
def test_watches_and_locks_survive_many_faults(lab, kind, route):
    chance = random.Random(seed := int(os.environ.get("TRUSS_SEED", time.time())))
    print(f"TRUSS_SEED={seed}")
    faults = FAULTS * max(1, int(os.environ.get("TRUSS_ROUNDS", 60)) // len(FAULTS))
    chance.shuffle(faults)
    run_campaign(lab, kind, faults, lambda campaign: chance.choice([campaign.leader(), chance.choice(campaign.cluster)]), route)


@pytest.mark.parametrize("start, kind, renewals", [
    (start_haproxy, ETCD, 300), (start_nginx, TRUSS, 300),
    *(pytest.param(start, kind, 6500, marks=pytest.mark.long) for start in (start_haproxy, start_nginx) for kind in (TRUSS, etcd("3.6")))],
    ids=lambda value: getattr(value, "__name__", str(value)))
def test_many_watches_and_leases_work_through_a_proxy(lab, start, kind, renewals):
    member = lab.member(kind, "--unsafe-no-fsync")
    member.enable_auth()
    driver = lab.spawn(DRIVER, "crowd", f"127.0.0.1:{start(lab, member.client_port)}", stdin=subprocess.PIPE)
    driver.wait_for_log("ready")

    def handled():
        return {name: count for name, count in member.metrics().items() if name.startswith("grpc_server_handled_total") and count}

    def wait_for_renewals(goal):
        wait_for(lambda: time.sleep(0.3) or sum(count for name, count in handled().items() if "LeaseKeepAlive" in name) >= goal, "renewals")

    wait_for_renewals(300)
    assert [name for name in handled() if 'grpc_code="OK"' not in name] == []
    for goal in range(300, renewals, 300):  # The long version passes nginx's limits on requests and on idle streams.
        wait_for_renewals(goal)
    driver.child.stdin.close()
    assert (driver.wait(), driver.last_line) == (0, "lock 1 leases 300 ")


@pytest.mark.parametrize("start", [start_haproxy, start_nginx])
def test_an_unread_watch_stalls_no_other_behind_a_proxy(lab, start):
    member = lab.member(TRUSS, "--unsafe-no-fsync")
    assert list(map(int, run(DRIVER, "lag", f"127.0.0.1:{start(lab, member.client_port)}").lines)) == list(range(1, 81))


@pytest.mark.parametrize("start", [start_haproxy, start_nginx])
def test_an_idle_client_keeps_no_stream_behind_a_proxy(lab, start):
    """An open stream would delay etcd's graceful stop."""
    member = lab.member(TRUSS)
    lab.spawn(DRIVER, "idle", f"127.0.0.1:{start(lab, member.client_port)}", stdin=subprocess.PIPE).wait_for_log("ready")
    wait_for(lambda: any(count for name, count in member.metrics().items() if name.startswith("grpc_server_handled_total") and "Watch" in name),
             "the end of the stream")


@pytest.mark.isolated
def test_the_client_tries_every_address_of_a_name(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    network = Network(lab, cluster)
    for member in cluster:
        member.client_port = cluster[0].client_port
    run("mount", "--bind", lab.write("hosts", "".join(f"{member.host} members.test\n" for member in cluster)), "/etc/hosts")
    lab.defer(run, "umount", "/etc/hosts")
    by_id = {member.call("maintenance/status")["header"]["member_id"]: member for member in cluster.start()}
    cluster[0].pause()
    driver = lab.spawn(DRIVER, "member", f"members.test:{cluster[0].client_port}")
    driver.wait_for_log("member .*\n")
    cluster[0].resume()
    for fault in network.isolate, lambda member: member.pause():
        used = lines_of(driver)[-1]
        fault(by_id[used[1]])
        wait_for(lambda before=used: lines_of(driver)[-1] != before, "another member")
        assert driver.last_line.startswith("member")
        network.heal()


@BOTH
def test_the_library_and_etcdctl_take_turns_in_an_election(lab, kind):
    member = lab.member(kind)
    first = spawn_etcdctl(lab, member, "elect", "election", "first")
    first.wait_for_log("first")
    library = lab.spawn(DRIVER, "lead", member.client_url, stdin=subprocess.PIPE)
    wait_for(lambda: member.count() == 2, "the second candidate")
    last = spawn_etcdctl(lab, member, "elect", "election", "last")
    wait_for(lambda: member.count() == 3, "the third candidate")
    assert "elected" not in library.log
    first.stop()
    library.wait_for_log("elected")
    spawn_etcdctl(lab, member, "elect", "--listen", "election").wait_for_log("library")
    assert "last" not in last.log
    library.child.stdin.close()
    last.wait_for_log("last")
    assert library.wait() == 0


@BOTH
def test_the_registry_example_registers_again_through_a_proxy(lab, kind):
    member = lab.member(kind)
    proxy = start_proxy(lab, kind, "grpc-proxy", f"--endpoints={member.endpoint}")
    observer = lab.spawn(BIN / "example-registry", "list", proxy.address)
    lab.spawn(BIN / "example-registry", "web=host:80", proxy.address)
    observer.wait_for_log("instances: /services/web=host:80")
    member.call("lease/revoke", ID=member.call("lease/leases")["leases"][0]["ID"])
    observer.wait_for_log("host:80\ninstances:\ninstances: /services/web=host:80")


def test_the_registry_example_survives_the_recovery_from_a_lost_quorum(lab):
    member = lab.member(TRUSS)
    endpoints = member.endpoint, f"127.0.0.1:{lab.port()}"  # The second member never returns.
    observer = lab.spawn(BIN / "example-registry", "list", *endpoints)
    lab.spawn(BIN / "example-registry", "web=host:80", *endpoints)
    observer.wait_for_log("instances: /services/web=host:80")
    old_lease = member.call("lease/leases")["leases"][0]["ID"]
    member.stop()
    walctl("reset-members", f"--initial-cluster={member.name}={member.peer_url}", member.data)
    member.start()
    member.call("lease/revoke", ID=old_lease)
    member.put("/services/zone", "new")
    observer.wait_for_log("instances: /services/web=host:80 /services/zone=new")


def test_the_client_library_defines_none_of_etcds_protobuf_names():
    for name in b"libtruss_proto", b"12etcdserverpb", b"6mvccpb", b"descriptor_table":
        assert name not in (BIN / "../lib/libtruss_client.so").read_bytes()
