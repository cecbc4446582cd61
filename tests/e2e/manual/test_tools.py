"""Follows walctl.md, boltctl.md, peerbench.md, repair.md, tool-details.md and peer-benchmarks.md.

Their output depends on the data, so only key phrases are compared.
"""
import re

import pytest

from e2e.manual.machines import machines
from e2e.manual.pages import GUIDES, block, blocks

pytestmark = pytest.mark.isolated
DATA = "/var/lib/truss/default"


@pytest.fixture
def machine(lab):
    """A machine with the data directory of a stopped single member."""
    (m1,) = machines(lab, 1)
    m1.shell(f"mkdir /etc/truss; echo ETCD_DATA_DIR={DATA} >/etc/truss/member.conf")
    write(m1, "put /app/config v1", "put /app/config v2", "put /app/owner alice", "put /jobs/1 queued", "del /app/owner")
    return m1


def write(machine, *requests):
    machine.shell("systemctl start truss-member\n" + "".join(f"etcdctl {request}\n" for request in requests) + "systemctl stop truss-member")


def corrupt_wal(machine, text):
    (segment,) = machine.path(f"{DATA}/member/wal").glob("*.wal")
    with open(segment, "r+b") as file:
        file.seek(file.read(1 << 16).index(text))
        file.write(b"?")


def follow_transcripts(machine, transcripts, codes):
    """Runs the command of each ```console block, and compares the verdict and the suggested next command."""
    for transcript, code in zip(transcripts, codes, strict=True):
        command, *documented = transcript.text.splitlines()
        output = machine.shell(command.removeprefix("$ "), code=code)
        phrases = [re.match(r"[A-Za-z :/.]+", documented[0])[0], *(line for line in documented if line.startswith("next: "))]
        assert [phrase for phrase in phrases if phrase not in output] == [], output


def transcripts():
    return [block for block in blocks(GUIDES / "repair.md") if block.language == "console"]


def test_walctl(machine):
    machine.follow("walctl-info", "walctl-dump", "walctl-dump-redacted", "walctl-log", "walctl-history", "walctl-top", "walctl-verify",
                   "walctl-migrate", "walctl-json")


def test_boltctl(machine):
    write(machine, "put /config/color red", "put /config/color blue")
    machine.follow("boltctl-check", "boltctl-info", "boltctl-top", "boltctl-buckets", lines=1)
    assert "/config/color" in machine.follow("boltctl-dump", lines=0)
    assert "v1" in machine.follow("boltctl-get", lines=0)
    assert "red" in machine.follow("boltctl-scan", lines=0)
    machine.follow("boltctl-compact-dry-run", "boltctl-compact", "boltctl-remove-original", lines=1)
    assert machine.follow("boltctl-corrupt-copy", lines=1).endswith("exit code 1\n")
    machine.follow("boltctl-salvage", "boltctl-check-salvaged", "boltctl-pages", "boltctl-page", "boltctl-surgery", lines=1)


def test_repair_a_covered_entry(machine):
    corrupt_wal(machine, b"alice")
    follow_transcripts(machine, transcripts()[:3], [11, 0, 0])


def test_salvage_after_a_lost_entry(machine):
    machine.shell(f"cp {DATA}/member/snap/db old.db")
    write(machine, "put /jobs/2 unapplied", "put /jobs/3 queued", "put /jobs/4 queued")
    machine.shell(f"cp old.db {DATA}/member/snap/db")
    corrupt_wal(machine, b"unapplied")
    follow_transcripts(machine, transcripts()[3:], [12, 1, 0])


def test_review_lost_and_found(machine):
    machine.shell(f"boltctl surgery rename-bucket {DATA}/member/snap/db --bucket key --as lost+found --to salvaged.db")
    machine.follow("salvaged")
    assert "index" in machine.shell("boltctl keys named.db").split()
    assert "lost+found" not in machine.shell("boltctl keys clean.db")


@pytest.mark.long
def test_peerbench(machine):
    """These commands saturate the CPU for seconds. Exit code 1 only means that the machine is slow."""
    phrases = {"peerbench-doctor": "--election-timeout=", "peerbench-channels": "The stream carries", "peerbench-heartbeat": "p99",
               "peerbench-mix": "msgapp", "peerbench-baseline": "", "peerbench-second-run": "", "peerbench-compare": "95% CI"}
    for name, phrase in phrases.items():
        output = machine.follow(name, lines=0)
        assert phrase in output and not re.search("exit code [^1]", output), output
    assert "<svg" in machine.path("gaps.svg").read_text()


@pytest.mark.long
def test_peerbench_between_two_hosts(lab):
    m1, m2 = machines(lab, 1, 2)
    serve = block("peerbench-serve").text
    m2.shell(f"({serve}) >serve.log 2>&1 &\nuntil grep -q listening serve.log; do sleep 0.1; done")
    assert "a database of 8.0 GiB takes" in m1.follow("peerbench-remote", lines=0)
