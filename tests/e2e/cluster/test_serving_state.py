"""A member that cannot serve sends its clients to the healthy majority, says why, and returns when it has caught up."""
import os
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection

import pytest

from e2e.cluster.workloads import error_of, exhaust_window
from e2e.proxy.proxies import start_proxy
from e2e.security import http2
from harness import TIMEOUT, TRUSS, NoResponse, b64, etcd_program, etcdctl, run, wait_for
from harness.faults import FaultyDisk, Network, SmallDisk
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated
NOT_SERVING = 'truss_serving_state{state="not_serving"}'
GRPC_SERVING, GRPC_NOT_SERVING = http2.message(b"\x08\x01"), http2.message(b"\x08\x02")


def start_with_small_disk(lab, *flags, **options):
    """Returns a running cluster and the disk of its first member, which is a follower and gets `flags`."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False, **options)
    disk = SmallDisk(lab, cluster[0].data, 300)
    cluster[0].flags += [flag.format(url=cluster[0].client_url) for flag in flags]
    cluster.start().make_leader(cluster[1])
    return cluster, disk


def wait_until_not_serving(member):
    """The metric changes before the client threads are told, and the member logs the change after that."""
    wait_for(lambda: member.metrics()[NOT_SERVING], f"{member} to turn clients away")
    member.wait_for_log("turning clients away")


def post(member, path, body):
    connection = HTTPConnection(member.endpoint, timeout=TIMEOUT)
    connection.request("POST", path, body)
    return connection.getresponse()


class TestFullFollower(Scenario):
    def prepare(self):
        self.cluster, self.disk = start_with_small_disk(self.lab, f"--listen-client-urls={{url}},unix://{self.lab.dir}/admin:0", "--enable-ui")
        self.sick = self.cluster[0]
        self.watch = post(self.sick, "/v3/watch", f'{{"create_request": {{"key": "{b64("k")}"}}}}')
        assert b"created" in self.watch.readline()
        self.grpc_watch = self.lab.spawn(etcd_program("etcdctl"), f"--endpoints={self.sick.client_url}", "watch", "k")
        wait_for(lambda: self.sick.metrics()["etcd_debugging_mvcc_watcher_total"] == 2, "both watches")
        self.health = http2.Http2(self.sick.client_port)
        stream = self.health.open(http2.fields("/grpc.health.v1.Health/Watch"))
        self.health.send(http2.frame(http2.DATA, http2.END_STREAM, stream, http2.message(b"")))
        self.await_health(GRPC_SERVING)
        self.disk.fill()
        wait_until_not_serving(self.sick)

    def await_health(self, *statuses):
        expected = b"".join(statuses)
        self.health.read_until(lambda: len(self.health.bodies.get(1, b"")) >= len(expected))
        assert self.health.bodies[1] == expected

    def test_its_watches_end(self):
        assert b"this member has stopped serving clients" in self.watch.read().splitlines()[-1]
        wait_for(lambda: self.sick.metrics()["etcd_debugging_mvcc_watcher_total"] == 0, "the watches to end")

    def test_a_gateway_client_gets_a_connection_error_as_from_a_dead_member(self):
        with pytest.raises(ConnectionError):
            post(self.sick, "/v3/kv/put", '{"key": "aw=="}')

    def test_no_put_of_a_client_with_all_endpoints_fails(self):
        for _ in range(12):
            self.cluster.ctl("put", "other", "v")

    def test_the_grpc_proxy_uses_another_member(self):
        for _ in range(4):  # The proxy starts with a random member.
            proxy = start_proxy(self.lab, TRUSS, "grpc-proxy", f"--endpoints={self.sick.endpoint},{self.cluster[1].endpoint}", probe=False)
            etcdctl("--endpoints", proxy.address, "put", "other", "v")
            proxy.kill()

    def test_readiness_checks_fail_and_liveness_checks_pass(self):
        ready = self.sick.http("/readyz")
        assert ready.status == 503 and "[-]serving failed: this member is not serving clients: full disk" in ready.text
        assert self.sick.http("/health").status == 503
        assert self.sick.http("/livez").status == 200
        assert self.sick.http("/health?exclude=NOSPACE&serializable=true").status == 200

    def test_a_grpc_health_watch_reports_not_serving(self):
        self.await_health(GRPC_SERVING, GRPC_NOT_SERVING)

    def test_metrics_the_status_page_and_the_log_name_the_cause(self):
        metrics = self.sick.metrics()
        assert metrics['truss_local_fault{fault="disk_full"}'] == 2 and metrics["truss_disk_full"] == 1
        assert metrics["truss_disk_reserve_bytes"] > 0
        assert self.cluster[1].metrics()["truss_disk_free_bytes"] > 0
        wait_for(lambda: "This member is turning clients away" in self.sick.http("/ui").text, "the finding")
        assert self.sick.log.count('"fault":"disk_full"') == 1

    def test_http2_clients_reach_the_metrics(self):
        assert "truss_serving_state" in wait_for(lambda: curl("--http2-prior-knowledge", self.sick.client_url + "/metrics"), "a scrape")

    def test_an_operator_gets_in_through_the_gateway_and_a_socket_that_is_not_advertised(self):
        assert any("not serving clients: full disk" in error for error in self.sick.call("maintenance/status")["errors"])
        assert "not serving clients" in etcdctl(f"--endpoints=unix://{self.lab.dir}/admin:0", "endpoint", "status").out

    def test_it_returns_with_the_writes_that_it_missed(self):
        self.cluster[1].put("k", "written meanwhile")
        self.disk.free()
        wait_for(lambda: self.sick.http("/readyz").status == 200, "the member to be ready")
        self.sick.wait_for_log('"accepting clients again"')  # The probe passes before the client threads are told.
        assert self.sick.get("k", serializable=True) == "written meanwhile"
        self.grpc_watch.wait_for_log("written meanwhile")

    def test_a_grpc_health_check_reports_serving_again(self):
        assert http2.Http2(self.sick.client_port).call(http2.fields("/grpc.health.v1.Health/Check"), b"") == GRPC_SERVING


def curl(*words):
    return run("curl", "--silent", *words, code=None).out


@pytest.mark.parametrize("leads", [True, pytest.param(False, marks=pytest.mark.long)])
@pytest.mark.parametrize("reserve, value_bytes", [(8 << 20, 10), pytest.param(1, 500_000, marks=pytest.mark.long)])
def test_no_put_is_rejected_for_space_while_the_others_have_some(lab, leads, reserve, value_bytes):
    cluster, disk = start_with_small_disk(lab, f"--disk-reserve-bytes={reserve}")
    cluster.make_leader(cluster[0 if leads else 1])
    errors = {member: set() for member in cluster}

    def write(member):
        while "turning clients away" not in cluster[0].log and time.monotonic() < deadline:
            errors[member].add(error_of(member.put, "k", "v" * value_bytes))
            time.sleep(0.01)

    deadline = time.monotonic() + TIMEOUT
    with ThreadPoolExecutor() as pool:
        writers = pool.map(write, cluster)
        disk.fill()
        list(writers)
    assert "turning clients away" in cluster[0].log
    assert not any("space exceeded" in error for texts in errors.values() for error in texts)


@pytest.mark.long
def test_a_member_that_restarts_with_a_full_disk_turns_clients_away(lab):
    cluster, disk = start_with_small_disk(lab, "--disk-reserve-bytes=1")
    sick = cluster[0]
    disk.fill()
    wait_until_not_serving(sick)
    for index in range(50):
        cluster[1].put(f"k{index}", "v" * 500_000)
    sick.kill()
    sick.launch()
    wait_for(lambda: sick.http("/livez").status == 200, "the client port to respond")
    assert sick.http("/readyz").status == 503
    with pytest.raises(ConnectionError):
        post(sick, "/v3/kv/put", '{"key": "aw=="}')
    disk.free()
    sick.wait_serving()
    assert sick.get("k49") == "v" * 500_000


def test_a_client_on_an_unadvertised_loopback_address_is_served_late_but_not_by_a_full_member(lab):
    """The API server of a kubeadm cluster is such a client."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    Network(lab, cluster)
    sick = cluster[0]
    database_disk, wal_disk = SmallDisk(lab, sick.data, 300), FaultyDisk(lab, lab.dir / "wal-disk")
    local_url = f"http://127.0.0.1:{sick.client_port}"
    sick.flags += [f"--listen-client-urls={local_url},{sick.client_url}", f"--wal-dir={wal_disk.path}/wal"]
    cluster.start().make_leader(cluster[1])

    def local_get():
        return run(*sick.wrapper, "curl", "--silent", "--data", '{"key": "aw==", "serializable": true}', local_url + "/v3/kv/range", code=None).out

    wal_disk.hang_syncs()
    try:
        exhaust_window(cluster[1])
        wait_until_not_serving(sick)
        with pytest.raises(ConnectionError):
            post(sick, "/v3/kv/put", '{"key": "aw=="}')
        assert "revision" in local_get()
        database_disk.fill()
        wait_for(lambda: local_get() == "", "the local client to be turned away")
    finally:
        wal_disk.heal()  # A process cannot be killed while it waits for a sync.


