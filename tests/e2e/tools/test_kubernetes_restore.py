"""A real API server keeps a namespace that `snapctl undelete` has restored, and reloads its cache after `snapctl restore`.

The tests need kube-apiserver and kube-controller-manager in PATH, for example from conda-forge's package kubernetes-server.
"""
import base64
import json
import shutil
import time

import pytest

from harness import TRUSS, ClientTls, Unavailable, http, run, snapctl, wait_for

pytestmark = pytest.mark.long

SHOP = "/api/v1/namespaces/shop"
DEPLOYMENTS, REPLICA_SETS = (f"/apis/apps/v1/namespaces/shop/{name}" for name in ("deployments", "replicasets"))
TOYS = "/apis/example.com/v1/namespaces/shop/toys"
BINDINGS = "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings"
PODS = {"selector": {"matchLabels": {"app": "web"}}, "replicas": 2,
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "nginx"}]}}}
DEFINITION = {"group": "example.com", "scope": "Namespaced", "names": {"plural": "toys", "kind": "Toy"},
              "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]}


class ControlPlane:
    def __init__(self, lab, member, encrypted, gates):
        if not shutil.which("kube-apiserver") or not shutil.which("kube-controller-manager"):
            raise Unavailable("no kube-apiserver and kube-controller-manager")
        port, key = lab.port(), lab.dir / "accounts.key"
        ca = lab.certificates.ca("ca")
        certificate = lab.certificates.issue("apiserver", ca)
        self.url, self.tls = f"https://127.0.0.1:{port}", ClientTls(ca).context
        run("openssl", "genrsa", "-out", key, "2048")
        provider = {"aescbc": {"keys": [{"name": "key1", "secret": base64.b64encode(bytes(32)).decode()}]}}
        encryption = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
                      "resources": [{"resources": [encrypted], "providers": [provider]}]}
        lab.spawn("kube-apiserver", f"--etcd-servers={member.client_url}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                  "--endpoint-reconciler-type=none", f"--secure-port={port}", f"--tls-cert-file={certificate.cert}",
                  f"--tls-private-key-file={certificate.key}", f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
                  f"--service-account-issuer={self.url}", "--service-cluster-ip-range=10.96.0.0/24", "--authorization-mode=RBAC",
                  f"--token-auth-file={lab.write('tokens', 'token,admin,1,system:masters')}", f"--feature-gates={gates}",
                  f"--encryption-provider-config={lab.write('encryption.json', json.dumps(encryption))}")
        wait_for(lambda: self.request("/readyz").status == 200, "the API server", 300)
        config = {"apiVersion": "v1", "kind": "Config", "current-context": "c", "users": [{"name": "c", "user": {"token": "token"}}],
                  "clusters": [{"name": "c", "cluster": {"server": self.url, "certificate-authority": str(ca.cert)}}],
                  "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}]}
        self.controllers = ["kube-controller-manager", f"--kubeconfig={lab.write('kubeconfig', json.dumps(config))}", "--leader-elect=false",
                            "--secure-port=0", f"--root-ca-file={ca.cert}", f"--service-account-private-key-file={key}",
                            f"--flex-volume-plugin-dir={lab.dir}/plugins"]

    def request(self, path, body=None, **options):
        return http(self.url + path, body, tls=self.tls, headers={"Authorization": "Bearer token", "Content-Type": "application/json"}, **options)

    def create(self, path, name, metadata=None, **fields):
        body = {"metadata": {"name": name, **(metadata or {})}, **fields}
        wait_for(lambda: self.request(path, body).status in (201, 409), f"the creation of {name}")
        return self.request(f"{path}/{name}").json

    def uids(self, path):
        return {item["metadata"]["name"]: item["metadata"]["uid"] for item in self.request(path).json["items"]
                if "deletionTimestamp" not in item["metadata"]}


def test_the_api_server_relists_after_a_default_restore(lab):
    member, backup = lab.member(TRUSS), lab.dir / "backup.db"
    api, maps = ControlPlane(lab, member, "secrets", ""), f"{SHOP}/configmaps"

    def cached():
        """With resourceVersion=0, the API server responds from its watch cache."""
        response = api.request(f"{maps}?resourceVersion=0")
        return response.status == 200 and {item["metadata"]["name"] for item in response.json["items"]}
    api.create("/api/v1/namespaces", "shop")
    api.create(maps, "saved")
    snapctl("save", backup, "--endpoints", member.endpoint)
    for number in range(200):  # A cluster that reused the revisions would need minutes to pass them.
        seen = api.create(maps, f"lost{number}")["metadata"]["resourceVersion"]
    api.request(f"{maps}/saved", method="DELETE")
    wait_for(lambda: (names := cached()) and "lost0" in names and "saved" not in names, "the cache to have the later writes")
    member.stop()
    member.wipe()
    snapctl("restore", backup, *member.identity_flags)
    member.start()
    wait_for(lambda: cached() == {"saved"}, "the API server to list the restored objects", 120)
    assert int(api.create(maps, "new")["metadata"]["resourceVersion"]) > int(seen)
    wait_for(lambda: cached() == {"saved", "new"}, "the API server's watch to deliver a new write")


@pytest.mark.parametrize("encrypted, gates", [("secrets", "CBORServingAndStorage=true"), ("*.*", "")], ids=["readable", "encrypted"])
def test_a_restored_namespace_is_still_there_after_two_minutes(lab, encrypted, gates):
    member = lab.member(TRUSS)
    api = ControlPlane(lab, member, encrypted, gates)
    api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "toys.example.com", spec=DEFINITION)
    lab.spawn(*api.controllers)
    api.create("/api/v1/namespaces", "shop")
    api.create(DEPLOYMENTS, "web", spec=PODS)
    toy = api.create(TOYS, "ball", {"finalizers": ["example.com/hold"]}, apiVersion="example.com/v1", kind="Toy")
    owner = {"apiVersion": "example.com/v1", "kind": "Toy", "name": "ball", "uid": toy["metadata"]["uid"]}
    api.create(f"{SHOP}/secrets", "db", {"ownerReferences": [owner]}, stringData={"password": "secret"})
    api.create(f"{SHOP}/services", "web", spec={"selector": {"app": "web"}, "ports": [{"port": 80}]})
    for name in "kept", "revoked":
        api.create(BINDINGS, name, roleRef={"kind": "ClusterRole", "name": "admin"})
    wait_for(lambda: len(api.uids(f"{SHOP}/pods")) == 2, "the Pods", 300)
    api.request(f"{BINDINGS}/revoked", method="DELETE")
    lists = [DEPLOYMENTS, REPLICA_SETS, TOYS, BINDINGS, *(f"{SHOP}/{name}" for name in ("pods", "secrets", "services", "serviceaccounts"))]
    before = {path: api.uids(path) for path in lists}
    assert list(before[BINDINGS]) == ["kept"]

    def undelete(code):
        return snapctl("undelete", "--namespace=shop", "--endpoints", member.endpoint, "--command-timeout=60s", code=code)
    api.request(SHOP, method="DELETE")
    wait_for(lambda: not api.uids(TOYS), "the mark of the custom resource", 300)
    undelete(5 if encrypted == "secrets" else 1)
    held = api.request(f"{TOYS}/ball").json
    held["metadata"]["finalizers"] = []
    assert api.request(f"{TOYS}/ball", held, method="PUT").status == 200
    wait_for(lambda: api.request(SHOP).status == 404, "the end of the deletion", 300)
    print(undelete(0).output)
    time.sleep(120)
    assert api.request(SHOP).json["status"]["phase"] == "Active"
    assert {path: api.uids(path) for path in lists} == before
    assert api.request(f"{SHOP}/secrets/db").json["data"] == {"password": base64.b64encode(b"secret").decode()}
    if gates:
        summary = snapctl("get", member.endpoint, "/registry/example.com/toys/shop/ball", "-o", "json").json["kubernetes"]
        assert (summary["encoding"], summary["kind"], summary["uid"]) == ("cbor", "Toy", owner["uid"])
