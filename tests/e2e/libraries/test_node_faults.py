"""Runs truss::replica::Node through seeded faults, and checks that its history is linearizable.

TRUSS_SEED selects other faults, and TRUSS_ROUNDS their number in the long test.
"""
import itertools
import os
import random
import threading
import time

import pytest

from e2e.libraries.nodes import Call, Cluster, background
from harness.polling import wait_for

SEED, ROUNDS = int(os.environ.get("TRUSS_SEED", 1)), int(os.environ.get("TRUSS_ROUNDS", 200))
FAULTS = ["kill", "pause", "partition", "replace", "kill all", "lag", "transfer", "close", "delay"]


def stamp(text):
    """Splits `INDEX:VALUE`. The empty value of a new key has the index 0."""
    index, _, value = text.partition(":")
    return int(index or 0), value


def check_linearizable(calls):
    """Checks the calls on one key. The indexes give the only possible order, which must agree with real time."""
    puts = {call.words[2]: call for call in calls if call.words[0] == "put"}
    index_of, previous_of, placed = {"": 0}, {}, []

    def observe(index, value):
        assert index_of.setdefault(value, index) == index, f"{value} was applied twice"
        assert not value or puts[value].code in ("ok", "unknown", "killed"), f"{puts[value]} has failed, but had an effect"

    for call in (call for call in calls if call.code == "ok"):
        if call.words[0] == "get":
            observe(*stamp(call.text))
            placed.append(((stamp(call.text)[0], 1), call.began, call.ended, call))
        else:
            index, _, previous = call.text.partition(" ")
            observe(int(index), call.words[2])
            observe(*stamp(previous))
            previous_of[int(index)] = stamp(previous)[0]
    indexes = sorted(index_of.values())
    for before, index in itertools.pairwise(indexes):
        assert before < index and previous_of.get(index, before) == before, f"the write at {before} was lost"
    placed += [((index, 0), puts[value].began, puts[value].ended if puts[value].code == "ok" else float("inf"), puts[value])
               for value, index in index_of.items() if value]
    latest = None  # Of the calls that come earlier in the order, this one began last.
    for _, group in itertools.groupby(sorted(placed, key=lambda one: one[0]), key=lambda one: one[0]):
        for _, _, ended, call in (group := list(group)):
            assert not latest or ended >= latest.began, f"{call} had ended before {latest} began"
        latest = max([one[3] for one in group] + ([latest] if latest else []), key=lambda call: call.began)


@pytest.mark.parametrize("history", [
    [("put k a", 0, 1, "ok", "5 "), ("get k", 2, 3, "ok", "")],
    [("put k a", 0, 1, "ok", "5 "), ("put k b", 2, 3, "ok", "6 ")],
    [("put k a", 0, 1, "Unavailable", ""), ("get k", 2, 3, "ok", "5:a")],
    [("get k", 0, 1, "ok", "5:a"), ("put k a", 2, 3, "unknown", "")],
    [("put k a", 0, 9, "ok", "5 "), ("get k", 2, 3, "ok", "6:a")],
], ids=["stale read", "lost write", "effect of a failure", "read from the future", "applied twice"])
def test_the_checker_rejects(history):
    with pytest.raises(AssertionError):
        check_linearizable([Call(words.split(), *rest) for words, *rest in history])


