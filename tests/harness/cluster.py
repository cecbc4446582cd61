"""Several members that form one cluster."""
import itertools

from .commands import etcdctl
from .polling import Transient, wait_for

# Short timeouts make elections quick. The small snapshot count makes raft snapshots part of most tests.
DEFAULT_FLAGS = ("--heartbeat-interval=50", "--election-timeout=500", "--snapshot-count=1000")


class Cluster:
    """A sequence of members named m0, m1 and so on. Create it with Lab.cluster(). `options` are passed to every Member."""

    def __init__(self, lab, kinds, flags=(), **options):
        self.lab, self.flags, self.options = lab, [*DEFAULT_FLAGS, *flags], options
        self.members, self._numbers = [], itertools.count()
        for kind in kinds:
            self.place(kind)

    def __iter__(self):
        return iter(self.members)

    def __getitem__(self, index):
        return self.members[index]

    def __len__(self):
        return len(self.members)

    @property
    def running(self):
        return [member for member in self if member.running]

    @property
    def endpoints(self):
        """The client URLs of the running members, separated by commas."""
        return ",".join(member.client_url for member in self.running)

    @property
    def initial_cluster(self):
        return ",".join(f"{member.name}={member.peer_url}" for member in self)

    def place(self, kind):
        """Gives a new member its ports and data directory. It does not start the member, or tell the cluster about it."""
        name = f"m{next(self._numbers)}"
        data = self.lab.unique_path(name, ".data", in_memory=True)
        self.members.append(self.lab.member(kind, *self.flags, name=name, data=data, start=False, **self.options))
        return self.members[-1]

    def launch(self, *flags):
        """Launches every member that is not running, and returns immediately."""
        for member in self:
            member.initial_cluster = member.initial_cluster or self.initial_cluster
            if not member.running:
                member.launch(*flags)
        return self

    def start(self, *flags):
        for member in self.launch(*flags):
            member.wait_serving()
        return self

    def stop(self):
        for member in self:
            member.stop()

    def kill(self):
        for member in self:
            member.kill()

    def add(self, kind, learner=False):
        """Adds a member to the running cluster, and returns it ready for start()."""
        member = self.place(kind)
        self._reconfigure("add", member.name, f"--peer-urls={member.peer_url}", *["--learner"] * learner)
        member.initial_cluster, member.initial_state = self.initial_cluster, "existing"
        return member

    def remove(self, member):
        """Removes a running member from the cluster, and stops it."""
        member_id = member.id
        self.members.remove(member)
        self._reconfigure("remove", f"{member_id:x}")
        member.kill()

    def ctl(self, *words, **options):
        """Runs etcdctl with the endpoints of all running members."""
        tls = self[0].client_tls
        return etcdctl(f"--endpoints={self.endpoints}", *(tls.flags if tls else ()), *words, **options)

    def leader(self, among=None):
        """Waits until one of the running members, or of `among`, reports that it is the leader, and returns that member."""
        return wait_for(lambda: next(filter(_leads, among or self.running), None), "a leader")

    def followers(self):
        leader = self.leader()
        return [member for member in self.running if member is not leader]

    def make_leader(self, member):
        def transferred():
            leader = self.leader()
            if leader is not member:
                leader.ctl("move-leader", f"{member.id:x}", code=None)
            return leader is member
        wait_for(transferred, f"{member} to become the leader")

    def assert_same_hashes(self):
        """Checks that all running members have the same HashKV value at the current revision. Returns the revision and the value."""
        revision = wait_for(self.running[0].revision, "a revision")
        hashes = wait_for(lambda: {member.name: member.hash_kv(revision) for member in self.running}, f"the hashes at revision {revision}")
        assert len(set(hashes.values())) == 1, f"the members differ at revision {revision}: {hashes}"
        return revision, hashes.popitem()[1]

    def _reconfigure(self, *words):
        """Runs `etcdctl member`. The cluster rejects changes until its members have been connected for five seconds."""
        def accepted():
            result = self.leader().ctl("member", *words, code=None)
            if result.code and ("unhealthy cluster" in result.err or "not enough started members" in result.err):
                raise Transient(result.err)
            assert result.code == 0, result.err
            return True
        wait_for(accepted, f"member {words[0]} to be accepted")


def _leads(member):
    try:
        return member.is_leader()
    except Transient:
        return False
