"""Truss reads every form of PEM file that etcd reads, and never accepts a client that any part of a CRL file revokes."""
import re
import textwrap

import pytest

from e2e.tls.second_port import serve_tls, status
from harness import ETCD, TRUSS, Certificate, ClientTls, run, wait_for
from harness.plugin import Scenario


def body(change):
    """Returns a function that applies `change` to the base64 lines of each block."""
    return lambda pem: re.sub(r"(?s)(-----BEGIN [^\n]*\n)(.*?)(-----END)", lambda m: m[1] + change(m[2]) + m[3], pem)


def relabel(pem, label):
    return re.sub(r"(BEGIN|END) [A-Z0-9 ]+-----", rf"\1 {label}-----", pem)


LAYOUTS = {
    "CRLF": lambda pem: pem.replace("\n", "\r\n"),
    "blank lines": lambda pem: pem.replace("\n", "\n\n"),
    "trailing spaces": lambda pem: pem.replace("\n", " \t\n"),
    "no final newline": str.rstrip,
    "text between blocks": lambda pem: pem.replace("-----BEGIN", "subject=CN = x\nBag Attributes\n-----BEGIN") + "end\n",
    "one long line": body(lambda lines: lines.replace("\n", "") + "\n"),
    "spaces in the data": body(lambda lines: textwrap.indent(lines.replace("A", " A"), "  ")),
    "header line": body(lambda lines: "Comment: issued today\n" + lines),
}
MALFORMED = {
    "truncated": lambda pem: pem[:100] + "\n",
    "bad base64": body(lambda lines: "!" + lines),
    "wrong END line": lambda pem: pem.replace("END ", "END OLD "),
    "indented": lambda pem: textwrap.indent(pem, "  "),
}


class Pki:
    def __init__(self, lab):
        certificates = lab.certificates
        self.old, self.ca = certificates.ca("old"), certificates.ca("ca")
        issuer = certificates.issue("issuer", self.ca, extensions="basicConstraints=CA:TRUE\nkeyUsage=keyCertSign")
        self.server = certificates.issue("server", issuer)
        self.good, self.revoked = (ClientTls(self.ca, certificates.issue(name, self.ca)).context for name in ("good", "revoked"))
        self.chain, self.key = self.server.cert.read_text() + issuer.cert.read_text(), self.server.key.read_text()
        self.cas = self.old.cert.read_text() + self.ca.cert.read_text()
        lists = certificates.revoke("old-crl", self.old), certificates.revoke("ca-crl", self.ca, certificates["revoked"])
        self.der, self.pem = [path.read_bytes() for path in lists], [path.with_suffix(".pem").read_text() for path in lists]

    def member(self, lab, kind, chain=None, key=None, cas=None, crl=None):
        """Returns a member that has not started, and a function that says whether it serves a client."""
        flags = [] if crl is None else [f"--client-crl-file={lab.write('crl', crl)}"]
        member = lab.member(kind, *flags, start=False)
        own = Certificate(lab.write("chain", chain or self.chain), lab.write("key", key or self.key))
        url = serve_tls(lab, member, own, lab.write("cas", cas or self.cas))
        return member, lambda client: status(f"{url}/version", client) == 200

    def check_both_serve(self, lab, **files):
        for kind in ETCD, TRUSS:
            member, serves = self.member(lab, kind, **files)
            member.start()
            assert serves(self.good), kind
            member.kill()
        return member


@pytest.fixture(scope="module")
def pki(module_lab):
    return Pki(module_lab)


@pytest.mark.parametrize("change", LAYOUTS.values(), ids=LAYOUTS)
def test_layout(lab, pki, change):
    pki.check_both_serve(lab, chain=change(pki.chain), key=change(pki.key), cas=change(pki.cas))


@pytest.mark.parametrize("change", MALFORMED.values(), ids=MALFORMED)
def test_a_malformed_block_is_skipped_with_a_warning(lab, pki, change):
    bad = change(pki.old.cert.read_text())
    member = pki.check_both_serve(lab, chain=bad + pki.chain, key=bad + pki.key, cas=bad + pki.ca.cert.read_text())
    assert "ignored a malformed part of a PEM file" in member.log


@pytest.mark.parametrize("label", ["PRIVATE KEY", "EC PRIVATE KEY", "RSA PRIVATE KEY", "ECDSA PRIVATE KEY"])
@pytest.mark.parametrize("convert", ["pkey", "ec", "ec -no_public"])
def test_the_label_of_a_key_can_name_another_format(lab, pki, convert, label):
    pki.check_both_serve(lab, key=relabel(run("openssl", *convert.split(), "-in", pki.server.key).out, label))


def test_one_file_holds_parameters_key_and_chain(lab, pki):
    text = run("openssl", "ecparam", "-name", "prime256v1").out + pki.key + pki.chain + pki.old.key.read_text()
    pki.check_both_serve(lab, chain=text, key=text)


def test_a_ca_can_have_any_label(lab, pki):
    pki.check_both_serve(lab, cas=relabel(pki.cas, "TRUSTED CERTIFICATE"))


