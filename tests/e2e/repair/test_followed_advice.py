"""An operator who pastes every `next:` line ends up with one cluster, in which each key is right or covered by a report.

TRUSS_SEEDS=FIRST:END[:STEP] selects the seeds of the long test. Seeds that are equal modulo 8 share one original cluster.
"""
import os
import random
import re
from pathlib import Path

import pytest

from e2e.repair.damaged import Originals, State
from e2e.repair.next_commands import next_command, type_in
from harness import TRUSS, wait_for, walctl

FIRST_COMMANDS = ["walctl fsck {}", "walctl repair {}", "walctl verify {}", "boltctl check {}", "snapctl verify {}",
                  "boltctl salvage {0} --to {0}.first"]


@pytest.fixture(scope="module")
def originals(module_lab):
    return Originals(module_lab)


class Operator:
    """Runs the printed commands for the last member of a cluster, and knows only what they print."""

    def __init__(self, lab, cluster):
        self.lab, self.cluster, self.member = lab, cluster, cluster[-1]
        self.steps = []  # Each command with its output.

    @property
    def reports(self):
        return "\n".join(output for _, output in self.steps)

    def paste(self, command):
        """Runs a command and all that follow from it, and returns the exit code of the first one."""
        assert command not in dict(self.steps) and len(self.steps) < 10, f"the advice does not end: {command}"
        result = type_in(self.lab, command, ETCDCTL_ENDPOINTS=self.member.endpoint)
        if not command.endswith("--help"):
            print(f"$ {command}\n{result.output}")
            self.steps.append((command, result.output))
        if not command.startswith(("walctl fsck", "boltctl salvage")) and len(self.steps) > 1:
            assert result.code == ("\ndamage: " in result.out)  # A restore keeps known damage visible in its exit code.
        if next_command(result):
            self.paste(next_command(result))
        return result.code

    def start_member(self):
        """Does what the last command says in words. Returns False if only a backup can help."""
        member, alone = self.member, len(self.cluster) == 1
        command, text = self.steps[-1]
        if "with its usual flags" in text and member.launch().try_serving():
            return True
        if command.startswith("snapctl restore"):
            member.data = Path(re.search(r"start the member with --data-dir (\S+)", self.reports)[1])
        elif alone and "restore a backup with" in text:
            return False
        elif alone and (forced := re.search(r"start a Truss member once with (.*)\. `walctl log", text)):
            kind, member.kind = member.kind, TRUSS
            member.launch(*forced[1].split())
            member.kind = kind
            return member.wait_serving()
        elif held := re.search("(?:next command is then" + alone * "|Only if the cluster is lost|get the snapctl restore" + ").*`(.*)`", text):
            self.paste(held[1])
            return self.start_member()
        elif "member add" in command:
            return self._rejoin(text)
        elif "replace this member" in text:
            return self._rejoin(self._replace())
        return member.start()

    def _replace(self):
        peer = self.cluster[0]
        [listed] = [line.split(", ") for line in peer.ctl("member", "list").lines if self.member.peer_url in line]
        peer.ctl("member", "remove", listed[0])
        return wait_for(lambda: peer.ctl("member", "add", listed[2], "--peer-urls", listed[3], code=None).out, "the addition")

    def _rejoin(self, settings):
        for peer in self.cluster[:-1]:
            peer.revision()  # The peer has then applied the addition.
        self.paste(re.search("can restart it, run `(.*)`", self.reports)[1])
        return self.member.start(*(f"--{name.lower().replace('_', '-')}={value}" for name, value in re.findall('ETCD_(.*)="(.*)"', settings)))


def states_in_reports(reports, states):
    """Returns the final state, and the earlier ones that have every entry before the first one that a report gives up."""
    kept = [int(index) for index in re.findall(r"(?:any|may have held) entries after (\d+)", reports)]
    kept += [int(index) - 1 for index in re.findall(r"keep every entry before entry (\d+)", reports)]
    kept += [int(index) - 1 for index in re.findall(r"entr(?:y|ies) (\d+)[ to\d]*: (?:lost|this part of the WAL is corrupt)", reports)]
    if "truncated exactly at a record boundary" in reports:
        kept += map(int, re.findall(r"entries up to (\d+) are committed", reports))
    required = sum(state.index <= min(kept, default=state.index) for state in states)
    return states[max(required - 1, 0):]


def uncovered_keys(operator, states, found):
    """Returns the wrong keys that no report names, either one by one, by their revisions, or as unknown after a salvage."""
    reports = operator.reports
    affected = "".join(re.findall("keys that may be affected: +(.*)", reports)) if "\ndata directory:" in reports else ""
    if affected.startswith("unknown"):
        return set()
    unverified = max(map(int, re.findall(r"at or before revision (\d+)", reports)), default=-1)

    def wrong(state):
        return {key for key, revision in (found.revisions | state.revisions).items()
                if found.values.get(key) != state.values.get(key) and revision > unverified and f'"{key}"' not in affected}
    return min(map(wrong, states_in_reports(reports, states) if len(operator.cluster) == 1 else states[-1:]), key=len)


def follow_advice(lab, originals, seed):
    original = originals.for_seed(seed)
    cluster, member = original.cluster, original.member
    what, states = original.damage(seed)
    print(what)
    lab.defer(cluster.kill)
    for peer in [peer.launch() for peer in cluster[:-1]]:
        peer.wait_serving()
    operator = Operator(lab, cluster)
    first = random.Random(f"first {seed}").choice(FIRST_COMMANDS)
    if operator.paste(first.format(member.data)) == 0 and "fsck" not in first and not re.search("^(next|kept): ", operator.reports, re.M):
        operator.paste(f"walctl fsck {member.data}")  # The first command has found nothing in the files that it checks.
    if not operator.start_member():
        assert "db: " in what and walctl("fsck", member.data, code=None).code in (3, 12, 13)
        print("outcome: needs a backup")
        return
    found = State.of(member)
    print("outcome:", "exact" if found.values == states[-1].values else "differs")
    assert not uncovered_keys(operator, states, found)
    assert sorted(listed["peerURLs"] for listed in member.call("cluster/member/list")["members"]) == sorted([m.peer_url] for m in cluster)
    if len(cluster) == 1 and found.values != states[-1].values:
        member.ctl("alarm", "disarm")  # The entry that disarmed the alarm may be among the lost ones.
    wait_for(lambda: member.put("/after", "recovery"), "a write")
    assert all(peer.items() == states[-1].values | {"/after": "recovery"} for peer in cluster[:-1])


@pytest.mark.parametrize("seed", [*range(14), 31, 66, 77, 103])
def test_sample(lab, originals, seed):
    follow_advice(lab, originals, seed)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(*map(int, os.environ.get("TRUSS_SEEDS", "0:500").split(":"))))
def test_campaign(lab, originals, seed):
    follow_advice(lab, originals, seed)
