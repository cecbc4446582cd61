"""A member that cannot serve sends its clients to the healthy majority, says why, and returns when it has caught up."""
import os
from http.client import HTTPConnection, IncompleteRead

import pytest

from e2e.proxy.proxies import start_proxy
from harness import TIMEOUT, TRUSS, NoResponse, b64, etcd_program, etcdctl, run, wait_for
from harness.faults import FaultyDisk, SmallDisk
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated
NOT_SERVING = 'truss_serving_state{state="not_serving"}'


def start_with_small_disk(lab, *flags, **options):
    """Returns a running cluster and the disk of its first member, which is a follower and gets `flags`."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False, **options)
    disk = SmallDisk(lab, cluster[0].data, 300)
    cluster[0].flags += [flag.format(url=cluster[0].client_url) for flag in flags]
    cluster.start().make_leader(cluster[1])
    return cluster, disk


def wait_until_not_serving(member):
    wait_for(lambda: member.metrics()[NOT_SERVING], f"{member} to turn clients away")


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
        self.disk.fill()
        wait_until_not_serving(self.sick)

    def test_its_watches_end(self):
        with pytest.raises(IncompleteRead):
            self.watch.read()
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
        assert self.sick.get("k", serializable=True) == "written meanwhile"
        self.grpc_watch.wait_for_log("written meanwhile")


def curl(*words):
    return run("curl", "--silent", *words, code=None).out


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
    wait_until_not_serving(cluster[0])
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
