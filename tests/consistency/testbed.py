"""The cluster that the faults act on: five members, each on its own host."""
import contextlib
import signal

from harness import TRUSS, Transient, wait_for
from harness.distant_network import DistantNetwork

SIZE = 5
# The timeouts are etcd's defaults. With so few retained entries, a member that was away for some seconds needs a snapshot.
FLAGS = ["--heartbeat-interval=100", "--election-timeout=1000", "--snapshot-count=300", "--snapshot-catchup-entries=100",
         "--watch-progress-notify-interval=1s"]


def ask(member, path, /, **fields):
    """Calls the JSON gateway with a short timeout, because the member may be paused or cut off. Raises Transient."""
    return member.call(path, timeout=2, **fields)


class Testbed:
    """Starts the cluster. The calling process must have entered its own namespaces, and always reaches every member."""

    def __init__(self, lab):
        self.network = DistantNetwork(lab, SIZE)
        self.cluster = lab.cluster(*[TRUSS] * SIZE, flags=FLAGS, start=False)
        self.members = list(self.cluster)
        self.being_replaced = set()  # Other faults leave the processes of these members alone.
        for host, member in enumerate(self.members):
            member.host, member.wrapper = self.network.address(host), self.network.wrapper(host)
        self.cluster.start()

    def host(self, member):
        return self.members.index(member)

    def leader(self):
        """Returns a member that considers itself the leader, or None. Unlike Cluster.leader(), this does not wait for an election."""
        for member in self.cluster.running:
            with contextlib.suppress(Transient):
                status = ask(member, "maintenance/status")
                if status.get("leader") == status["header"]["member_id"]:
                    return member
        return None

    def stop(self, members, number):
        """Sends a signal to all of the members at the same time, and checks how they exit."""
        self._check_running(members)
        for member in members:
            member.send(number)
        for member in members:
            assert member.wait() in (0, -number), f"{member} exited with {member.child.returncode} after {signal.Signals(number).name}"

    def wait_until_all_accept_writes(self):
        def accepts_writes(member):
            self._check_running(self.members)
            return ask(member, "kv/put", key=b"ready")
        for member in self.members:
            wait_for(lambda member=member: accepts_writes(member), f"{member} to accept a write")

    @staticmethod
    def _check_running(members):
        for member in members:
            assert member.running, f"{member} exited unexpectedly with {member.child.returncode}:\n{member.log[-2000:]}"
