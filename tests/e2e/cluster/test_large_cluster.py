"""Three members keep a large database through every maintenance operation. `scripts/soak large` runs this test.

TRUSS_LARGE_MB is the size of the live values. The data is stored in TMPDIR or /var/tmp, and the members' logs are kept in build/large.
"""
import base64
import os
import random
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import SOURCE, TIMEOUT, TRUSS, Lab, Unavailable, snapctl, wait_for

pytestmark = pytest.mark.long
BYTES = int(os.environ.get("TRUSS_LARGE_MB", 4000)) * 1_000_000
VALUE_SIZES = [100] * 10 + [2_000] * 12 + [10_000] * 7 + [65_000]  # One transaction writes a batch of these values.
BATCHES = -(-BYTES // sum(VALUE_SIZES))
REWRITTEN = range(0, BATCHES, 5)  # The compaction frees the first values of these batches.
PATIENCE = TIMEOUT + BYTES // 2_000_000
# The timeouts are etcd's defaults, and at 4 GB so are the counts. At any size, a new member needs a snapshot.
FLAGS = ["--heartbeat-interval=100", "--election-timeout=1000", f"--quota-backend-bytes={max(3 * BYTES, 2 << 30)}",
         f"--snapshot-count={2 * BATCHES // 5}", f"--snapshot-catchup-entries={BATCHES // 5}"]


@pytest.fixture
def lab():
    with Lab(os.environ.get("TMPDIR", "/var/tmp")) as opened:
        if shutil.disk_usage(opened.dir).free < 10 * BYTES:
            raise Unavailable(f"the temporary directory has less than {10 * BYTES / 1e9:g} GB of free space")
        yield opened
        logs = SOURCE / "build/large"
        logs.mkdir(parents=True, exist_ok=True)
        for process in opened.processes:
            shutil.copy(process.log_path, logs)


def batch(number, rewritten):
    generator = random.Random(2 * number + rewritten)
    return {b"data/%08d/%02d" % (number, index): generator.randbytes(size) for index, size in enumerate(VALUE_SIZES)}


def write(cluster, numbers, rewritten):
    def send(number):
        puts = [{"request_put": {"key": key, "value": value}} for key, value in batch(number, rewritten).items()]
        cluster[number % len(cluster)].call("kv/txn", success=puts)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(send, numbers))


def check_values(cluster):
    for number in range(BATCHES):
        found = cluster[number % len(cluster)].call("kv/range", key=b"data/%08d/" % number, range_end=b"data/%08d0" % number)["kvs"]
        intact = {base64.b64decode(kv["key"]): base64.b64decode(kv["value"]) for kv in found} == batch(number, number in REWRITTEN)
        assert intact, f"batch {number} differs from what was written"


def start(cluster):
    for member in cluster.launch():
        member.wait_serving(PATIENCE)


def common_hash(cluster, revision, step):
    """Checks that all three members accept a write, have no alarm, and agree on the hash at `revision`. Returns that hash."""
    for member in cluster:
        wait_for(lambda member=member: member.put("step", step), f"{member} to accept a write after {step}")
        assert not member.call("maintenance/alarm").get("alarms")
    hashes = [member.call("maintenance/hashkv", revision=revision, timeout=PATIENCE)["hash"] for member in cluster]
    print(f"{time.strftime('%H:%M:%S', time.gmtime())} after {step}: hashes {hashes}, "
          f"databases of {[member.db.stat().st_size // 1_000_000 for member in cluster]} MB", flush=True)
    assert hashes == [hashes[0]] * 3
    return hashes[0]


def test_the_hashes_stay_equal(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=FLAGS)
    write(cluster, range(BATCHES), False)
    write(cluster, REWRITTEN, True)
    revision = cluster[0].put("step", "loaded")
    loaded = common_hash(cluster, revision, "the load")
    sizes = [member.db.stat().st_size for member in cluster]

    cluster.leader().kill()  # One member recovers from a crash, and two from a shutdown.
    cluster.stop()
    start(cluster)
    assert common_hash(cluster, revision, "the restart") == loaded

    cluster[0].call("kv/compaction", revision=revision - 1, physical=True, timeout=PATIENCE)
    compacted = common_hash(cluster, revision, "the compaction")
    assert compacted != loaded

    for member, size in zip(cluster, sizes):
        member.call("maintenance/defragment", timeout=PATIENCE)
        assert BYTES < member.db.stat().st_size < size
    assert common_hash(cluster, revision, "the defragmentation") == compacted

    replaced = cluster.followers()[0]
    cluster.remove(replaced)
    replaced.wipe()
    cluster.add(TRUSS)
    start(cluster)
    assert common_hash(cluster, revision, "the replacement") == compacted
    assert any(value for name, value in cluster[-1].metrics().items() if name.startswith("etcd_network_snapshot_receive_success"))

    backup = lab.dir / "backup.db"
    snapctl("save", backup, f"--endpoints={cluster[-1].client_url}", timeout=PATIENCE)
    snapctl("verify", backup, timeout=PATIENCE)
    assert common_hash(cluster, revision, "the backup") == compacted

    for member in cluster:
        member.wipe()
    restored = lab.cluster(TRUSS, TRUSS, TRUSS, flags=FLAGS, start=False)
    for member in restored:
        member.initial_cluster = restored.initial_cluster
        snapctl("restore", "--keep-revisions", backup, *member.identity_flags, timeout=PATIENCE)
    start(restored)
    assert common_hash(restored, revision, "the restore") == compacted
    check_values(restored)
