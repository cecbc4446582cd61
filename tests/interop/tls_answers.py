"""tls_answers.py FOLDER: for each line `CLIENT_PORT PEER_PORT NAME...` of its input, what a server answers at both doors to a
client that shows the certificate FOLDER/NAME.pem, and to odd ones: the HTTP status, 000 if there was none. Then an empty line."""
import functools
import pathlib
import socket
import ssl
import sys
import warnings

FOLDER = pathlib.Path(sys.argv[1])


@functools.cache
def context(name=None, authority="ca"):
    """etcd's door for members has HTTP/1.1 alone, though it offers HTTP/2."""
    out = ssl.create_default_context(cafile=FOLDER / f"{authority}.pem")
    out.verify_flags &= ~ssl.VERIFY_X509_STRICT  # on since Python 3.13; the certificates here are plainer
    out.set_alpn_protocols(["http/1.1"])
    if name:
        out.load_cert_chain(FOLDER / f"{name}.pem", FOLDER / f"{name}.key")
    return out


@functools.cache
def old(name):
    """A client of TLS 1.1."""
    out = context.__wrapped__(name)
    warnings.simplefilter("ignore", DeprecationWarning)
    out.minimum_version, out.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
    out.set_ciphers("DEFAULT@SECLEVEL=0")
    return out


def status(port, tls=None):
    try:
        with socket.create_connection(("127.0.0.1", port), 60) as connection:
            with tls.wrap_socket(connection, server_hostname="127.0.0.1") if tls else connection as stream:
                stream.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
                words = stream.makefile("rb").readline().split()
                return words[1].decode() if len(words) > 1 else "000"
    except OSError:
        return "000"


for line in sys.stdin:
    client, peer, *names = line.split()
    for door, port in ("clients", int(client)), ("members", int(peer)):
        print(door + ":")
        for name in names:
            print(f"{name}: {status(port, context(name))}")
        print("no certificate:", status(port, context()))
        print("plain HTTP:", status(port))
        print("trusts another:", status(port, context(authority="stranger")))
        print("TLS 1.1:", status(port, old("plain")))
    print(flush=True)
