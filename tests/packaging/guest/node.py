"""Makes a guest a control plane node with containerd, a kubelet and kubeadm's etcd pod. No API server runs."""
import json
import os
import re
import shutil
import sys
import tarfile

from deploy.artifacts import TRUSS_VERSION
from guest.machine import SYSTEM, Guest, build_system, built
from harness import SOURCE, Unavailable, etcd_program, go_tool, run

KUBERNETES, CRICTL = "1.34.3", "v1.34.0"
ETCD_IMAGE, PAUSE_IMAGE = "registry.k8s.io/etcd:3.6.5-0", "localhost/pause:1"
ADDRESSES = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
TIMING = {"heartbeat-interval": "1000", "election-timeout": "10000"}  # Three members and the kubelet share one emulated CPU.

CONTAINERD = f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE_IMAGE}"
"""
# The thresholds of eviction and of image garbage collection keep their defaults.
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "staticPodPath": "/etc/kubernetes/manifests",
    "cgroupDriver": "cgroupfs", "enableServer": False, "address": "127.0.0.1", "readOnlyPort": 10255, "makeIPTablesUtilChains": False,
    "authentication": {"webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"}, "runtimeRequestTimeout": "10m",
    "tlsCertFile": "/etc/kubernetes/pki/etcd/server.crt", "tlsPrivateKeyFile": "/etc/kubernetes/pki/etcd/server.key",
}
KUBEADM = [
    {"kind": "ClusterConfiguration", "kubernetesVersion": KUBERNETES, "encryptionAlgorithm": "ECDSA-P256",
     "etcd": {"local": {"serverCertSANs": ADDRESSES, "peerCertSANs": ADDRESSES,
                        "extraArgs": [{"name": name, "value": value} for name, value in TIMING.items()]}}},
    {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": ADDRESSES[0]}, "nodeRegistration": {"name": "m1"}},
]
# This pod keeps the pause image in use, because the guest could not pull it again.
PAUSE_POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pause"},
             "spec": {"hostNetwork": True, "containers": [{"name": "pause", "image": PAUSE_IMAGE}]}}


def kubernetes_programs():
    """Returns the paths of kubelet, kubeadm and crictl. They run only in the guest."""
    prefix = SOURCE / f"build/oracle/tools/kubernetes-{KUBERNETES}"
    programs = [prefix / "bin/kubelet", prefix / "bin/kubeadm"]
    if not all(program.exists() for program in programs):
        if not shutil.which("micromamba"):
            raise Unavailable(f"kubelet and kubeadm are not in {prefix}/bin, and there is no micromamba to fetch them")
        run("micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", f"kubernetes-node={KUBERNETES}",
            env=dict(os.environ), timeout=1800)
    return [*programs, go_tool("crictl", "sigs.k8s.io/cri-tools/cmd/crictl", CRICTL)]


def pack_image(path, name, command, files):
    """Packs an image that runs the program `command`. `files` maps further paths in the image to files of the host."""
    with tarfile.open(layer := path.with_suffix(".layer"), "w", dereference=True) as tar:
        for inside, outside in {"usr/local/bin/etcd": command, **files}.items():
            tar.add(outside, inside)
    run(sys.executable, SOURCE / "packaging/image/layout.py", path, name, "0", "0", f"amd64={layer}")
    return path


def other_images(lab):
    run("strip", "-o", etcd := lab.dir / "etcd", etcd_program("etcd", "3.6"))
    libraries = re.findall(r"/\S+", run("ldd", etcd, code=None).out)
    pause = lab.write("pause", "#!/busybox sh\nexec /busybox sleep 1000000\n")
    pause.chmod(0o755)
    return [pack_image(lab.dir / "etcd.tar", ETCD_IMAGE, etcd, {path: path for path in libraries}),
            pack_image(lab.dir / "pause.tar", PAUSE_IMAGE, pause, {"busybox": SYSTEM / "busybox"})]


def start_containerd(node, program):
    """Replaces a running containerd. The containers keep running."""
    node.shell(f"""[ ! -e /run/containerd.pid ] || {{ kill "$(</run/containerd.pid)"; sleep 3; }}
        {program} >>/var/log/containerd.log 2>&1 & echo $! >/run/containerd.pid""")
    node.repeat("test -S /run/containerd/containerd.sock && crictl version")


def boot_node(lab):
    build_system()
    release = [built(f"archives/truss-{TRUSS_VERSION}-{suffix}") for suffix in ("image.tar", "linux-amd64.tar.gz")]
    node = Guest(lab, [*release, *kubernetes_programs(), *other_images(lab)], megabytes=2048).boot()
    node.write("/etc/containerd/config.toml", CONTAINERD)
    node.write("/etc/crictl.yaml", "runtime-endpoint: unix:///run/containerd/containerd.sock\ntimeout: 120\n")
    node.write("/etc/kubernetes/manifests/pause.yaml", json.dumps(PAUSE_POD))
    node.write("kubelet.yaml", json.dumps(KUBELET))
    node.write("kubeadm.yaml", "\n---\n".join(json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4"} | part) for part in KUBEADM))
    # Kubernetes takes a node's address from the interface of its default route. This interface leads nowhere.
    node.shell(f"""ln -s /media/truss-* .; modprobe -a overlay dummy; mount --make-rshared /; systemd-machine-id-setup
        ip link add nowhere up type dummy
        for address in {" ".join(ADDRESSES)}; do ip address add $address/24 dev nowhere; done
        ip route add default via 10.0.0.254
        kubeadm init phase certs all --config kubeadm.yaml
        kubeadm init phase etcd local --config kubeadm.yaml""")
    start_containerd(node, "/opt/containerd-1.7")
    node.shell("for image in pause etcd; do ctr -n k8s.io images import /media/$image.tar; done")
    return node


def start_kubelet(node):
    node.shell("GOGC=400 kubelet --config kubelet.yaml >/var/log/kubelet.log 2>&1 &")
