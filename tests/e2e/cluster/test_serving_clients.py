"""Stock clients that know all endpoints leave a member whose disk is full or hung, and their requests succeed again."""
import time

import pytest

from e2e.cluster.load import Load, build_go_load, java_load_command, patroni_load_command
from e2e.cluster.workloads import exhaust_window
from harness import TRUSS, run, wait_for
from harness.faults import FaultyDisk, SmallDisk

pytestmark = pytest.mark.long
PHASE_SECONDS = 3


class SickCluster:
    """Three members, of which the first can be given a fault. It is a follower."""

    def __init__(self, lab, fault, **options):
        self.cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False, **options)
        self.sick = self.cluster[0]
        disk = SmallDisk(lab, self.sick.data, 300) if fault == "full" else FaultyDisk(lab, self.sick.data)
        self.spoil, self.heal = (disk.fill, disk.free) if fault == "full" else (lambda: self.hang(disk), disk.heal)
        self.cluster.start().make_leader(self.cluster[1])

    def hang(self, disk):
        disk.hang_syncs()
        exhaust_window(self.cluster[1])

    def wait_for_state(self, state):
        wait_for(lambda: self.sick.metrics()[f'truss_serving_state{{state="{state}"}}'], f"the state {state}")

    def check(self, load):
        """Checks that nothing fails from the moment when the member turns clients away until after it has returned."""
        self.spoil()
        try:
            self.wait_for_state("not_serving")
            load.begin("away")
            time.sleep(PHASE_SECONDS)
            load.begin("returning")
        finally:
            self.heal()  # A process cannot be killed while it waits for a sync.
        self.wait_for_state("serving")
        time.sleep(PHASE_SECONDS)
        for name, phase in load.finish().items():
            assert phase["requests"] > 0 and phase["failed"] == 0, (name, phase)
            assert phase["watches_stuck"] == 0 and not phase.get("watch_faults"), (name, phase)


@pytest.mark.isolated(fetch=build_go_load)
@pytest.mark.parametrize("fault", ["full", "hung"])
def test_the_go_client_moves(lab, fault):
    rig = SickCluster(lab, fault)
    rig.check(Load(lab, build_go_load(), "--endpoints", rig.cluster.endpoints, "--rate=100"))


@pytest.mark.isolated(fetch=build_go_load)
def test_the_go_client_moves_over_tls_while_http2_scrapes_work(lab):
    rig = SickCluster(lab, "full", tls=lab.mutual_tls)
    files = rig.sick.client_tls.flags
    rig.check(Load(lab, build_go_load(), "--endpoints", rig.cluster.endpoints, "--rate=100", *files))
    rig.spoil()
    rig.wait_for_state("not_serving")
    options = [word for flag in files for word in str(flag).split("=", 1)]
    scrape = run("curl", "--silent", "--http2", "--write-out", "HTTP/%{http_version}", *options, rig.sick.client_url + "/metrics")
    assert 'truss_serving_state{state="not_serving"} 1' in scrape.out and scrape.out.endswith("HTTP/2")


@pytest.mark.isolated(fetch=java_load_command)
@pytest.mark.parametrize("policy, fault", [("pick_first", "hung"), ("round_robin", "full")])
def test_jetcd_moves(lab, policy, fault):
    rig = SickCluster(lab, fault)
    rig.check(Load(lab, *java_load_command(), rig.cluster.endpoints, policy))


@pytest.mark.isolated
@pytest.mark.parametrize("fault", ["full", "hung"])
def test_patroni_moves_and_keeps_its_leader_lock(lab, fault):
    rig = SickCluster(lab, fault)
    load = Load(lab, *patroni_load_command(), rig.cluster.endpoints)
    load.begin("falling sick")
    rig.check(load)
