"""Follows tls.md for a new cluster, rotate-certificates.md, and the addition of a member in membership.md."""
import shutil

import pytest

from e2e.manual.machines import create_certificates, distribute, machines, on_each, prepare_machine
from e2e.manual.pages import block
from harness.plugin import Scenario
from harness.polling import wait_for

pytestmark = pytest.mark.isolated
CURL = "curl -sS --cacert pki/ca.crt"


def accepts(machine, certificate, url="https://127.0.0.1:2379/version"):
    return machine.attempt(f"{CURL} --fail --cert {certificate}.crt --key {certificate}.key {url}")[0] == 0


def serves_its_new_certificate(machine):
    return len(set(machine.shell(block("renew-check").text.replace("m1", machine.name)).split())) == 1


class TestNewClusterWithTls(Scenario):
    def test_start(self):
        *self.members, self.m4, self.ca = machines(self.lab, 1, 2, 3, 4, 9)
        self.m1 = self.members[0]
        create_certificates(self.ca, self.members)
        on_each(self.members, "settings", "metrics-enable", "tls", "tls-new-cluster", "cluster-restart")
        for machine in self.members:
            machine.profile = block("tls-client").text
        self.m1.repeat("tls-check", until=lambda output: output.count("is healthy") == 3)
        self.m1.follow("metrics-check")

    def test_only_the_right_certificates_are_accepted(self):
        assert self.m1.attempt(f"{CURL} https://127.0.0.1:2379/version")[0] != 0
        assert accepts(self.m1, "pki/client")
        assert accepts(self.m1, "pki/m1", "https://10.0.0.2:2380/version")
        assert not accepts(self.m1, "pki/client", "https://10.0.0.2:2380/version")

    def test_a_new_member_accepts_only_the_same_certificates(self):
        self.ca.shell("sh issue.sh m4 IP:10.0.0.4")
        distribute(self.ca, [self.m4])
        self.m1.send(self.m4, "pki/ca.crt")
        prepare_machine(self.m1, self.m4)
        wait_for(lambda: self.m1.attempt(block("member-add").text.replace("http:", "https:"))[0] == 0, "the member to be added")
        self.m4.shell(block("member-add-settings").text.replace("http:", "https:"))
        self.m4.follow("new-machine-certificate", "rolling-restart")
        assert accepts(self.m1, "pki/client", "https://10.0.0.4:2379/version")
        assert self.m1.attempt(f"{CURL} https://10.0.0.4:2379/version")[0] != 0
        assert not accepts(self.m1, "pki/client", "https://10.0.0.4:2380/version")
        self.m1.repeat("member-remove")

    def test_renew(self):
        self.m1.follow("certificate-expiry")
        self.ca.follow("renew-issue")
        distribute(self.ca, [self.m1])
        assert not serves_its_new_certificate(self.m1)
        self.m1.follow("renew-install")
        wait_for(lambda: serves_its_new_certificate(self.m1), "the new certificate")

    def test_rotate_the_ca(self):
        self.ca.follow("ca-create")
        for machine in self.members:
            shutil.copy(self.ca.path("both.crt"), machine.path("pki/ca.crt"))
            machine.follow("ca-install")
        self.ca.follow("ca-issue")
        distribute(self.ca, self.members)
        on_each(self.members, "renew-install")
        for machine in self.members:
            self.ca.send(machine, "pki/ca.crt")
            wait_for(lambda machine=machine: accepts(machine, "pki/client"), "the new certificates")
        on_each(self.members, "ca-install")
        self.ca.send(self.m1, "pki.old/client.crt", "pki.old/client.key")
        wait_for(lambda: not accepts(self.m1, "pki.old/client"), "the old CA to lose its access")
        self.m1.repeat("tls-check", until=lambda output: output.count("is healthy") == 3)

    def test_revoke(self):
        self.ca.follow("revoke-create")
        assert self.ca.path("pki/revoked.crl").read_bytes().startswith(b"\x30"), "etcd 3.6 and 3.7 read only DER"
        self.ca.send(self.m1, "pki/revoked.crl")
        self.m1.follow("revoke-install", "rolling-restart")
        assert accepts(self.m1, "pki/m1")
        assert not accepts(self.m1, "pki/client")

    def test_a_second_rotation_keeps_trusting_the_current_ca(self):
        self.ca.shell("cp pki/m1.crt current.crt")
        self.ca.follow("ca-create")
        self.ca.shell("openssl verify -CAfile both.crt current.crt")
