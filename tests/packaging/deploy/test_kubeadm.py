"""kubeadm renders etcd's pod from the settings in docs/guides/kubeadm.md, and the pod's command runs in the image."""
import shutil

import pytest
import yaml

from deploy.artifacts import Container, Image
from e2e.manual.pages import block
from harness import Unavailable, http, namespaces, run, wait_for
from harness.programs import ETCD_VERSIONS

pytestmark = [pytest.mark.long, pytest.mark.isolated]
ADDRESS, PKI = "10.0.0.1", "/etc/kubernetes/pki/etcd"


class Node:
    """A directory that kubeadm takes for the root of a control plane node."""

    def __init__(self, lab):
        if not shutil.which("kubeadm"):
            raise Unavailable("no kubeadm in PATH")
        self.lab, self.root = lab, lab.dir / "node"

    def kubeadm(self, settings, *words, **init):
        version = run("kubeadm", "version", "-o", "short").out.strip()  # Without a version, kubeadm would look up the latest one online.
        api = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
        self.lab.write("node/config.yaml", yaml.safe_dump_all([
            api | {"kind": "ClusterConfiguration", "kubernetesVersion": version} | settings,
            api | {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": ADDRESS},
                   "nodeRegistration": {"name": "node1", "criSocket": "unix:///no-runtime"}} | init]))
        run("kubeadm", "--rootfs", self.root, "init", "phase", *words, "--config=/config.yaml")

    def render(self, settings, **init):
        self.kubeadm(settings, "etcd", "local", **init)
        return yaml.safe_load((self.root / "etc/kubernetes/manifests/etcd.yaml").read_text())["spec"]["containers"][0]


def test_the_pod_upgrades_when_the_tag_changes(lab):
    node = Node(lab)
    namespaces.configure(f"ip address replace {ADDRESS}/32 dev lo")
    for certificate in "ca", "server", "peer", "healthcheck-client":
        node.kubeadm({}, "certs", f"etcd-{certificate}")
    for count, (release, version) in enumerate(ETCD_VERSIONS.items(), 1):
        pod = node.render(yaml.safe_load(block("kubeadm-cluster").text.replace(ETCD_VERSIONS["3.6"], version)))
        assert pod["image"] == f"registry.example.com/truss/etcd:v{version}"
        container = Container(Image(lab, release), 0, {path: node.root / path[1:] for path in (mount["mountPath"] for mount in pod["volumeMounts"])})
        process = container.spawn(*pod["command"])
        for probe in "startupProbe", "livenessProbe", "readinessProbe":
            url = f"http://127.0.0.1:2381{pod[probe]['httpGet']['path']}"
            wait_for(lambda url=url: http(url).status == 200, url)
        ctl = ("etcdctl", f"--cacert={PKI}/ca.crt", f"--cert={PKI}/healthcheck-client.crt", f"--key={PKI}/healthcheck-client.key")
        container.run(*ctl, "put", release, "value")
        assert container.run(*ctl, "get", "--prefix", "3.", "-w", "json").json["count"] == count
        agreed = f'etcd_cluster_version{{cluster_version="{release}"}} 1'
        wait_for(lambda agreed=agreed: agreed in http("http://127.0.0.1:2381/metrics").text, agreed)
        process.stop()


def test_the_patch_changes_only_the_image(lab):
    node = Node(lab)
    lab.write("node/etc/kubernetes/patches/etcd.yaml", block("kubeadm-patch").text)
    plain, patched = node.render({}), node.render({}, patches={"directory": "/etc/kubernetes/patches"})
    assert patched == plain | {"image": f"registry.example.com/truss/etcd:v{ETCD_VERSIONS['3.6']}"} != plain
