"""Replays what Cozystack's etcd-operator does to a cluster, with the images for 3.5 and 3.6. docs/guides/deployment-tools.md names the version."""
import itertools
import shutil

import pytest

from deploy.artifacts import Container, Image
from harness import http, is_listening, wait_for
from harness.plugin import Scenario

pytestmark = [pytest.mark.long, pytest.mark.isolated]
USER, DATA = 65532, "/var/lib/etcd"


class Pod:
    """One member, in a container that has no privileges and can write only to its volume."""

    def __init__(self, image, name):
        lab = image.lab
        self.name, self.volume, self.peer_port = name, lab.unique_path(name), lab.port()
        self.container = Container(image, USER, {DATA: self.volume})
        self.client_url, self.metrics_url, self.peer_url = (f"http://127.0.0.1:{port}" for port in (lab.port(), lab.port(), self.peer_port))

    def identity(self, pods):
        return [f"--name={self.name}", f"--initial-advertise-peer-urls={self.peer_url}", "--initial-cluster-token=default-example",
                "--initial-cluster=" + ",".join(f"{pod.name}={pod.peer_url}" for pod in pods)]

    def start(self, state, pods):
        self.process = self.container.spawn(
            "etcd", *self.identity(pods), f"--data-dir={DATA}", f"--initial-cluster-state={state}", f"--listen-peer-urls={self.peer_url}",
            f"--listen-client-urls={self.client_url}", f"--advertise-client-urls={self.client_url}", f"--listen-metrics-urls={self.metrics_url}")

    def wait_for_probes(self):
        wait_for(lambda: is_listening(self.peer_port) and http(f"{self.metrics_url}/health").status == 200, f"{self.name} to be ready")

    def ctl(self, *words, **options):
        return self.container.run("etcdctl", f"--endpoints={self.client_url}", *words, **options)

    def reconfigure(self, *words):
        """Runs `etcdctl member` until the cluster accepts the change, as the operator's reconciliation does."""
        def accepted():
            result = self.ctl("member", *words, "-w", "json", code=None)
            return result.code == 0 and result
        return wait_for(accepted, f"member {words[0]} to be accepted")

    @property
    def status(self):
        return self.ctl("endpoint", "status", "-w", "json").json[0]["Status"]


class TestOperator(Scenario):
    def prepare(self):
        self.old, self.new = Image(self.lab, "3.5"), Image(self.lab, "3.6")
        self.names = (f"example-{number}" for number in itertools.count())

    def bootstrap(self, seed):
        self.pods = [seed]
        seed.start("new", self.pods)
        seed.wait_for_probes()

    def scale_up(self, image):
        pod, known = Pod(image, next(self.names)), self.pods[-1]
        added = known.reconfigure("add", pod.name, "--learner", f"--peer-urls={pod.peer_url}").json
        self.pods.append(pod)
        pod.start("existing", self.pods)
        known.reconfigure("promote", f"{added['member']['ID']:x}")
        pod.wait_for_probes()

    def scale_down(self):
        pod = self.pods.pop(0)
        self.pods[-1].reconfigure("remove", f"{pod.status['header']['member_id']:x}")
        pod.process.stop()

    def assert_cluster(self, image):
        agreed = image.version.rpartition(".")[0] + ".0"
        for pod in self.pods:
            pod.wait_for_probes()
            wait_for(lambda pod=pod: http(f"{pod.client_url}/version").json["etcdcluster"] == agreed, f"cluster version {agreed}")
            assert pod.status["version"] == image.version  # The operator reports a drift if this differs from the tag.
            assert pod.ctl("get", "greeting").lines == ["greeting", "hello"]
        assert [bool(member.get("isLearner")) for member in self.pods[0].ctl("member", "list", "-w", "json").json["members"]] == [False] * 3

    def save_snapshot(self):
        self.pods[0].ctl("snapshot", "save", f"{DATA}/snapshot.db")
        return shutil.move(self.pods[0].volume / "snapshot.db", self.lab.unique_path("snapshot"))

    def restore(self, snapshot):
        """Starts a new 3.6 cluster from a snapshot. An init container runs the image's etcdutl, and then moves the result into place."""
        for pod in self.pods:
            pod.process.stop()
        seed = Pod(self.new, next(self.names))
        shutil.chown(shutil.copy(snapshot, seed.volume / "snapshot.db"), USER)
        seed.container.run("/usr/local/bin/etcdutl", "snapshot", "restore", f"{DATA}/snapshot.db", f"--data-dir={DATA}/.restore",
                           *seed.identity([seed]), "--skip-hash-check")
        (seed.volume / ".restore/member").rename(seed.volume / "member")
        self.bootstrap(seed)
        for _ in range(2):
            self.scale_up(self.new)

    def test_it_grows_a_3_5_cluster_from_one_member(self):
        self.bootstrap(Pod(self.old, next(self.names)))
        self.pods[0].ctl("put", "greeting", "hello")
        for _ in range(2):
            self.scale_up(self.old)
        self.assert_cluster(self.old)
        self.snapshot_of_3_5 = self.save_snapshot()

    def test_it_upgrades_to_3_6_by_replacing_members(self):
        for _ in range(3):
            self.scale_up(self.new)
            assert http(f"{self.pods[-1].client_url}/version").json["etcdcluster"] == "3.5.0"
            self.scale_down()
        self.assert_cluster(self.new)

    def test_it_restores_a_snapshot_of_3_6(self):
        self.restore(self.save_snapshot())
        self.assert_cluster(self.new)

    def test_it_restores_a_snapshot_of_3_5_as_3_6(self):
        self.restore(self.snapshot_of_3_5)
        self.assert_cluster(self.new)
