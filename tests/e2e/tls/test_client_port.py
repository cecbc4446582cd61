"""Over mutual TLS, etcdctl and curl get the same results from etcd and from Truss."""
import re

from e2e.tls.second_port import serve_tls
from harness import ClientTls, etcdctl
from harness.transcripts import Step, comparison, ctl, curl, watch


def prepare(session):
    certificates = session.lab.certificates
    ca = certificates.ca("ca")
    session.url = serve_tls(session.lab, session.member, certificates.issue("server", ca), ca.cert)
    session.clients = {"trusted": ClientTls(ca, certificates.issue("client", ca, "DNS:client")), "anonymous": ClientTls(ca),
                       "untrusted": ClientTls(ca, certificates.issue("untrusted", certificates.ca("other-ca"), "DNS:client"))}
    session.ctl_flags = [f"--endpoints={session.url}", *session.clients["trusted"].flags]


def fetch(path, pattern, *options, client="trusted"):
    def action(session):
        result = curl(*(word for flag in session.clients[client].flags for word in flag.split("=", 1)), *options, session.url + path, code=None)
        return re.findall(pattern, result.out, re.MULTILINE) if result.code == 0 else "rejected"
    return Step(f"curl {path} as the {client} client", action, r"^\['" if client == "trusted" else "rejected")


def rejected(client):
    def action(session):
        return etcdctl(f"--endpoints={session.url}", *session.clients[client].flags, "--command-timeout=1s", "get", "a", code=None).code
    return Step(f"etcdctl as the {client} client", action, "^[1-9]")


test_same_as_etcd = comparison([
    ctl("put a one", expect="^OK"), "put big " + "x" * 120000, "get big --print-value-only",
    ctl("txn", 'value("a") = "one"\n\nput b two\n\n\n'), "del a", watch("--rev 2 a", 5),
    "snapshot save $DIR/snapshot.db",
    Step("the snapshot is complete", lambda session: session.ctl("snapshot status $DIR/snapshot.db")[-6:], "exit 0"),
    fetch("/health", ".+"), fetch("/v3/kv/range", '"kvs":.*', "-d", '{"key":"Yg=="}'), fetch("/metrics", "^etcd_server_has_leader 1"),
    rejected("anonymous"), rejected("untrusted"), fetch("/health", ".+", client="anonymous"),
], prepare=prepare)
