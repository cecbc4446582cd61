"""The tools connect to etcd with TLS, client certificates and passwords, and explain each failure in one line."""
import shutil

import pytest

from e2e.repair.directories import QUICK
from harness import ETCD, ClientTls, peerbench, snapctl


class Server:
    """An etcd with a plain client port and a TLS port that requires a client certificate."""

    def __init__(self, lab):
        self.certificates = made = lab.certificates
        ca = made.ca("ca")
        made.issue("good", ca)
        made.issue("elsewhere", ca, "DNS:*.example,IP:10.0.0.1")
        made.issue("old", ca, valid=("20200101000000Z", "20200102000000Z"))
        made.issue("intruder", made.ca("stranger"), "DNS:client")
        self.flags = ClientTls(ca, made.issue("client", ca, "DNS:client")).flags
        self.present("good")
        self.endpoint = f"127.0.0.1:{lab.port()}"
        self.url = f"https://{self.endpoint}"
        self.member = lab.member(ETCD, *QUICK, *made["server"].flags(), f"--trusted-ca-file={ca.cert}", "--client-cert-auth", start=False)
        self.member.start(f"--listen-client-urls={self.member.client_url},{self.url}")
        for number in range(4):
            self.member.put(f"app/{number}", "v" * 600000)

    def present(self, name):
        """etcd reads its certificate again for every connection."""
        shutil.copy(self.certificates[name].cert, self.certificates["server"].cert)
        shutil.copy(self.certificates[name].key, self.certificates["server"].key)


@pytest.fixture(scope="module")
def shared_server(module_lab):
    return Server(module_lab)


@pytest.fixture
def server(shared_server):
    shared_server.present("good")
    return shared_server


@pytest.fixture
def file(lab):
    return lab.dir / "saved.db"


def expect(text, *words, code=0, **options):
    """Runs snapctl without a terminal, so that it cannot prompt there for a password."""
    output = snapctl(*words, code=code, start_new_session=True, **options).output
    assert text in output
    assert code == 0 or len(output.splitlines()) == 1
    return output


def expect_refusal(text, file, *flags, **options):
    assert "127.0.0.1:" in expect(text, "save", file, *flags, code=3, **options)
    assert not list(file.parent.iterdir())


def test_save_writes_the_same_file_as_etcdctl(lab, server, file):
    expect(server.url, "save", file, "--endpoints", server.url, *server.flags, "--keep-free-pages")
    server.member.ctl("snapshot", "save", lab.dir / "etcdctl.db")
    assert file.read_bytes() == (lab.dir / "etcdctl.db").read_bytes()


def test_an_endpoint_without_a_scheme_uses_tls_if_tls_flags_are_given(server, file):
    snapctl("save", file, "--endpoints", server.member.client_url)
    expect("0 added, 0 removed", "diff", file, server.endpoint, *server.flags)


def test_the_variables_of_etcdctl_replace_the_flags(server, file):
    client, member = server.certificates["client"], server.member
    env = {"ETCDCTL_CACERT": server.certificates["ca"].cert, "ETCDCTL_CERT": client.cert, "ETCDCTL_KEY": client.key, "ETCDCTL_ENDPOINTS": server.url}
    member.put("app/deleted", "back")
    expect(server.url, "save", file, env=env)
    member.call("kv/deleterange", key=b"app/deleted")
    expect("restored: 1", "undelete", "--prefix=app/", "--from", file, env=env)
    assert member.get("app/deleted") == "back"
    expect(member.client_url, "save", file, "--endpoints", member.client_url, env=env)


def test_the_first_reachable_and_trusted_endpoint_is_used(lab, server, file):
    expect(server.url, "save", file, f"--endpoints=https://127.0.0.1:{lab.port()},https://{server.member.endpoint},{server.url}", *server.flags)


def test_peerbench_connects(server):
    assert "version 3.4.23" in peerbench("channels", "--target", server.url, *server.flags, "--duration=50ms", "-o", "json").out


CLIENT = "--cert=client.pem --key=client.key"
REFUSALS = {
    "no-ca": ("good", f"https://{{tls}} {CLIENT}",
              "the certificate of CN=good is signed by an untrusted CA: CN=ca; give the cluster's CA with --cacert"),
    "wrong-ca": ("good", f"https://{{tls}} --cacert=stranger.pem {CLIENT}", "is signed by an untrusted CA: CN=ca"),
    "no-client-certificate": ("good", "https://{tls} --cacert=ca.pem", "requires a client certificate"),
    "untrusted-client": ("good", "https://{tls} --cacert=ca.pem --cert=intruder.pem --key=intruder.key", "rejected the client certificate"),
    "plain-to-tls-port": ("good", "http://{tls}", "if it requires TLS, use https://"),
    "tls-to-plain-port": ("good", f"https://{{plain}} --cacert=ca.pem {CLIENT}", "check that it uses TLS"),
    "wrong-host": ("elsewhere", f"https://{{tls}} --cacert=ca.pem {CLIENT}", "its certificate is for *.example, 10.0.0.1, not for 127.0.0.1"),
    "expired": ("old", f"https://{{tls}} --cacert=ca.pem {CLIENT}", "the certificate of CN=old expired at 20"),
}


@pytest.mark.parametrize("certificate, flags, text", REFUSALS.values(), ids=REFUSALS)
def test_refusal(server, file, certificate, flags, text):
    server.present(certificate)
    flags = flags.format(tls=server.endpoint, plain=server.member.endpoint).split()
    expect_refusal(text, file, "--endpoints", *flags, cwd=server.certificates.dir)


def test_a_certificate_without_its_key_is_a_usage_error(server, file):
    expect("without a private key", "save", file, "--endpoints", server.url, "--cert", server.certificates["client"].cert, code=2)
    assert not list(file.parent.iterdir())


def test_verification_can_be_turned_off(server, file):
    server.present("old")
    expect(server.url, "save", file, "--endpoints", server.url, "--insecure-skip-tls-verify", *server.flags)


class TestPasswords:
    @pytest.fixture(scope="class")
    def server(self, class_lab):
        server = Server(class_lab)
        server.member.enable_auth("secret")
        return server

    def test_a_wrong_password_is_refused(self, server, file):
        expect_refusal("authentication failed, invalid user ID or password", file, "--endpoints", server.url, *server.flags, "--user=root:wrong")

    def test_a_missing_password_is_a_usage_error(self, server, file):
        expect("no password was given", "save", file, "--endpoints", server.url, *server.flags, "--user=root", code=2)

    @pytest.mark.parametrize("login", ["--user root:secret", "--user root --password secret"])
    def test_a_password_in_flags(self, server, file, login):
        expect(server.url, "save", file, "--endpoints", server.url, *server.flags, *login.split())
        expect("0 added, 0 removed", "diff", file, server.url, *server.flags, *login.split())

    def test_a_password_on_standard_input(self, server, file):
        expect(server.url, "save", file, "--endpoints", server.url, *server.flags, "--user=root", stdin="secret\n")
