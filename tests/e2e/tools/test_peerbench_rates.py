"""Every rate of peerbench is compared with the bytes that a relay counted at the same time. The tests print their figures with `-s`.

The long test needs an idle machine. A host that is slower than the link never exhausts the burst allowance.
"""
import pytest

from e2e.tools.counting_relay import CountingRelay
from e2e.tools.links import serve
from harness import peerbench

MBIT, MIB = 125_000, 1 << 20
# The changing link is congested until its snapshots have ended, and then changes its rate with every few megabytes.
LINKS = {
    "steady": {"rate": lambda _: 20 * MBIT},
    "bursty": {"rate": lambda _: 20 * MBIT, "bucket": 8 * MIB},
    "changing": {"rate": lambda carried: (8 if carried < 6 * MIB else (40, 15, 25)[carried // (5 * MIB) % 3]) * MBIT},
}


def behind_relay(lab, **link):
    return CountingRelay(lab, int(serve(lab).url.rpartition(":")[2]), **link)


def row_of(report, direction, channel):
    return [row for row in report["channels"] if (row["direction"], row["channel"]) == (direction, channel)][-1]


def error_of(relay, row, mb_per_second):
    counted = relay.bytes_per_second(row)
    error = 1e6 * mb_per_second / counted - 1
    print(f"{row['direction']:8} {row['channel']:8} {row['payload_bytes']:9} B {row['rate_seconds']:6.2f} s: {8 * mb_per_second:6.2f} Mbit/s,",
          f"relay {counted / MBIT:6.2f}, error {error:+6.1%}{' *' * row['may_be_burst']}")
    return abs(error)


@pytest.mark.long
@pytest.mark.parametrize("link", LINKS)
def test_each_rate_is_what_the_relay_counted(lab, link):
    relay = behind_relay(lab, **LINKS[link])
    rows = peerbench("link", relay.url, "--duration=1500ms", "--warm-up=500ms", "-o", "json", timeout=600).json["channels"]
    errors = [error_of(relay, row, row["most_mb_per_second"]) for row in rows]
    mix = peerbench("mix", "--remote", relay.url, "--rate=10000", "--duration=2s", "--warm-up=200ms", "-o", "json", code=None).json
    errors += [error_of(relay, row, row["mb_per_second"]) for row in (row_of(mix, way, "msgapp") for way in ("outbound", "inbound"))]
    print(f"{link} link: the largest error of {len(errors)} rows is {max(errors):.1%}")
    assert len(errors) == 22 and max(errors) < 0.1
    if link != "changing":
        assert all(row["may_be_burst"] or 8 * row["most_mb_per_second"] <= 1.1 * 20 for row in rows)


def test_a_row_that_is_faster_than_the_snapshot_keeps_its_rate_and_is_marked(lab):
    relay = behind_relay(lab, rate=lambda carried: (1 if carried < 100_000 else 1000) * MBIT)
    # A few messages of this size exceed the snapshot's rate, so the result does not depend on the machine's speed.
    report = peerbench("link", relay.url, "--snapshot-size=100KiB", "--sizes=32KiB", "--duration=50ms", "--warm-up=10ms", "--saturation=200ms",
                       "-o", "json").json
    snapshot, stream = (row_of(report, "outbound", channel) for channel in ("snapshot", "msgapp"))
    assert stream["most_mb_per_second"] > snapshot["most_mb_per_second"] and stream["may_be_burst"] and stream["note"]


def test_mix_counts_only_what_arrives_during_the_run(lab):
    relay = behind_relay(lab, rate=lambda _: 2 * MBIT, bucket=8192)
    report = peerbench("mix", "--remote", relay.url, "--rate=1700", "--duration=500ms", "--warm-up=10ms", "-o", "json", code=None).json
    assert all(8 * row_of(report, way, "msgapp")["mb_per_second"] <= 1.25 * 2 for way in ("outbound", "inbound"))
