"""A running member picks up a new CA and a new certificate. It stops trusting a removed CA."""
import socket
from urllib.parse import urlsplit

from e2e.tls.second_port import serve_tls, status
from harness import TIMEOUT, Certificate, ClientTls, snapctl, truss, wait_for
from harness.plugin import Scenario


class TestRenewal(Scenario):
    def prepare(self):
        certificates, self.clients = self.lab.certificates, {}
        self.old, self.new = certificates.ca("old"), certificates.ca("new")
        both = Certificate(self.replace("both.pem", self.old.cert, self.new.cert), None)
        for age, ca in ("old", self.old), ("new", self.new):
            self.clients[age] = ClientTls(both, certificates.issue(f"{age}-client", ca, "DNS:client"))
        self.member = self.lab.member(truss("3.4"), start=False)
        self.url = serve_tls(self.lab, self.member, self.install("before", self.old), self.replace("ca.pem", self.old.cert))
        self.member.start()

    def replace(self, name, *sources):
        """Atomically replaces a file with the concatenation of `sources`."""
        return self.lab.write("new-file", b"".join(source.read_bytes() for source in sources)).rename(self.lab.dir / name)

    def install(self, name, ca):
        issued = self.lab.certificates.issue(name, ca)
        return Certificate(self.replace("server.pem", issued.cert), self.replace("server.key", issued.key))

    def served(self):
        return [age for age, client in self.clients.items() if status(f"{self.url}/health", client.context) == 200]

    def server_name(self):
        connection = socket.create_connection(("127.0.0.1", urlsplit(self.url).port), TIMEOUT)
        with self.clients["new"].context.wrap_socket(connection, server_hostname="127.0.0.1") as stream:
            return stream.getpeercert()["subject"][0][0][1]

    def test_at_first_only_the_old_ca_is_trusted(self):
        assert self.served() == ["old"]

    def test_an_added_ca_is_trusted_without_a_restart(self):
        self.replace("ca.pem", self.old.cert, self.new.cert)
        wait_for(lambda: "new" in self.served(), "the new CA to be trusted")
        assert self.served() == ["old", "new"]

    def test_a_removed_ca_is_not_trusted(self):
        self.replace("ca.pem", self.new.cert)
        wait_for(lambda: self.served() == ["new"], "the old CA to lose its access")

    def test_an_empty_ca_file_is_logged_and_admits_no_client(self):
        self.replace("ca.pem")
        self.member.wait_for_log("failed to reload the trusted CA file; rejecting new connections.*the file is empty")
        assert self.served() == []

    def test_a_corrected_ca_file_admits_clients_again(self):
        self.replace("ca.pem", self.new.cert)
        wait_for(lambda: self.served() == ["new"], "the new CA to be trusted again")

    def test_a_renewed_certificate_is_logged_and_served_without_a_restart(self):
        assert self.server_name() == "before"
        self.install("after", self.new)
        self.member.wait_for_log(r'(?s)failed to reload the trusted CA file.*"reloaded TLS files"[^\n]*server\.pem')
        wait_for(lambda: self.server_name() == "after", "the renewed certificate to be served")

    def test_a_certificate_is_reloaded_when_no_other_file_changes(self):
        self.install("latest", self.new)
        wait_for(lambda: self.server_name() == "latest", "the renewed certificate to be served")

    def test_snapctl_saves_a_snapshot_over_tls(self):
        snapctl("save", self.lab.dir / "snapshot.db", f"--endpoints={self.url}", *self.clients["new"].flags)

    def test_after_a_restart_only_the_new_ca_is_trusted(self):
        self.member.restart()
        assert self.served() == ["new"]
