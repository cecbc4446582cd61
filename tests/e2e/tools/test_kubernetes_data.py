"""Every tool shows Kubernetes objects and transactions in readable form, and keeps its output for scripts."""
import contextlib
import os
import pty
import shlex
import subprocess

import pytest

from e2e.manual.pages import block
from harness import BIN, TRUSS, boltctl, run, snapctl, walctl

WEB = "/registry/deployments/default/web"
SECRET = "/registry/secrets/default/plain"
SETTINGS = "/registry/configmaps/default/settings"


def field(number, data):
    assert len(data) < 128
    return bytes([number << 3 | 2, len(data)]) + data


def pair(first, second):
    return field(1, first) + field(2, second)


def stored(version, kind, name, body):
    return b"k8s\0" + pair(pair(version, kind), pair(field(1, name) + field(3, b"default"), body))


def deployment(replicas):
    return stored(b"apps/v1", b"Deployment", b"web", bytes([8, replicas]))


def update(member, key, value, revision):
    key = key.encode()
    member.call("kv/txn", compare=[{"key": key, "target": "MOD", "mod_revision": revision}],
                success=[{"request_put": {"key": key, "value": value}}], failure=[{"request_range": {"key": key}}])


@pytest.fixture(scope="module")
def member(module_lab):
    member = module_lab.member(TRUSS)
    for replicas, revision in (2, 0), (9, 1), (5, 2):
        update(member, WEB, deployment(replicas), revision)
    for password in b"hunter1", b"hunter2":
        member.put(SECRET, stored(b"v1", b"Secret", b"plain", pair(b"password", password)))
    member.put("/registry/secrets/default/broken", b"k8s\0\xffhunter3")
    member.put("/registry/secrets/default/safe", b"k8s:enc:aescbc:v1:key1:" + b"\xff" * 1000)
    member.put(SETTINGS, stored(b"v1", b"ConfigMap", b"settings", b""))
    member.call("kv/deleterange", key=SETTINGS.encode())
    member.stop()
    return member


def on_terminal(program, *words):
    reader, writer = pty.openpty()
    output = b""
    with subprocess.Popen([BIN / program, *words], stdout=writer, stderr=writer), contextlib.suppress(OSError):
        os.close(writer)
        while chunk := os.read(reader, 65536):
            output += chunk
    os.close(reader)
    return output.decode()


@pytest.mark.parametrize("command", [
    "walctl dump DIR", "walctl log DIR", f"walctl history DIR {SECRET}", "boltctl dump DIR", f"boltctl get DIR key {SECRET}",
    "boltctl scan DIR", "boltctl page DIR --all", "snapctl get DIR", "snapctl history DIR",
    "snapctl diff DIR DIR --rev-a 4 --values"])
def test_summaries_appear_only_for_people(member, command):
    program, *words = command.replace("DIR", str(member.data)).split()

    def output(*flags):
        return run(BIN / program, *words, *flags, code=None).out

    for text in on_terminal(program, *words), output("--pretty"), output("--pretty", "-o", "table"):
        assert "v1 Secret default/plain" in text and "hunter" not in text
    assert "v1 Secret" not in output() + on_terminal(program, *words, "--pretty=false")
    assert '"kubernetes":{"apiVersion":"v1","kind":"Secret"' in output("-o", "json")
    assert '2: "hunter2"' in output("--objects")


def test_changes_ignore_a_transaction_that_failed(member):
    log = walctl("history", member.data, WEB, "--changes").out
    assert f'txn if mod("{WEB}") = 1 then' in log and log.count("then ran") == 2 and log.count("else ran") == 1
    diff = snapctl("diff", member.data, member.data, "--rev-a=2", "--changes", code=1).out
    for text in log, diff, snapctl("history", member.data, "--changes").out:
        assert "    2.1: 2 -> 5\n" in text and "hunter" not in text
    entries = walctl("history", member.data, WEB, "--changes", "-o", "json").json_lines
    assert [entry["txn"]["branch"] for entry in entries] == ["then", "else", "then"]
    assert entries[2]["text"].startswith("txn if 1 then 1 else 1")
    assert entries[2]["changes"] == [{"path": "2.1", "kind": "changed", "before": 2, "after": 5}]


def test_a_note_never_lands_inside_a_line(member):
    diff = ["diff", member.data, "--rev-a=2"]
    for words in ["history", "--changes"], [*diff, "--changes"], [*diff, "--objects"]:
        lines = on_terminal("snapctl", *words, member.data, "--no-progress").splitlines()
        assert any(line.startswith("snapctl: protobuf fields") for line in lines)


def test_output_can_be_shared_without_secrets(member):
    for words in ["get", "--redact"], ["get", "--unencrypted", "--keys-only"], ["diff", member.data, "--rev-a=2", "--values", "--redact"]:
        for form in "text", "json", "table":
            text = snapctl(*words, member.data, "-o", form, code=None).out
            assert SECRET in text and "hunter" not in text and '"value"' not in text
    snapctl("get", member.data, "--only", SECRET, "--value-only", "--redact", code=2)


def test_a_mistyped_prefix_does_not_look_encrypted(member):
    for prefix, message in ("/registry/secret/", "no matching key"), ("/registry/secrets/default/safe", "is encrypted (1 checked)"):
        assert message in snapctl("get", member.data, "--unencrypted", "--prefix", prefix, code=1).err


def test_contradicting_forms_cause_a_warning(member):
    assert "--pretty=false has no effect" in snapctl("get", member.data, "--objects", "--pretty=false").err
    result = walctl("verify", member.data, "-w", "json", "-o", "table")
    assert result.json["sound"] and "--output has no effect" in result.err
    assert "(default true)" not in walctl("dump", "--help").out


def test_a_bad_descriptor_set_is_a_usage_error(member):
    result = boltctl("dump", member.data, "--objects", "--descriptors", __file__, code=2)
    assert not result.out and "protoc --include_imports" in result.err


def test_the_guide(member):
    """Follows kubernetes-data.md, and its continuation in tool-details.md."""

    def follow(name):
        text = block(name).text.replace("/var/lib/etcd", str(member.data)).replace("127.0.0.1:2379", member.endpoint)
        program, *words = shlex.split(text)
        return run(BIN / program, *words)

    assert "2 -> 5" in follow("kubernetes-changes").out
    assert follow("kubernetes-unencrypted").lines == ["/registry/secrets/default/broken", SECRET]
    assert "then ran" in follow("kubernetes-transactions").out
    member.start()
    follow("kubernetes-undelete")
    assert member.call("kv/range", key=SETTINGS.encode())["count"] == "1"
    member.put(space := "/registry/namespaces/shop", b"k8s\0" + pair(pair(b"v1", b"Namespace"), field(1, field(1, b"shop"))))
    member.call("kv/deleterange", key=space.encode())
    assert f"restore {space}" in follow("kubernetes-namespace").out
    member.stop()
