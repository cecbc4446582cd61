"""A write load that runs on the host, and therefore remembers what the member acknowledged before a power cut."""
import itertools
import random

import grpc
from etcd3 import etcdrpc

from guest.machine import TIMEOUT

SLOTS = 24
SMALL_VALUE = 5_000
MAX_HISTORY_BYTES = 8 << 20


class LostWrites(AssertionError):
    """The member lacks writes that it has acknowledged."""


def value_of(number):
    generator = random.Random(number)
    return generator.randbytes(generator.randint(1, generator.choice([300, SMALL_VALUE, 400_000])))


def slot_of(number):
    return b"slot/%d" % (number % SLOTS)


class Ledger:
    """Each write is a transaction. It adds a receipt, which stays forever, and overwrites a slot, which makes work for compactions."""

    def __init__(self):
        self.revisions, self.compacted = {}, 0
        self.acknowledged, self.compactions, self.defragmentations = [], 0, 0
        self._numbers, self._large_sizes = itertools.count(), {}

    def connect(self, path):
        options = {"grpc.max_receive_message_length": -1, "grpc.http2.bdp_probe": 0, "grpc.use_local_subchannel_pool": 1,
                   "grpc.min_reconnect_backoff_ms": TIMEOUT * 1000, "grpc.enable_http_proxy": 0}
        channel = grpc.insecure_channel(f"unix:{path}", list(options.items()))
        self._kv, self._maintenance = etcdrpc.KVStub(channel), etcdrpc.MaintenanceStub(channel)
        return channel

    def write(self):
        number = self._next_number()
        puts = {b"receipt/%09d" % number: b"%d" % number, slot_of(number): value_of(number)}
        request = etcdrpc.TxnRequest(success=[{"request_put": {"key": key, "value": value}} for key, value in puts.items()])
        self.revisions[number] = self._kv.Txn(request, TIMEOUT).header.revision
        self.acknowledged.append(number)

    def compact(self):
        revision = max(self.revisions.copy().values())  # Other threads are writing.
        self._kv.Compact(etcdrpc.CompactionRequest(revision=revision, physical=True), TIMEOUT)
        self.compacted = revision
        self.compactions += 1

    def defragment(self):
        self._maintenance.Defragment(etcdrpc.DefragmentRequest(), TIMEOUT)
        self.defragmentations += 1

    def verify(self):
        """Checks every write since the first start. An unacknowledged write may be present, and must then be complete and stay."""
        found = {int(pair.value): pair.mod_revision for pair in self._read(b"receipt")}
        if lost := self.revisions.items() - found.items():
            raise LostWrites(f"{len(lost)} of {len(self.revisions)} writes are lost; the first has the number and revision {min(lost)}")
        assert sorted(found.values()) == list(range(2, len(found) + 2)), "the revisions have a gap"
        newest = {slot_of(number): number for number in sorted(found, key=found.get)}
        slots = {pair.key: (pair.mod_revision, pair.value) for pair in self._read(b"slot")}
        assert slots.keys() == newest.keys()
        assert not [key for key, number in newest.items() if slots[key] != (found[number], value_of(number))]
        if self.compacted:
            error = self._kv.Range.future(etcdrpc.RangeRequest(key=b"any", revision=self.compacted - 1), TIMEOUT).exception()
            assert error and "compacted" in error.details(), "an acknowledged compaction is lost"
        assert not self._maintenance.Alarm(etcdrpc.AlarmRequest(), TIMEOUT).alarms
        self.revisions = found

    def _next_number(self):
        """Skips large values while a compaction is overdue. Otherwise, a fast machine fills the volume during repeated defragmentations."""
        history = sum(size for number, size in self._large_sizes.copy().items() if self.revisions.get(number, 0) > self.compacted)
        for number in self._numbers:
            if (size := len(value_of(number))) <= SMALL_VALUE:
                return number
            if history < MAX_HISTORY_BYTES:
                self._large_sizes[number] = size
                return number

    def _read(self, directory):
        return self._kv.Range(etcdrpc.RangeRequest(key=directory + b"/", range_end=directory + b"0"), TIMEOUT).kvs
