"""The fault that replaces members. It proceeds in steps that never wait, so other faults can begin and end between them."""
import collections
import contextlib
import random
import signal
from functools import partial

from harness import wait_for

from .testbed import ask


@contextlib.contextmanager
def replace(testbed, order, positions, learner):
    """Removes the members in a slice of `order`, and adds them again without data.

    A single member returns immediately. Several members return one after the other when the fault ends.
    """
    members = order[positions]
    steps = Steps(testbed, learner)
    returns = [partial(step, member) for member in members for step in (steps.add, steps.join)]
    pending = collections.deque(partial(steps.remove, member) for member in members)

    def advance():
        while pending and pending[0]():
            pending.popleft()
        return not pending

    testbed.being_replaced.update(members)
    if len(members) == 1:
        pending.extend(returns)
    yield advance
    if len(members) > 1:
        pending.extend(returns)
    wait_for(advance, f"the replacement of {members}")
    testbed.being_replaced.clear()


class Steps:
    """Each step returns True once the member list shows its effect. Until then it repeats its request, and may raise Transient."""

    def __init__(self, testbed, learner):
        self.testbed, self.learner = testbed, learner

    def remove(self, member):
        """The member runs until it has been removed."""
        contact, own, _ = self._member_list(member)
        if own:
            ask(contact, "cluster/member/remove", ID=own["ID"])
            return False
        assert member.kill() in (0, 1, -signal.SIGKILL), f"{member} crashed during its removal:\n{member.log[-2000:]}"
        member.wipe()
        return True

    def add(self, member):
        contact, own, others = self._member_list(member)
        if not own:
            ask(contact, "cluster/member/add", peerURLs=[member.peer_url], isLearner=self.learner)
            return False
        peers = [f"{other['name']}={other['peerURLs'][0]}" for other in others]
        member.initial_cluster, member.initial_state = ",".join([*peers, f"{member.name}={member.peer_url}"]), "existing"
        member.launch()
        return True

    def join(self, member):
        """A new member exits if it cannot reach the cluster, as etcd does. This step starts it again, as a supervisor would."""
        if not member.running:
            assert member.child.returncode == 1, f"{member} exited with {member.child.returncode} while it joined:\n{member.log[-2000:]}"
            member.launch()
        contact, own, _ = self._member_list(member)
        if own.get("isLearner"):
            ask(contact, "cluster/member/promote", ID=own["ID"])
            return False
        return "name" in own and member.serves()

    def _member_list(self, member):
        """Asks a random member that stays. Returns that member, the entry of `member` or None, and the other entries."""
        contact = random.choice([other for other in self.testbed.members if other not in self.testbed.being_replaced])
        entries = ask(contact, "cluster/member/list", linearizable=True)["members"]
        own = next((entry for entry in entries if member.peer_url in entry["peerURLs"]), None)
        return contact, own, [entry for entry in entries if entry is not own]
