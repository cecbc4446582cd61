"""Follows kubeadm.md under a real kubelet. m1 is the kubelet's pod, and m2 and m3 are plain processes in the same guest."""
import json

import pytest

from deploy.artifacts import TRUSS_VERSION
from e2e.manual.pages import block
from guest.node import ETCD_IMAGE, TIMING, boot_node, start_containerd, start_kubelet
from harness.plugin import Scenario

pytestmark = pytest.mark.long
IMAGE = f"localhost/truss:{TRUSS_VERSION}"
PROFILE = "NAME=m1 IP=10.0.0.1 HEALTHY=10.0.0.2; export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s\n"
PODS = "curl -fsS http://127.0.0.1:10255/pods"


class TestKubelet(Scenario):
    def prepare(self):
        self.node = boot_node(self.lab)
        self.node.profile = PROFILE + block("kubeadm-credentials").text
        self.node.follow("unpack", "kubeadm-import")
        self.container = None
        start_kubelet(self.node)

    def await_pod(self, image):
        """Waits until a new container has passed kubeadm's startup and readiness probes, and returns its specification."""
        def ready(output):
            for pod in json.loads(output)["items"] or []:  # A starting kubelet returns null.
                for status in pod["status"].get("containerStatuses", []):
                    if status["ready"] and status["image"] == image and status["containerID"] != self.container:
                        self.container, self.specification = status["containerID"], pod["spec"]["containers"][0]
                        return True
            return False
        self.node.repeat(PODS, until=ready)
        return self.specification

    def read(self):
        """Returns the test key's value and the store's revision."""
        fields = dict(line.split(" : ") for line in self.node.repeat("etcdctl get /registry/a -w fields 2>/dev/null").splitlines())
        return json.loads(fields['"Value"']), int(fields['"Revision"'])

    def add_peer(self, number):
        peer, client = (f"https://10.0.0.{number}:{port}" for port in (2380, 2379))
        self.node.repeat(f"etcdctl member add m{number} --peer-urls {peer} >peer.txt")
        self.node.shell(f"""set -a; eval "$(grep ^ETCD_ peer.txt)"
            member --listen-peer-urls {peer} --listen-client-urls {client} --advertise-client-urls {client} \
              --cert-file $PKI/server.crt --key-file $PKI/server.key --peer-cert-file $PKI/peer.crt --peer-key-file $PKI/peer.key \
              --trusted-ca-file $PKI/ca.crt --peer-trusted-ca-file $PKI/ca.crt {" ".join(f"--{name}={value}" for name, value in TIMING.items())} \
              >m{number}.log 2>&1 & echo $! >>peers""")
        self.node.repeat(f"ETCDCTL_ENDPOINTS={client} etcdctl endpoint health")

    def await_deletion(self, image):
        self.node.repeat("ctr -n k8s.io images list -q", until=lambda images: image not in images)

    def test_kubeadm_starts_etcd(self):
        self.await_pod(ETCD_IMAGE)
        self.node.shell("etcdctl put /registry/a by-etcd")
        assert self.node.attempt(block("kubeadm-check").text).code != 0

    def test_migrate(self):
        self.node.follow("kubeadm")
        self.await_pod(IMAGE)
        self.node.follow("kubeadm-check")
        assert self.read() == ("by-etcd", 2)
        self.node.shell("etcdctl put /registry/a by-truss; snapctl save backup.db")

    def test_renewed_certificates_need_no_restart(self):
        def stored():
            return self.node.shell("cat $PKI/server.crt"), self.node.shell("cat $PKI/peer.crt"), self.node.shell("cat $ETCDCTL_CERT")
        before, process = stored(), self.node.shell("pidof etcd")
        self.node.follow("kubeadm-renew")
        after = stored()
        assert not set(before) & set(after)
        for port, certificate in zip((2379, 2380), after):
            self.node.repeat(f"curl -fsS --cacert $PKI/ca.crt --cert $ETCDCTL_CERT --key $ETCDCTL_KEY -w %{{certs}} https://$IP:{port}/version",
                             until=lambda served, certificate=certificate: certificate in served)
        assert self.node.shell("pidof etcd") == process

    def test_replace_the_member(self):
        self.add_peer(2)
        self.add_peer(3)
        self.node.follow("kubeadm-stop")
        assert self.node.attempt("pidof etcd").code != 0
        self.node.follow("kubeadm-aside")
        endpoints = block("kubeadm-aside").text.splitlines(keepends=True)[0]
        self.node.repeat(endpoints + block("kubeadm-remove").text)
        self.node.repeat(endpoints + block("kubeadm-add").text)
        self.node.follow("kubeadm-join")
        self.node.repeat(endpoints + block("kubeadm-promote").text)
        self.await_pod(IMAGE)
        assert self.node.repeat(block("kubeadm-check").text).count("is healthy") == 3
        assert self.read() == ("by-truss", 3)

    def test_the_pinned_image_survives_on_a_disk_that_is_87_percent_full(self):
        self.node.shell("kill -KILL $(<peers)")
        self.node.follow("kubeadm-stop")
        self.node.repeat("crictl ps --all --quiet --name '^etcd$'", until=lambda containers: not containers)
        size, available = map(int, self.node.shell("df -B1 --output=size,avail /").split()[-2:])
        self.node.shell(f"fallocate -l {available - size * 13 // 100} /filler")
        self.await_deletion(ETCD_IMAGE)
        assert json.loads(self.node.shell(f"crictl inspecti {IMAGE}"))["status"]["pinned"]

    def test_recover_from_quorum_loss(self):
        self.node.follow("kubeadm-survey", "kubeadm-remember")
        self.await_pod(IMAGE)
        value, revision = self.read()
        assert value == "by-truss" and revision > 10**9
        self.node.shell("etcdctl put /registry/a after-the-backup")

    def test_an_older_containerd_loses_the_image(self):
        start_containerd(self.node, "containerd")
        self.node.follow("kubeadm-stop")
        self.await_deletion(IMAGE)

    def test_a_restored_member_starts_after_another_import(self):
        self.node.follow("kubeadm-import", "kubeadm-restore")
        self.await_pod(IMAGE)
        value, revision = self.read()
        assert value == "by-truss" and revision > 10**9

    def test_the_kubelet_accepts_the_edits_of_the_manifest(self):
        self.node.shell(block("kubeadm-probe").text + block("raise").text)
        while "--compat=3.6" not in (container := self.await_pod(IMAGE))["command"]:
            pass  # The kubelet has started a container between the two edits.
        assert container["startupProbe"]["failureThreshold"] == 360

    def test_go_back(self):
        self.node.shell("rm /filler; ctr -n k8s.io images import /media/etcd.tar; etcdctl put /registry/a last")
        self.node.shell("sed -i /--compat/d /etc/kubernetes/manifests/etcd.yaml\n" + block("kubeadm-back").text)
        self.await_pod(ETCD_IMAGE)
        assert self.read()[0] == "last"
