"""Checks that the benchmarks' noisy clients work with the Go libraries that their module names."""
import pytest

from bench.suite import noisy
from bench.suite.servers import Program
from harness import TRUSS

pytestmark = pytest.mark.long


@pytest.mark.parametrize("noise", ["sorted-reads", "reads-in-writes", "large-puts", "watch-replays", "lease-storm"])
def test_each_kind_of_request_gets_responses(noise):
    assert noisy.measure(Program("truss", path=str(TRUSS.program)), noise, seconds=4)["noisy_per_s"] > 0
