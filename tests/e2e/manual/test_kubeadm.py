"""Follows kubeadm.md on three nodes with kubeadm's manifest. Stand-ins replace the kubelet and crictl, and no API server runs."""
import json
import shutil

import pytest

from e2e.manual.machines import await_health, machines, on_each
from e2e.manual.pages import block
from harness import run
from harness.plugin import Scenario
from harness.polling import wait_for
from harness.programs import SOURCE

pytestmark = pytest.mark.isolated
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def prepare_node(node, pki):
    """Installs the certificates and a manifest that is not active yet, and starts the kubelet."""
    shutil.copytree(pki, node.path("/etc/kubernetes/pki/etcd"))
    manifest = (SOURCE / "tests/packaging/kubeadm-etcd.yaml").read_text().replace("10.0.0.1", node.ip).replace("=s1", f"={node.name}")
    node.path("/etc/kubernetes/etcd.yaml").write_text(manifest)
    node.shell("mkdir /etc/kubernetes/manifests; kubelet >/dev/null 2>&1 </dev/null &")
    node.profile = block("kubeadm-credentials").text


def join(node, healthy, *, remove=False):
    """Follows "Replace a member" from step 2, in one shell session."""
    profile = node.profile
    node.profile += f"HEALTHY={healthy.ip}\n"
    node.follow("kubeadm-aside")
    node.profile += block("kubeadm-aside").text.splitlines()[0]
    if remove:
        node.repeat("kubeadm-remove")
    node.repeat("kubeadm-add")
    node.follow("kubeadm-join")
    node.repeat("kubeadm-promote")
    node.profile = profile
    wait_for(lambda: node.attempt("etcdctl endpoint health --cluster")[0] == 0, f"{node.name} to serve")


def revision(node):
    return json.loads(node.shell("etcdctl get /registry/a -w json 2>/dev/null"))["header"]["revision"]


def program(node):
    return node.attempt("readlink /proc/$(cat /var/lib/units/pod.pid)/exe")[1].strip().rpartition("/")[2]


def test_going_back_restores_the_latest_etcd_image(tmp_path):
    manifest = tmp_path / "manifests/etcd.yaml"
    manifest.parent.mkdir()
    for version, steps in ("3.5", ["kubeadm"]), ("3.6", ["kubeadm", "kubeadm", "kubeadm-back"]):
        manifest.write_text(f"image: registry.k8s.io/etcd:{version}\n")
        for step in steps:
            run("sh", "-ec", block(step).text.replace("/etc/kubernetes", str(tmp_path)))
    assert manifest.read_text() == "image: registry.k8s.io/etcd:3.6\n"


class TestKubeadm(Scenario):
    def prepare(self):
        self.m1, self.m2, self.m3 = self.nodes = machines(self.lab, 1, 2, 3)
        pki, hosts = self.lab.dir / "pki", ",".join(node.ip for node in self.nodes)
        run(SOURCE / "scripts/certificates", pki, f"server={hosts}", f"peer={hosts}", "healthcheck-client")
        for node in self.nodes:
            prepare_node(node, pki)
        self.m1.shell(f"mv /etc/kubernetes/etcd.yaml {MANIFEST}")
        await_health(self.m1, 1)
        join(self.m2, self.m1)
        join(self.m3, self.m1)
        self.m1.shell("etcdctl put /registry/a by-etcd")

    def lose_data(self, *nodes):
        on_each(nodes, "kubeadm-stop")
        for node in nodes:
            node.shell("rm -r /var/lib/etcd/member")

    def finish_recovery(self, survivor, seen):
        await_health(survivor, 1)
        for node in self.nodes:
            if node is not survivor:
                join(node, survivor)
        await_health(survivor)
        assert [node.value("/registry/a") for node in self.nodes] == ["by-truss"] * 3
        assert revision(survivor) > seen + 10**8

    def test_migrate(self):
        for node in self.nodes:
            assert program(node) == "etcd" and node.attempt(block("kubeadm-check").text)[0] != 0
            node.follow("kubeadm")
            node.repeat("kubeadm-check")
        assert self.m3.value("/registry/a") == "by-etcd"
        self.m1.shell("etcdctl put /registry/a by-truss")

    def test_replace_the_first_member(self):
        self.lose_data(self.m1)
        join(self.m1, self.m2, remove=True)
        await_health(self.m1)
        assert self.m1.value("/registry/a") == "by-truss"

    def test_recover_from_a_survivor(self):
        seen = revision(self.m2)
        self.lose_data(self.m1, self.m3)
        self.m2.follow("kubeadm-stop", "kubeadm-survey", "kubeadm-remember")
        self.finish_recovery(self.m2, seen)

    def test_recover_from_a_snapshot(self):
        self.m1.shell("snapctl save backup.db")
        seen = revision(self.m1)
        self.lose_data(*self.nodes)
        self.m1.follow("kubeadm-restore")
        self.finish_recovery(self.m1, seen)

    def test_go_back(self):
        for node in self.nodes:
            node.follow("kubeadm-back")
            wait_for(lambda node=node: program(node) == "etcd", f"etcd to run on {node.name}")
            await_health(node)
            assert node.value("/registry/a") == "by-truss"

    def test_extend_the_startup_probe(self):
        before = self.m1.path(MANIFEST).read_text()
        self.m1.follow("kubeadm-probe")
        assert self.m1.path(MANIFEST).read_text() == before.replace("failureThreshold: 24", "failureThreshold: 360") != before
