"""Runs every example of the tools' help, in this release and in the baseline, in a shell, and gives each result to a program that uses it.

The addresses in the examples belong to the test's own network namespace, and absolute paths are moved into the test's directory.
"""
import contextlib
import gzip
import http.client
import json
import os
import re
import shutil
import signal
from xml.etree import ElementTree

import pytest

from e2e.backup import s3
from e2e.backup.archive import Archive, Clock
from e2e.monitoring.prometheus import promtool
from e2e.releases.baseline import ACCEPTED, recorded_list
from e2e.repair.directories import QUICK
from e2e.tools.help_pages import examples, pages, section
from harness import BIN, ETCD, TRUSS, b64, boltctl, etcdctl, namespaces, peerbench, run, snapctl, truss, walctl

pytestmark = pytest.mark.isolated

HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
DATA = "var/lib/etcd/default"
POD = "/registry/pods/default/web"
DELETED = ("config", "/registry/configmaps/default/app")
KEYS = (*DELETED, POD, "/registry/leases/node", "/registry/secrets/default/token")
# The everyday run appends these flags to the benchmarks. The long run takes the examples as they are.
SHORTER = {
    "boltctl bench": "--keys 500",
    "boltctl bench .*--commits": "--commits 20",
    "(walctl top|boltctl plot) .*--duration": "--duration 1s",
    "peerbench (channels|link|mix|doctor)": "--duration 200ms",
    "peerbench (channels|link|mix)(?! --target)": "--warm-up 10ms",
    "peerbench (channels|link)(?! --target)": "--saturation 20ms --snapshot-size 1MiB --snapshots 1",
    "peerbench link": "--sizes 1KiB",
    "peerbench heartbeat": "--snapshot-size 1MiB --gaps 20",
}
NEEDS_MEMBER = r"snapctl (save|undelete|archive|base)|:2379|--peers|--target |peerbench top|log -f|(top|plot) .*--duration "
ENDLESS = r"snapctl archive|walctl log -f|peerbench serve"


def new_member(lab, data, *flags, name="default"):
    member = lab.member(TRUSS, *QUICK, "--unsafe-no-fsync", *flags, name=name, data=data, start=False)
    member.client_port, member.peer_port = 2379, 2380
    return member


def write_history(member):
    """Writes beyond revision 4711, which the examples name."""
    with contextlib.closing(http.client.HTTPConnection(member.endpoint)) as connection:
        for number in range(4720):
            connection.request("POST", "/v3/kv/put", json.dumps({"key": b64(KEYS[number % len(KEYS)]), "value": b64(f'{{"n":{number}}}')}))
            assert b"revision" in connection.getresponse().read()


@pytest.fixture(scope="module")
def template(module_lab):
    """A directory with the files that the examples read."""
    for host in HOSTS:
        namespaces.configure(f"ip address add {host}/32 dev lo")
    root = module_lab.dir / "template"
    for directory in "tmp", "mnt/backup", "var/lib/prometheus/node-exporter":
        (root / directory).mkdir(parents=True)
    member = new_member(module_lab, root / DATA).start()
    snapctl("save", root / "monday.db")
    write_history(member)
    member.call("kv/txn", success=[{"request_put": {"key": b"other"}}])
    snapctl("save", root / "backup.db")
    archive, clock = Archive(module_lab, root / "mnt/backup/etcd"), Clock(module_lab)
    clock.set(-7200)
    earlier = archive.spawn([member], env=clock.env)
    archive.reaches(member.revision())
    earlier.stop()
    archive.finish(archive.follow(member))
    member.stop()
    shutil.copy(root / "backup.db", root / "tuesday.db")
    (root / "backup.db.gz").write_bytes(gzip.compress((root / "backup.db").read_bytes()))
    boltctl("compact", member.db, "--to", root / "db")
    return root


def copy(source, target):
    target.parent.mkdir(parents=True, exist_ok=True)
    run("cp", "-a", "--sparse=always", source, target)


