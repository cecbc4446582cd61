"""Waits for conditions. Tests never sleep for a fixed time to let something happen."""
import time

# Only a broken program takes this many seconds, even on a busy machine.
TIMEOUT = 120


class Transient(Exception):
    """A failure that wait_for() treats as "not yet", such as a refused connection or a request during an election."""


def wait_for(condition, what, timeout=TIMEOUT):
    """Calls `condition` until it returns a true value, and returns that value. `what` names the condition in the failure."""
    deadline, pause = time.monotonic() + timeout, 0.005
    while True:
        try:
            last = condition()
            if last:
                return last
        except Transient as error:
            last = error
        assert time.monotonic() < deadline, f"timed out after {timeout} s waiting for {what}; the last result was {last!r}"
        time.sleep(pause)
        pause = min(pause * 1.5, 0.1)
