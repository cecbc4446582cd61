"""Names the faults, and chooses their sequence."""
import signal
from functools import partial

from . import faults
from .replacement import replace
from .testbed import SIZE

# These are positions in the order of members that a fault receives.
LEADER, FOLLOWER, TWO_FOLLOWERS, MAJORITY, ALL = slice(0, 1), slice(1, 2), slice(1, 3), slice(0, 3), slice(0, SIZE)


def _cut(affects, **options):
    return partial(faults.lose_packets, affects=affects, **options)


def _signal(number, positions):
    return partial(faults.send_signal, number=number, positions=positions)


# Faults of different groups can overlap. They begin in the order of their groups, and end in the reverse order.
GROUPS = [{
    "replace-leader": partial(replace, positions=LEADER, learner=False),
    "replace-follower": partial(replace, positions=FOLLOWER, learner=True),
    "shrink-to-three": partial(replace, positions=TWO_FOLLOWERS, learner=True),
}, {
    "isolate-leader": _cut(lambda sender, receiver: 0 in (sender, receiver)),
    "isolate-follower": _cut(lambda sender, receiver: 1 in (sender, receiver)),
    "leader-in-minority": _cut(lambda sender, receiver: (sender < 2) != (receiver < 2)),
    "bridge": _cut(lambda sender, receiver: (sender < 2) != (receiver < 2) and 2 not in (sender, receiver)),  # One member reaches both halves.
    "ring": _cut(lambda sender, receiver: (sender - receiver) % SIZE not in (1, SIZE - 1)),  # Each member reaches only its two neighbors.
    "drop-to-leader": _cut(lambda _, receiver: receiver == 0),
    "drop-from-leader": _cut(lambda sender, _: sender == 0),
    "block-leader-port": faults.block_leaders_peer_port,
    "packet-loss": _cut(lambda *_: True, loss=0.1),
    "delay": partial(faults.delay_packets, round_trip_ms=140),
}, {
    "kill-leader": _signal(signal.SIGKILL, LEADER),
    "kill-followers": _signal(signal.SIGKILL, TWO_FOLLOWERS),
    "kill-majority": _signal(signal.SIGKILL, MAJORITY),
    "kill-all": _signal(signal.SIGKILL, ALL),
    "stop-leader": _signal(signal.SIGTERM, LEADER),
    "stop-leader-and-follower": _signal(signal.SIGTERM, slice(0, 2)),
    "stop-followers": _signal(signal.SIGTERM, TWO_FOLLOWERS),
    "stop-all": _signal(signal.SIGTERM, ALL),
    "pause-leader": _signal(signal.SIGSTOP, LEADER),
    "pause-followers": _signal(signal.SIGSTOP, TWO_FOLLOWERS),
    "pause-all": _signal(signal.SIGSTOP, ALL),
}, {
    "move-leader": partial(faults.repeat, operation=faults.move_leader),
    "compact": partial(faults.repeat, operation=faults.compact),
    "defragment": partial(faults.repeat, operation=faults.defragment),
}]
FAULTS = {name: fault for group in GROUPS for name, fault in group.items()}


def episodes(generator, selected):
    """Yields lists of fault names without end. The selected faults take turns alone, and a combination of up to three follows each."""
    groups = [names for group in GROUPS if (names := [name for name in group if name in selected])]
    while True:
        for name in generator.sample(selected, len(selected)):
            yield [name]
            chosen = generator.sample(range(len(groups)), min(3, len(groups)))
            yield [generator.choice(groups[index]) for index in sorted(chosen)]