def test_a_member_that_is_only_late_keeps_renewing_leases(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    sick, disk = cluster[0], FaultyDisk(lab, cluster[0].data)
    cluster.start().make_leader(cluster[1])
    sick.call("lease/grant", ID=7, TTL=120)
    client = http2.Http2(sick.client_port)
    stream = client.open(http2.fields("/etcdserverpb.Lease/LeaseKeepAlive"))

    def renew(count):
        client.send(http2.frame(http2.DATA, 0, stream, http2.message(b"\x08\x07")))
        client.read_until(lambda: client.bodies.get(stream, b"").count(b"\x10\x07\x18\x78") == count)
        assert client.bodies[stream].count(b"\x10\x07\x18\x78") == count  # the ID and the TTL

    renew(1)
    disk.hang_syncs()
    try:
        exhaust_window(cluster[1])
        wait_until_not_serving(sick)
        renew(2)
    finally:
        disk.heal()  # A process cannot be killed while it waits for a sync.


def test_a_flag_makes_a_full_member_keep_its_clients(lab):
    cluster, disk = start_with_small_disk(lab, "--turn-clients-away=false")
    disk.fill()
    wait_for(lambda: "space exceeded" in error_of(cluster[0].put, "k", "v"), "a put to be rejected")
    time.sleep(1)  # The member would otherwise decide within a few heartbeats.
    assert cluster[0].get("absent", serializable=True) is None
    assert "turning clients away" not in cluster[0].log


def test_a_member_whose_log_output_hangs_still_turns_clients_away(lab):
    pipe = lab.dir / "log"
    os.mkfifo(pipe)
    descriptor = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
    lab.defer(os.close, descriptor)
    cluster, disk = start_with_small_disk(lab, f"--log-outputs={pipe}")
    with pytest.raises(BlockingIOError):
        while True:
            os.write(descriptor, b"x")
    disk.fill()
    wait_for(lambda: cluster[0].metrics()[NOT_SERVING], "the member to turn clients away")
    disk.free()
    wait_for(lambda: cluster[0].put("k"), "the member to return")


def test_members_that_share_a_hung_disk_all_keep_their_clients(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    disk = FaultyDisk(lab, lab.dir / "disk")
    for member in cluster:
        member.data = disk.path / member.name
    leader = cluster.start().leader()
    disk.hang_syncs()
    try:
        with pytest.raises(NoResponse):
            leader.call("kv/put", key=b"k", timeout=3)
        for member in cluster:
            wait_for(lambda member=member: member.metrics()['truss_local_fault{fault="slow_wal"}'] == 2, f"{member} to report its disk")
            assert member.http("/livez").status == 200
    finally:
        disk.heal()  # A process cannot be killed while it waits for a sync.
    for member in cluster:
        member.wait_for_log("a local fault of this member has ended")
        assert "turning clients away" not in member.log
