"""The libraries share a process with an application that forks, runs out of descriptors, or has its own Asio."""
import os
import re

import pytest

from harness import BIN, TRUSS, run


def run_host(lab, scenario):
    if os.environ.get("TRUSS_SANITIZE"):
        pytest.skip("the sanitizers need free descriptors, and report the objects that a forked child abandons")
    return run(BIN / "library_host", scenario, lab.member(TRUSS).client_url, f"http://127.0.0.1:{lab.port()}", lab.unique_path("node"))


def test_a_forked_child_exits_and_leaves_its_parent_alone(lab):
    assert run_host(lab, "fork").code == 0


def test_a_lack_of_descriptors_is_an_error(lab):
    errors = run_host(lab, "descriptors").lines
    assert {line.split(":")[0] for line in errors} == {"connect", "client", "peer", "bolt", "create", "recover"}
    assert [line for line in errors if "too many open files" not in line.lower()] == []


def test_the_network_library_defines_none_of_asios_names():
    assert not re.search(rb"NK?4asio|5boost(4asio|5beast)|\0asio_signal_handler", (BIN / "../lib/libtruss_net.so").read_bytes())
