"""The options and the put load that the scripts divergence, lagging-watcher, memory-limit and space share."""
import argparse
import json

from . import machine, servers


def parser(description):
    result = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    result.add_argument("--value-bytes", type=int, default=1024, help="size in bytes of each value that fills the database (default: 1024)")
    result.add_argument("--rate", type=int, default=2000, help="puts per second during the measurement (default: 2000)")
    result.add_argument("--no-build", action="store_true", help="use the existing release build")
    result.add_argument("--member", default=f"{machine.BIN}/member", help="path of the Truss server program (default: %(default)s)")
    result.add_argument("--flag", action="append", default=[], help="additional flag for every member; can be repeated")
    return result


def start_cluster(lab, settings, size):
    """Builds the programs unless --no-build is given, and starts `size` Truss members."""
    if not settings.no_build:
        machine.build("member boltctl truss_bench")
    return lab.cluster(*[servers.Program("truss", path=settings.member)] * size, flags=["--compat=3.4", *settings.flag])


def fill(member, settings, keys):
    """Writes the keys from key_name(0) to key_name(keys - 1). The count is rounded down to a multiple of 128."""
    machine.run([f"{machine.BIN}/truss_bench", "fill", "--address", member.endpoint, "--keys", str(keys), "--value-bytes", str(settings.value_bytes)])


def key_name(number):
    return f"big/bench/key/0123456789abcdef/{number:07d}"


class Load:
    """Runs `truss_bench run` with the given flags in the background."""

    def __init__(self, lab, member, seconds, *flags):
        self.report = lab.unique_path("load", ".json")
        self.process = lab.spawn(f"{machine.BIN}/truss_bench", "run", "--address", member.endpoint, "--seconds", seconds, "--out", self.report,
                                 *flags)

    def latency(self):
        """Waits until the load has finished, and returns its latency percentiles and the number of errors."""
        self.process.child.wait()
        assert self.report.exists(), f"truss_bench wrote no report:\n{self.process.log[-800:]}"
        sample = json.loads(self.report.read_text())["report"]["samples"][0]
        return {"p50_ms": round(sample["p50_ms"], 2), "p99_ms": round(sample["p99_ms"], 2), "errors": sample["errors"]}


def start_puts(lab, member, settings, seconds):
    """Starts sending --rate puts per second."""
    return Load(lab, member, seconds, "--ops", "put", "--clients", 64, "--rate", settings.rate)


def measure_puts(lab, member, settings, seconds):
    """Returns the latency of puts, and the member's CPU time per put in microseconds."""
    before = member.cpu_seconds()
    latency = start_puts(lab, member, settings, seconds).latency()
    return {**latency, "server_us": round((member.cpu_seconds() - before) / (settings.rate * seconds) * 1e6, 1)}