@pytest.mark.parametrize("private, public",
                         [("rsa -traditional", "rsa -RSAPublicKey_out"), ("pkey", "pkey -pubout"), ("pkey", "req -x509 -subj /CN=a")])
def test_jwt_keys_can_have_any_label_and_layout(lab, private, public):
    key = lab.write("rsa", run("openssl", "genrsa", "2048").out)
    texts = (run("openssl", *command.split(), "-key" if "req" in command else "-in", key).out for command in (private, public))
    files = [lab.write(name, LAYOUTS["blank lines"](relabel(text, "EC KEY"))) for name, text in zip(("private", "public"), texts, strict=True)]
    member = lab.member(TRUSS, f"--auth-token=jwt,sign-method=RS256,priv-key={files[0]},pub-key={files[1]}")
    member.enable_auth()
    member.log_in("root", "secret")
    member.put("k", "v")
    assert member.token.count(".") == 2 and member.get("k") == "v"


def test_a_jwt_key_in_utf16_is_rejected_unless_it_is_an_hmac_secret(lab):
    key = lab.write("wide", run("openssl", "genrsa", "2048").out.encode("utf-16"))
    member = lab.member(TRUSS, f"--auth-token=jwt,sign-method=RS256,priv-key={key}", start=False).launch()
    assert member.wait() == 1 and f"{key}: expected a key in PEM format: line 1 is not plain UTF-8 text" in member.log
    member = lab.member(TRUSS, f"--auth-token=jwt,sign-method=HS256,priv-key={key}")
    member.enable_auth()
    member.log_in("root", "secret")
    assert member.token.count(".") == 2


CRL_FILES = {
    "Latin-1 comment": lambda pki: ("# M\u00fcller\n" + "".join(pki.pem)).encode("latin-1"),
    **{name: lambda pki, change=change: change("".join(pki.pem)) for name, change in LAYOUTS.items()},
    "byte-order marks": lambda pki: "".join("\ufeff" + pem for pem in pki.pem).encode(),
    "another label": lambda pki: pki.pem[0] + relabel(pki.pem[1], "CRL"),
    "with certificates": lambda pki: pki.pem[0] + pki.cas + pki.pem[1],
    "DER twice": lambda pki: b"".join(pki.der) + b"\n",
    "DER and PEM": lambda pki: pki.der[0] + pki.pem[1].encode(),
}
UNUSABLE_CRL_FILES = {
    **{name: lambda pki, change=change: pki.pem[0] + change(pki.pem[1]) for name, change in MALFORMED.items()},
    "no newline between the lists": lambda pki: pki.pem[0] + pki.pem[0].rstrip() + pki.pem[1],
    "missing line": lambda pki: pki.pem[0] + body(lambda lines: lines[65:])(pki.pem[1]),
    "PEM and DER": lambda pki: pki.pem[0].encode() + pki.der[1],
    "PEM and UTF-16": lambda pki: pki.pem[0].encode() + pki.pem[1].encode("utf-16"),
    "truncated DER": lambda pki: pki.der[0] + pki.der[1][:-1],
}


@pytest.mark.parametrize("make", CRL_FILES.values(), ids=CRL_FILES)
def test_every_list_of_a_crl_file_applies(lab, pki, make):
    member, serves = pki.member(lab, TRUSS, crl=make(pki))
    member.start()
    assert (serves(pki.good), serves(pki.revoked)) == (True, False)


@pytest.mark.parametrize("make", UNUSABLE_CRL_FILES.values(), ids=UNUSABLE_CRL_FILES)
def test_a_partly_readable_crl_file_is_an_error(lab, pki, make):
    member, _ = pki.member(lab, TRUSS, crl=make(pki))
    member.launch()
    assert member.wait() == 1 and re.search(r"crl: line \d+: .*revocations could be missed", member.log)


class TestCrlReload(Scenario):
    def prepare(self):
        self.pki = Pki(self.lab)
        self.member, self.serves = self.pki.member(self.lab, TRUSS, crl=self.pki.pem[0])
        self.member.start()

    def replace(self, name, text):
        self.lab.write("new-file", text).rename(self.lab.dir / name)

    def wait_until(self, good, revoked):
        wait_for(lambda: (self.serves(self.pki.good), self.serves(self.pki.revoked)) == (good, revoked), "the CRL file to take effect")

    def test_an_unusable_file_rejects_every_client(self):
        self.replace("crl", self.pki.pem[0] + self.pki.pem[1][:100])
        self.wait_until(good=False, revoked=False)
        self.member.wait_for_log("failed to reload the certificate revocation list")

    def test_the_previous_file_lets_them_in_again(self):
        self.replace("crl", self.pki.pem[0])
        self.wait_until(good=True, revoked=True)

    def test_a_revocation_applies_while_the_key_is_unusable(self):
        self.replace("key", "")
        self.member.wait_for_log("failed to reload TLS files")
        self.replace("crl", "".join(self.pki.pem))
        self.wait_until(good=True, revoked=False)
