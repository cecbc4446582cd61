"""The measurements in the summary table of the performance page. Each is a ratio of Truss to a baseline in the same run."""
from dataclasses import dataclass


@dataclass(frozen=True)
class Measurement:
    key: str  # key in the part's JSON file
    what: str
    part: str  # the part of the report that measures it
    baseline: str = "etcd"
    higher_is_better: bool = False


MEASUREMENTS = [
    Measurement("put-cpu", "CPU time per put, 64 clients", "puts"),
    Measurement("get-cpu", "CPU time per linearizable get, 64 clients", "reads"),
    Measurement("range-cpu", "CPU time per range of 100 keys, 16 clients", "reads"),
    Measurement("txn-cpu", "CPU time per transaction of 4 puts, 64 clients", "txns"),
    Measurement("put-rate", "Put throughput, 64 clients", "puts", higher_is_better=True),
    Measurement("put-p99", "p99 put latency at 70% of etcd's maximum rate", "rate"),
    Measurement("put-p50", "Median put latency, one client", "puts"),
    Measurement("put-syncs", "WAL syncs per put, 64 clients", "puts"),
    Measurement("put-calls", "System calls per put, 64 clients", "calls"),
    Measurement("watch-cpu", "CPU time per watch event, 1,000 watchers of one key", "watch"),
    Measurement("start-time", "Startup time with 3 million keys", "start"),
    Measurement("start-memory", "Anonymous memory per key after startup", "start"),
    Measurement("load-memory", "Anonymous memory at 70% of etcd's maximum put rate", "rate"),
    Measurement("fill-memory", "Anonymous memory after a bulk load", "fill"),
    Measurement("snapshot-rate", "Snapshot streaming throughput", "snapshot", higher_is_better=True),
    Measurement("compaction-cpu", "CPU time to compact half of the revisions", "compaction"),
    Measurement("wal-append", "CPU time per WAL entry, 1,000 entries of 100 B per sync", "wal", "etcd's wal package"),
    Measurement("wal-replay", "WAL replay throughput", "wal", "etcd's wal package", higher_is_better=True),
    Measurement("bolt-put-seq", "CPU time per sequential bolt put", "bolt", "bbolt"),
    Measurement("bolt-put-random", "CPU time per random bolt put", "bolt", "bbolt"),
    Measurement("bolt-get", "CPU time per random bolt get", "bolt", "bbolt"),
    Measurement("bolt-iterate", "Bolt keys iterated per CPU second", "bolt", "bbolt", higher_is_better=True),
]
