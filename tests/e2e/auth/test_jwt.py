"""etcd and Truss accept each other's JWTs, with every type of key. Truss rejects a token that is truncated or signed with another key."""
import base64
import os

import pytest

from harness import GatewayError, etcd, run, truss
from harness.plugin import Scenario

RSA = "genrsa", "2048"
# Each signing method has the openssl command that prints its key (None for a shared secret), and the options of --auth-token.
METHODS = {
    "RS256": (RSA, "pub-key={key}.pub,priv-key={key},ttl=10m"),
    "PS384": (RSA, "priv-key={key}"),
    "ES256": (("ecparam", "-name", "prime256v1", "-genkey", "-noout"), "pub-key={key}.pub,priv-key={key}"),
    "HS512": (None, "priv-key={key}"),
    "EdDSA": (("genpkey", "-algorithm", "ed25519"), "priv-key={key}"),
}


class TestTokenExchange(Scenario):
    variants = ["RS256", "PS384", "ES256", "HS512", pytest.param("EdDSA", marks=pytest.mark.long)]

    def prepare(self):
        command, options = METHODS[self.variant]
        key = self.lab.write("key", run("openssl", *command).out if command else os.urandom(40))
        if "pub-key" in options:
            run("openssl", "pkey", "-in", key, "-pubout", "-out", f"{key}.pub")
        self.release = "3.6" if self.variant == "EdDSA" else "3.4"  # etcd 3.4 does not support EdDSA.
        self.member = self.lab.member(etcd(self.release), f"--auth-token=jwt,sign-method={self.variant},{options.format(key=key)}")
        self.member.put("k", "v")
        self.member.call("auth/user/add", name="alice", password="pw")
        self.member.call("auth/role/add", name="reader")
        self.member.call("auth/role/grant", name="reader", perm={"permType": "READ", "key": b"k"})
        self.member.call("auth/user/grant", user="alice", role="reader")
        self.member.enable_auth()

    def switch_to(self, server, *flags):
        self.member.kind = server(self.release)
        return self.member.restart(*flags)

    def test_etcd_accepts_its_own_token(self):
        self.member.log_in("alice", "pw")
        assert self.member.get("k") == "v"

    def test_truss_accepts_the_token_of_etcd(self):
        assert self.switch_to(truss).get("k") == "v"

    def test_truss_accepts_its_own_token(self):
        self.member.log_in("alice", "pw")
        assert self.member.get("k") == "v"

    def test_truss_rejects_a_truncated_token(self):
        response = self.member.http("/v3/kv/range", {"key": b"k"}, headers={"Authorization": self.member.token[:-1]})
        assert "invalid auth token" in response.text

    def test_truss_rejects_a_header_with_an_extreme_exponent(self):
        header = base64.urlsafe_b64encode(b'{"alg":0.000000000000000000001e-2147483639}').decode().rstrip("=")
        response = self.member.http("/v3/kv/range", {"key": b"k"}, headers={"Authorization": f"{header}.e30.e30"})
        assert "invalid auth token" in response.text

    def test_etcd_accepts_the_token_of_truss(self):
        assert self.switch_to(etcd).get("k") == "v"

    def test_truss_rejects_a_token_of_another_key(self):
        self.switch_to(truss, f"--auth-token=jwt,sign-method=HS256,priv-key={self.lab.write('other', os.urandom(40))}")
        with pytest.raises(GatewayError, match="invalid auth token"):
            self.member.get("k")
