"""Creates CAs, certificates and revocation lists with the openssl program."""
import dataclasses
import secrets
import ssl
from pathlib import Path

from .commands import run

LOOPBACK = "IP:127.0.0.1,DNS:localhost"
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


@dataclasses.dataclass(frozen=True)
class Certificate:
    """The PEM files of a certificate and of its private key."""

    cert: Path
    key: Path

    def flags(self, prefix=""):
        """Returns the server flags that present this certificate. Use prefix="peer-" for the peer port."""
        return [f"--{prefix}cert-file={self.cert}", f"--{prefix}key-file={self.key}"]


class Certificates:
    """Writes NAME.pem and NAME.key into one directory. NAME is also the common name."""

    def __init__(self, directory):
        self.dir = Path(directory)
        self.dir.mkdir(exist_ok=True)

    def __getitem__(self, name):
        return Certificate(self.dir / f"{name}.pem", self.dir / f"{name}.key")

    def ca(self, name):
        ca = self[name]
        run("openssl", "req", "-x509", *NEW_KEY, "-days", 2, "-subj", f"/CN={name}", "-keyout", ca.key, "-out", ca.cert)
        return ca

    def issue(self, name, ca, names=LOOPBACK, extensions=None, valid=None, subject=None):
        """Issues a certificate for servers and clients, with the subject alternative names `names`.

        `extensions` replaces the default extensions with lines of OpenSSL configuration.
        `valid` is a pair of times such as "20260131120000Z". The default is two days from now.
        `subject` replaces /CN=NAME.
        """
        made, config = self[name], self.dir / f"{name}.conf"
        extensions = f"subjectAltName={names}\nextendedKeyUsage=serverAuth,clientAuth" if extensions is None else extensions
        config.write_text(f"[req]\ndistinguished_name=name\n[name]\n{self._ca_section(name)}[extra]\n{extensions}\n")
        request = ["openssl", "req", "-config", config, *NEW_KEY, "-subj", subject or f"/CN={name}", "-keyout", made.key]
        if valid is None:
            run(*request, "-x509", "-extensions", "extra", "-days", 2, "-CA", ca.cert, "-CAkey", ca.key, "-out", made.cert)
        else:
            run(*request, "-out", self.dir / f"{name}.csr")
            run("openssl", "ca", "-batch", "-notext", "-config", config, "-extensions", "extra", "-in", self.dir / f"{name}.csr",
                "-cert", ca.cert, "-keyfile", ca.key, "-startdate", valid[0], "-enddate", valid[1], "-out", made.cert)
        return made

    def revoke(self, name, ca, *revoked):
        """Writes a revocation list as NAME.pem and as NAME.der, and returns the DER file, which every etcd release reads."""
        config, pem, der = (self.dir / f"{name}.{suffix}" for suffix in ("conf", "pem", "der"))
        config.write_text(f"{self._ca_section(name)}[crl]\nauthorityKeyIdentifier=keyid\n")
        serials = (run("openssl", "x509", "-in", each.cert, "-noout", "-serial").out.strip().partition("=")[2] for each in revoked)
        (self.dir / f"{name}.index").write_text("".join(f"R\t21200101000000Z\t200101000000Z\t{s}\tunknown\t/CN={s}\n" for s in serials))
        run("openssl", "ca", "-gencrl", "-config", config, "-crlexts", "crl", "-cert", ca.cert, "-keyfile", ca.key, "-crldays", 2, "-out", pem)
        run("openssl", "crl", "-in", pem, "-outform", "DER", "-out", der)
        return der

    def _ca_section(self, name):
        """Creates the state that `openssl ca` needs, and returns its configuration."""
        index, serial, number = (self.dir / f"{name}.{suffix}" for suffix in ("index", "serial", "number"))
        index.write_text("")
        serial.write_text(f"01{secrets.token_hex(7)}\n")
        number.write_text("01\n")
        return (f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\nserial={serial}\ncrlnumber={number}\nnew_certs_dir={self.dir}\n"
                "default_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n")


class _IndependentSocket(ssl.SSLSocket):
    """Python 3.15 can leave the error of a closed connection in OpenSSL's queue, and then reports it on another connection."""

    def _clear_errors(self):
        """The ssl module has no function for this, but it clears the thread's queue whenever it creates a connection."""
        self.context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_hostname="localhost")

    def read(self, *arguments, **options):
        self._clear_errors()
        return super().read(*arguments, **options)

    def send(self, *arguments, **options):
        self._clear_errors()
        return super().send(*arguments, **options)


@dataclasses.dataclass(frozen=True)
class ClientTls:
    """The CA that a client trusts (None: it verifies nothing), and the certificate that it presents (None: it presents none)."""

    ca: Certificate | None
    certificate: Certificate | None = None

    @property
    def flags(self):
        """The flags for etcdctl and for the Truss tools."""
        trust = [f"--cacert={self.ca.cert}"] if self.ca else ["--insecure-skip-tls-verify", "--insecure-transport=false"]
        return trust + ([f"--cert={self.certificate.cert}", f"--key={self.certificate.key}"] if self.certificate else [])

    @property
    def context(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.sslsocket_class = _IndependentSocket
        if self.ca:
            context.load_verify_locations(self.ca.cert)
        else:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if self.certificate:
            context.load_cert_chain(self.certificate.cert, self.certificate.key)
        return context


class MutualTls:
    """The usual production setup: one CA for peers, another for clients, and a certificate required on both ports."""

    def __init__(self, certificates):
        peer_ca, client_ca = certificates.ca("peer-ca"), certificates.ca("client-ca")
        self.peer = ClientTls(peer_ca, certificates.issue("peer", peer_ca))
        self.client = ClientTls(client_ca, certificates.issue("client", client_ca, "DNS:client"))
        self.flags = [*certificates.issue("server", client_ca).flags(), f"--trusted-ca-file={client_ca.cert}", "--client-cert-auth",
                      *self.peer.certificate.flags("peer-"), f"--peer-trusted-ca-file={peer_ca.cert}", "--peer-client-cert-auth"]
