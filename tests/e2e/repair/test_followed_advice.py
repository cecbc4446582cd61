"""An operator who pastes every `next:` line ends up with one cluster, in which each key is right or covered by a report.

TRUSS_SEEDS=FIRST:END[:STEP] selects the seeds of the long test. Seeds that are equal modulo 8 share one original cluster.
"""
import os
import random
import re
import shlex
import shutil
from pathlib import Path

import pytest

from e2e.repair.damaged import Originals
from e2e.repair.next_commands import next_command, type_in
from harness import TRUSS, wait_for
from harness.clients import unb64

FIRST_COMMANDS = ["walctl fsck {}", "walctl repair {}", "walctl verify {}", "boltctl check {}", "snapctl verify {}",
                  "boltctl salvage {0} --to {0}.first"]
LOST_END = "^LOST|--discard-lost|keep every entry before|the WAL may have (held|been trunc)|lost entries|last writes are then missing"


@pytest.fixture(scope="module")
def originals(module_lab):
    return Originals(module_lab)


def paste(lab, command):
    """Runs a command and all that follow from it, and returns their outputs by command."""
    steps = {}
    while command:
        assert command not in steps and len(steps) < 8, f"the advice does not end: {command}"
        result = type_in(lab, command)
        print(f"$ {command}\n{result.output}")
        expected = 1 if "\ndamage: " in result.out else 0  # A restore keeps known damage visible in its exit code.
        assert result.code == expected or not command.startswith(("etcdctl", "snapctl restore", "walctl remember"))
        steps[command], command = result.output, next_command(result)
    return steps


def replace(cluster, member):
    [listed] = [listed for listed in cluster[0].call("cluster/member/list")["members"] if listed["name"] == member.name]
    cluster[0].call("cluster/member/remove", ID=listed["ID"])
    cluster[0].call("cluster/member/add", peerURLs=listed["peerURLs"])


def start_as_advised(lab, cluster, member, steps):
    """Does what the last command says in words. Returns False if only a backup can help."""
    command, text = [step for step in steps.items() if not step[0].endswith("--help")][-1]
    if command.startswith("snapctl restore /"):
        member.data = Path(re.search(r"--data-dir (\S+)", command)[1])
    elif len(cluster) == 1 and "restore a backup with" in text:
        return False
    elif forced := re.search(r"start a Truss member once with (.*)\. `walctl log", text):
        kind, member.kind = member.kind, TRUSS
        member.launch(*forced[1].split())
        member.kind = kind
        return member.wait_serving()
    elif len(cluster) == 1 and (last_resort := re.search("(?:Only if the cluster is lost|get the snapctl restore command).*`(.*)`", text)):
        steps |= paste(lab, last_resort[1])
        return start_as_advised(lab, cluster, member, steps)
    elif "with its usual flags" in text and member.launch().try_serving():
        return True
    elif command.startswith("etcdctl") or "replace this member" in text:
        if not command.startswith("etcdctl"):
            replace(cluster, member)
        for peer in cluster[:-1]:
            peer.revision()  # The peer has then applied the addition.
        for path in list((member.data / "member").iterdir()):
            shutil.move(path, lab.unique_path("aside"))
        member.initial_state = "existing"
    return member.start()


def uncovered_keys(lab, steps, states, found):
    """Returns the wrong keys of which no report has warned."""
    reports = "\n".join(steps.values())
    if not re.search(LOST_END, reports, re.M):  # Otherwise any earlier state is right.
        states = states[-1:]
    wrong = min(({key for key in found.keys() | state.keys() if found.get(key) != state.get(key)} for state in states), key=len)
    # etcd's database has no checksums, and one damaged sector can change a few records unnoticed.
    if len(wrong) <= (4 if "values could not be compared with the WAL" in reports else 0):
        return set()
    if any(command.startswith("snapctl restore") for command in steps):
        for command in (command for command in steps if command.startswith("boltctl salvage")):
            words = shlex.split(command)
            report = type_in(lab, shlex.join([*words[:3], "--to", str(lab.unique_path("again")), "-o", "json"])).json
            wrong = set() if report["affectedKeysUnknown"] else wrong - {unb64(key["key"]) for key in report["affectedKeys"]}
    return wrong


def follow_advice(lab, originals, seed):
    original = originals.for_seed(seed)
    cluster, member = original.cluster, original.member
    what, states = original.damage(seed)
    print(what)
    lab.defer(cluster.kill)
    for peer in [peer.launch() for peer in cluster[:-1]]:
        peer.wait_serving()
    steps = paste(lab, random.Random(f"first {seed}").choice(FIRST_COMMANDS).format(member.data))
    if not any(command.startswith(("walctl fsck", "walctl remember", "snapctl restore /", "etcdctl")) for command in steps):
        steps = paste(lab, f"walctl fsck {member.data}")  # The first command has checked only some of the files.
    if not start_as_advised(lab, cluster, member, steps):
        assert "db: " in what
        return
    may_lose_writes = len(cluster) == 1 and (".wal: " in what or "--bump-revision" in "".join(steps))
    assert not uncovered_keys(lab, steps, states if may_lose_writes else states[-1:], member.items())
    assert sorted(listed["peerURLs"] for listed in member.call("cluster/member/list")["members"]) == sorted([m.peer_url] for m in cluster)
    if "alarms" not in member.call("maintenance/alarm"):  # The entry that disarmed the alarm may be among the lost ones.
        wait_for(lambda: member.put("/after", "recovery"), "a write")
    assert all(peer.items() == states[-1] | {"/after": "recovery"} for peer in cluster[:-1])


@pytest.mark.parametrize("seed", [*range(14), 66, 77])
def test_sample(lab, originals, seed):
    follow_advice(lab, originals, seed)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(*map(int, os.environ.get("TRUSS_SEEDS", "0:500").split(":"))))
def test_campaign(lab, originals, seed):
    follow_advice(lab, originals, seed)