class Campaign:
    def __init__(self, lab, state, seed):
        self.cluster, self.dice = Cluster(lab, state=state, relayed=True), random.Random(seed)
        self.everyone, self.calls, self.values, self.finished = list(self.cluster.nodes), [], itertools.count(), threading.Event()
        lab.defer(self.finished.set)
        self.clients = [background(self.client, random.Random(seed * 100 + number)) for number in range(6)]

    def client(self, dice):
        while not self.finished.wait(0.004):
            node, key = dice.choice(list(self.cluster.nodes)), f"r{dice.randrange(3)}"
            words = ["put", key, f"v{next(self.values)}"] if dice.random() < 0.6 else ["get", key]
            self.calls.append(call := node.send(*words, timeout=dice.choice([0.002, 0.3, 2])))
            call.done.wait(0.05)

    def progress(self, count=20):
        start = len(self.calls)
        wait_for(lambda: sum(call.code == "ok" for call in self.calls[start:]) >= count, "successful calls")

    def inject(self, fault):
        cluster, dice = self.cluster, self.dice
        leader, *followers = cluster.roles()
        victim = dice.choice([leader, dice.choice(followers)])
        others = [node for node in cluster.nodes if node is not victim]
        if fault in ("kill", "close", "lag"):
            victim.close() if fault == "close" else victim.kill()
            others[0].write(6000 if fault == "lag" else 10)
            victim.start()
            if dice.random() < 0.5:  # The node is killed again while it catches up.
                time.sleep(dice.uniform(0, 0.3))
                victim.kill()
                victim.start()
        elif fault == "kill all":
            for node in cluster.nodes:
                node.kill()
            for node in cluster.nodes:
                node.start()
        elif fault == "pause":
            victim.process.pause()
            others[0].write(dice.choice([1, 500]))
            victim.process.resume()
        elif fault == "partition":
            cluster.isolated = victim.id
            others[0].write(dice.choice([1, 1500]))
            cluster.isolated = None
        elif fault == "delay":
            cluster.delay = 0.02
            self.progress()
            cluster.delay = 0
        elif fault == "transfer":
            dice.choice(cluster.nodes).insist("transfer", dice.choice(followers).id)
        else:
            self.replace(victim, others)

    def replace(self, victim, others):
        added = self.cluster.join(others[0])
        self.everyone.append(added)
        others[0].send("add", added.id, added.url)
        time.sleep(self.dice.uniform(0, 0.2))
        interrupted = self.dice.choice([added, victim])
        interrupted.kill()
        interrupted.start()
        others[1].insist("add", added.id, added.url)
        self.dice.choice(others).insist("remove", victim.id)
        assert victim.wait_for_event("stop").startswith("NotFound")
        self.cluster.nodes.remove(victim)
        victim.close()

    def finish(self):
        self.finished.set()
        for client in self.clients:
            client.join()
        for call in self.calls:
            call.wait()
        for node, key in itertools.product(self.cluster.nodes, ["r0", "r1", "r2"]):
            self.calls.append(wait_for(lambda: (call := node.call("get", key)).ok and call, "the last read"))  # noqa: B023
        wait_for(lambda: len({node.insist("get", "count") for node in self.cluster.nodes}) == 1, "equal numbers of commands")
        for node in self.cluster.nodes:
            assert not any(tag == "stop" for tag, _ in node.events), node.events
            node.close()
        assert not any(node.errors for node in self.everyone)


@pytest.mark.asan
@pytest.mark.tsan
@pytest.mark.parametrize("rounds", [len(FAULTS), pytest.param(ROUNDS, marks=pytest.mark.long)], ids=["short", "long"])
@pytest.mark.parametrize("state", ["memory", "bolt"])
def test_histories_are_linearizable_and_every_call_has_one_result(lab, state, rounds):
    print(f"TRUSS_SEED={SEED}")
    campaign = Campaign(lab, state, SEED)
    faults = (FAULTS * rounds)[:rounds]
    campaign.dice.shuffle(faults)
    for fault in faults:
        campaign.progress()
        campaign.inject(fault)
    campaign.progress()
    campaign.finish()
    for key in "r0", "r1", "r2":
        check_linearizable([call for call in campaign.calls if call.words[1] == key])
    transfers = sum(node.process.full_log.count('"restored snapshot"') for node in campaign.everyone)
    codes = {code: len(list(calls)) for code, calls in itertools.groupby(sorted(call.code for call in campaign.calls))}
    print(f"{rounds} faults, {transfers} snapshot transfers, results: {codes}")
    assert transfers > 0
