"""A file that a user names is read from a pipe, or is rejected with the reason. It never passes for an empty file."""
import os
import re
import signal
import socket

import pytest

from harness import BIN, TRUSS, run, wait_for
from harness.faults import overwrite
from harness.process import Process


def shell(lab, line, code=0, env=None):
    return run("bash", "-c", line, cwd=lab.dir, env={"PATH": f"{BIN}:{os.environ['PATH']}"} | (env or {}), code=code)


def fifo(lab, *sources):
    """Returns a named pipe that delivers the files once. Without files, it has no writer."""
    path = lab.unique_path("pipe")
    os.mkfifo(path)
    if sources:
        lab.spawn("sh", "-c", 'exec cat "$@" >"$0"', path, *sources)
    return path


@pytest.mark.isolated  # A member that ignores its config file listens on the default ports.
@pytest.mark.parametrize("source", ["fifo", "socket", "descriptor"])
def test_a_piped_config_file_survives_restarts_for_repairs(lab, source):
    member = lab.member(start=False)
    secret = fifo(lab, lab.write("secret", bytes(range(256))))
    config = lab.write("config", f"data-dir: {member.data}\nlisten-peer-urls: {member.peer_url}\nlisten-client-urls: {member.client_url}\n"
                                 f'advertise-client-urls: {member.client_url}\nauth-token: "jwt,sign-method=HS256,priv-key={secret}"\n')
    ours, theirs = socket.socketpair()
    with ours, theirs, open(config) as file:
        ours.sendall(config.read_bytes())
        path = {"fifo": fifo(lab, config), "socket": "/dev/stdin", "descriptor": f"/dev/fd/{file.fileno()}"}[source]
        member.command = [BIN / "member", "--config-file", path]
        Process.launch(member, stdin=theirs, pass_fds=[file.fileno()], cwd=lab.dir)
    for repairs in 1, 2:
        member.wait_serving()
        value = b"%d%s" % (repairs, b"precious" * 100)
        for i in range(30):
            member.put(f"key{i}", value if i == 10 else "v" * 800)
        member.call("maintenance/hash")  # The request commits the database.
        expected = member.items()
        for found in re.finditer(value, member.db.read_bytes()):
            overwrite(member.db, found.start() // 4096 * 4096, bytes(4096))
        wait_for(lambda expected=expected: not member.running or member.items() == expected, "the repair")
        assert member.running and member.log.count("restarting in the same process") == repairs
        secret.unlink(missing_ok=True)


@pytest.mark.isolated
@pytest.mark.parametrize("command", ["member --config-file", "snapctl archive --to backup --encrypt-to", "member grpc-proxy start --cacert"])
def test_unusable_input_is_rejected_with_the_reason(lab, command):
    for source, reason in {"<(false)": "piped input is empty", "<(echo)": "piped input is empty", "/dev/stdin </dev/null": "piped input is empty",
                           "<(yes)": "size limit", "/dev/zero": "is a device", ".": "is a directory"}.items():
        result = shell(lab, f"exec {command} {source}", None)
        assert result.code > 0 and reason in result.err.lower(), source
    assert not (lab.dir / "default.etcd").exists()


@pytest.mark.isolated
def test_a_file_that_reports_no_size_is_read(lab):
    assert "not a YAML map" in shell(lab, "exec member --config-file /proc/self/comm", 1).err


def test_reloads_keep_piped_certificates_and_never_wait(lab):
    tls, files = lab.mutual_tls, lab.certificates
    both, ca = fifo(lab, files["server"].cert, files["server"].key), files["client-ca"]
    revoked = fifo(lab, files.revoke("revoked", ca))
    member = lab.member(TRUSS, f"--cert-file={both}", f"--key-file={both.parent}/./{both.name}", f"--client-crl-file={revoked}", tls=tls)
    revoked.unlink()
    fifo(lab).rename(files["peer"].key)
    member.wait_for_log("failed to reload TLS files.*peer.key is a pipe")
    renewed = files.issue("renewed", ca)
    lab.write("renewed", renewed.cert.read_text() + renewed.key.read_text()).rename(both)
    member.wait_for_log("reloaded TLS files")
    flags = f"--cacert {fifo(lab, ca.cert)} --cert - --key /dev/stdin"
    shell(lab, f"cat {files['client'].cert} {files['client'].key} | snapctl diff {member.client_url} {member.client_url} {flags}")
    assert member.stop() == -signal.SIGTERM


def test_an_emptied_signing_key_is_not_loaded(lab):
    pair = lab.certificates.ca("jwt")
    member = lab.member(TRUSS, f"--auth-token=jwt,sign-method=ES256,pub-key={pair.cert},priv-key={pair.key}")
    pair.key.write_text("")
    assert member.wait_for_log("(reloaded|failed to reload) the JWT keys")[1] == "failed to reload"


@pytest.mark.parametrize("flags", ["--cert-file={0} --key-file={0}", "--rejoin-user=root --rejoin-password-file={0}"])
def test_a_member_that_waits_for_a_pipe_can_be_stopped(lab, flags):
    pipe = fifo(lab)
    member = lab.member(TRUSS, *flags.format(pipe).split(), tls=lab.mutual_tls, start=False).launch()
    lab.spawn("sh", "-c", 'exec 3>"$0"; echo opened; exec sleep 600', pipe).wait_for_log("opened")
    assert member.stop() == -signal.SIGTERM and not member.db.exists()


def test_openssl_is_not_left_to_reload_a_pipe(lab):
    member = lab.member(env={"SSL_CERT_FILE": fifo(lab)}, start=False).launch()
    assert member.wait() == 1 and "is a pipe" in member.log


def test_a_piped_database_is_read_or_rejected(lab):
    shell(lab, f"snapctl save backup --endpoints {lab.member().endpoint}")
    for command in "snapctl status", "snapctl verify", "snapctl restore --data-dir new", "boltctl check", "boltctl salvage --to salvaged":
        assert "is a pipe" in shell(lab, f"exec {command} {fifo(lab)}", 5).err
        shell(lab, f"{command} /proc/self/fd/3 3< <(cat backup)")  # Zsh names a process substitution like this.
