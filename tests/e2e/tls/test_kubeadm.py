"""Truss starts with the unchanged command line and the certificates of kubeadm's static pod, and serves the clients of Kubernetes."""
import pytest

from e2e.tls.second_port import status
from harness import TRUSS, Certificate, ClientTls, etcdctl, http, run, wait_for

pytestmark = pytest.mark.isolated  # The node needs an address other than 127.0.0.1.
NODE = "127.0.0.2"
SERVER = f"extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=DNS:localhost,DNS:master,IP:{NODE},IP:127.0.0.1,IP:::1"
FORMS = {"old": ["--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s"],
         "new": ["--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s"]}


@pytest.fixture(scope="module")
def pki(module_lab):
    """All certificates share one RSA key in the PKCS #1 format that Go writes, because generating keys is slow."""
    key = module_lab.write("rsa.key", run("openssl", "genrsa", "-traditional", 2048).out)

    def sign(name, subject, extensions, *options):
        config = module_lab.write("openssl.conf", "[req]\ndistinguished_name=name\nx509_extensions=extra\n[name]\n[extra]\n"
                                                  f"keyUsage=critical,digitalSignature,keyEncipherment{extensions}\n")
        run("openssl", "req", "-x509", "-config", config, "-key", key, "-subj", subject, "-days", 365, "-out", module_lab.dir / name, *options)
        return Certificate(module_lab.dir / name, key)

    ca = sign("ca", "/CN=etcd-ca", ",keyCertSign\nbasicConstraints=critical,CA:TRUE\nsubjectKeyIdentifier=hash\nsubjectAltName=DNS:etcd-ca")
    leaves = [("server", "/CN=master", SERVER), ("peer", "/CN=master", SERVER),
              ("healthcheck", "/CN=kube-etcd-healthcheck-client", "extendedKeyUsage=clientAuth"),
              ("apiserver", "/O=system:masters/CN=kube-apiserver-etcd-client", "extendedKeyUsage=clientAuth")]
    leaf = "\nbasicConstraints=critical,CA:FALSE\nauthorityKeyIdentifier=keyid\n"
    return {"ca": ca} | {name: sign(name, subject, leaf + usage, "-CA", ca.cert, "-CAkey", key) for name, subject, usage in leaves}


@pytest.fixture(scope="module")
def ports(module_lab):
    return module_lab.port(), module_lab.port(), module_lab.port()


@pytest.fixture(scope="module", params=FORMS)
def pod(request, module_lab, pki, ports):
    """Yields the client URL and the metrics URL. The second form starts on the data of the first, as in an upgrade."""
    local, client = (f"https://{host}:{ports[0]}" for host in ("127.0.0.1", NODE))
    peer, metrics = f"https://{NODE}:{ports[1]}", f"http://127.0.0.1:{ports[2]}"
    process = module_lab.spawn(
        TRUSS.program, "--name=master", f"--data-dir={module_lab.dir}/data", "--snapshot-count=10000", f"--listen-metrics-urls={metrics}",
        f"--advertise-client-urls={client}", f"--listen-client-urls={local},{client}",
        f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=master={peer}", f"--listen-peer-urls={peer}",
        *pki["server"].flags(), "--client-cert-auth=true", f"--trusted-ca-file={pki['ca'].cert}",
        *pki["peer"].flags("peer-"), "--peer-client-cert-auth=true", f"--peer-trusted-ca-file={pki['ca'].cert}", *FORMS[request.param])
    wait_for(lambda: not process.running or http(f"{metrics}/health?serializable=false").status == 200, "the pod to be healthy")
    assert process.running, process.log
    yield local, metrics
    process.stop()


@pytest.mark.parametrize("path", ["/health?exclude=NOSPACE&serializable=true", "/livez", "/readyz"])
def test_the_kubelet_probe_succeeds(pod, path):
    assert http(pod[1] + path).status == 200


@pytest.mark.parametrize(("client", "command", "output"),
                         [("healthcheck", "endpoint health", "is healthy"), ("apiserver", "put /registry/pods/a b", "OK")])
def test_the_client_is_served(pod, pki, client, command, output):
    assert output in etcdctl(f"--endpoints={pod[0]}", *ClientTls(pki["ca"], pki[client]).flags, *command.split()).output


def test_a_client_without_a_certificate_is_rejected(pod, pki):
    assert status(f"{pod[0]}/health", ClientTls(pki["ca"]).context) is None