class Scene:
    """The files and servers that one example expects."""

    def __init__(self, lab, template, example):
        self.lab, self.example, self.root, self.member = lab, example, lab.dir / "root", None
        self.env = {"PATH": f"{BIN}:{ETCD.program.parent}:{os.environ['PATH']}", "TMPDIR": lab.dir}
        copy(template, self.root)
        self.prepare_files()
        self.start_servers()

    def mentions(self, pattern):
        return re.search(pattern, self.example)

    def prepare_files(self):
        root = self.root
        names = set(re.findall(r"\bDIR\b|var/lib/etcd/s\d|mnt/rescued/s\d", self.example))
        sources = [root / DATA]
        if len(names) > 1:
            cluster = self.lab.cluster(*[TRUSS] * len(names))
            cluster.kill()
            sources = [member.data for member in cluster]
        for source, name in zip(sources, names):
            copy(source, root / name)
        if target := self.mentions(r"--target-version (\S+)"):
            shutil.rmtree(root / DATA)
            member = self.lab.member(truss(target[1]), *QUICK, data=root / DATA)
            member.put(POD, "value")
            member.stop()
        if self.mentions(r"/mnt/backup/etcd .*\b10m\b"):  # On a slow machine, the template's archive is older than that by now.
            member, archive = new_member(self.lab, root / DATA).start(), Archive(self.lab, root / "mnt/backup/etcd")
            archive.finish(archive.follow(member))
            member.stop()
        if self.mentions(" member/"):
            copy(root / DATA / "member", root / "member")
        if self.mentions(f"restore .*--data-dir /{DATA}"):
            shutil.rmtree(root / DATA)
        if self.mentions("--undo"):
            walctl("reset-members", "--initial-cluster", "s1=http://10.0.0.1:2380", root / "var/lib/etcd/s1")
        if self.mentions(r"lost\+found"):
            boltctl("surgery", "rename-bucket", root / "db", "--bucket", "members", "--as", "lost+found", "--to", root / "salvaged.db")
        if self.mentions("--encrypt-to"):
            snapctl("keygen", root / "archive.key")
        if self.mentions("peerbench compare"):
            report = peerbench("mix", "--duration=200ms", "--warm-up=10ms", "-o", "json").out
            for name in "old.json", "new.json":
                (root / name).write_text(report)
        if self.mentions("--cacert"):
            self.ca = self.lab.certificates.ca("ca")
            self.certificate = self.lab.certificates.issue("host", self.ca, names="IP:127.0.0.1,IP:10.0.0.1,IP:10.0.0.2")
            sources = {"cacert": self.ca.cert, "cert": self.certificate.cert, "key": self.certificate.key}
            for flag, name in re.findall(r"--(cacert|cert|key) (\S+)", self.example):
                shutil.copy(sources[flag], root / name)

    def start_servers(self):
        if self.mentions("s3://"):
            bucket = s3.Front(s3.Mock())
            self.lab.defer(bucket.close)
            self.env |= bucket.env
        address = self.mentions(r"s3://\S+")
        self.archive = Archive(self.lab, address[0] if address else self.root / "mnt/backup/etcd", self.env)
        if remote := self.mentions(r"(?:--remote|peerbench link) (\S+)"):
            self.lab.spawn(BIN / "peerbench", "serve", "--listen", remote[1], *self.tls_flags(), cwd=self.root).wait_for_log("(?i)listening")
        if self.mentions(NEEDS_MEMBER):
            self.start_member()
        if self.mentions("snapctl base"):
            self.archive.follow(self.member)

    def tls_flags(self):
        return [f"{flag}={name}" for flag, name in re.findall(r"(--cacert|--cert|--key) (\S+)", self.example)]

    def start_member(self):
        scheme, tls = ("https", self.certificate.flags()) if self.mentions(r"https://\S+:2379") else ("http", [])
        self.member = new_member(self.lab, self.root / DATA, f"--listen-client-urls=http://127.0.0.1:2379,{scheme}://10.0.0.1:2379", *tls,
                                 "--listen-peer-urls=" + ",".join(f"http://{host}:2380" for host in ("127.0.0.1", *HOSTS)))
        self.member.start()
        for key in DELETED:
            self.member.call("kv/deleterange", key=key.encode())
        if self.mentions("--namespace shop"):
            self.member.put("/registry/namespaces/shop", '{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop"}}')
            self.member.call("kv/deleterange", key=b"/registry/namespaces/shop")
        if self.mentions("--user backup:secret"):
            self.member.enable_auth()
            self.member.call("auth/user/add", name="backup", password="secret")
            self.member.call("auth/user/grant", user="backup", role="root")

    def files(self):
        return {path: path.stat().st_mtime_ns for path in self.root.rglob("*") if path.is_file()}

    def play(self, *flags):
        line = " ".join([re.sub(r" /(?=var/|mnt/|tmp\b)", f" {self.root}/", self.example), *flags])
        if self.mentions(ENDLESS):
            return self.use_running(self.lab.spawn("bash", "-c", f"exec {line}", env=self.env, cwd=self.root))
        before = self.files()
        result = run("bash", "-o", "pipefail", "-c", line, env=self.env, cwd=self.root, code=None, timeout=1800)
        # The verdicts of these two commands depend on the machine.
        codes = (0, 1) if self.mentions("peerbench (doctor|heartbeat)") else (0,)
        if self.mentions("snapctl diff|surgery (copy-page|update-meta)"):  # These operations corrupt the intact file of the test.
            codes = (1,)
        assert result.code in codes and "has no effect" not in result.err, result.output
        changed = [path for path, time in self.files().items() if before.get(path) != time]
        self.use_output(result)
        self.use_files(changed)

    def use_running(self, process):
        if self.mentions("snapctl archive"):
            self.archive.finish(process)
            self.archive.drill(self.member, *(["--decrypt-with", self.root / "archive.key"] if self.mentions("--encrypt-to") else []))
        elif listen := self.mentions(r"--listen (\S+)"):
            process.wait_for_log("(?i)listening")
            peerbench("mix", "--remote", listen[1], "--duration=200ms", "--warm-up=10ms", *self.tls_flags(), cwd=self.root)
            assert process.stop() == 0
        else:
            self.member.put("/registry/followed")
            line = process.wait_for_log(r"^.*/registry/followed.*\n")[0]
            assert not self.mentions("-o json") or json.loads(line)
            assert process.stop(signal.SIGINT) == 130

    def use_output(self, result):
        if self.mentions(r"\| jq"):
            assert result.out.strip() not in ("", "null")
        elif self.mentions("-o json") and not self.mentions(">"):
            run("jq", "-e", "length > 0", stdin=result.out)
        if self.mentions("undelete"):
            restored = [key for key in DELETED if self.member.get(key)]
            assert len(restored) == (0 if self.mentions("--dry-run") else 1)
        if self.mentions("snapctl hashkv"):
            assert str(new_member(self.lab, self.root / DATA).start().hash_kv(4711)) in result.out
        if target := self.mentions(r"--target-version (\S+)"):
            member = self.lab.member(TRUSS, *QUICK, f"--compat={target[1]}", data=self.root / DATA)
            assert member.get(POD)
            member.stop()
        if self.mentions("snapctl base"):
            self.archive.drill(self.member)

    def use_files(self, changed):
        directories = {parent.parent for path in changed for parent in path.parents if parent.name == "member"}
        for directory in directories - {self.member and self.member.data}:
            self.use_data_directory(directory)
        for path in changed:
            if not {"member", "mnt"} & set(path.relative_to(self.root).parts):
                self.use_file(path)

    def use_data_directory(self, directory):
        walctl("fsck", directory)
        # The peers of a larger cluster do not exist here.
        alone = ["--force-new-cluster"] if self.mentions(r":2380,") else []
        member = self.lab.member(TRUSS, *QUICK, *alone, data=directory)
        assert member.get(POD)
        member.kill()

    def use_file(self, path):
        if path.suffix == ".gz":
            self.use_database(self.lab.write("unpacked.db", gzip.decompress(path.read_bytes())))
        elif path.suffix in (".db", ".original") or path.name == "db":
            self.use_database(path)
        elif path.suffix == ".svg":
            assert ElementTree.parse(path).getroot().tag.endswith("svg")
        elif path.suffix == ".json":
            assert json.loads(path.read_text())
            if self.mentions("peerbench (channels|link|mix|heartbeat)"):
                peerbench("compare", path, path)
        elif path.suffix == ".prom":
            promtool("check", "metrics", stdin=path.read_bytes())
        elif path.suffix == ".key":
            archive, member = Archive(self.lab), self.lab.member(TRUSS, *QUICK)
            archive.finish(archive.follow(member, "--encrypt-to", f"{path}.pub"))
            archive.drill(member, "--decrypt-with", path)
        elif path.name == "value":
            run("protoc", "--decode_raw", stdin=path.read_bytes())
        else:
            assert path.suffix == ".pub", f"no program uses {path}"

    def use_database(self, path):
        if self.mentions("copy-page|update-meta"):
            # These page numbers repair nothing in an intact file, so the result only has to open.
            boltctl("page", path, 17)
        elif self.mentions("snapctl|salvage |backup.db"):
            snapctl("verify", path)
            etcdctl("snapshot", "restore", path, "--data-dir", self.lab.unique_path("restored"))
        else:
            boltctl("check", path)


def shorter(example):
    return [flags for pattern, flags in SHORTER.items() if re.match(pattern, example)]


def test_every_command_has_an_example():
    assert [name for name, page in pages().items() if not section(page, "EXAMPLES")] == []


@pytest.mark.parametrize("example", sorted({*examples(), *(recorded_list("examples") - ACCEPTED.removed)}))
def test_example(lab, template, example):
    Scene(lab, template, example).play(*shorter(example))


@pytest.mark.long
@pytest.mark.parametrize("example", [example for example in examples() if shorter(example)])
def test_benchmark_example_at_full_length(lab, template, example):
    Scene(lab, template, example).play()
