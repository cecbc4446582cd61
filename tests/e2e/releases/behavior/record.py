"""Runs the scenarios with the programs in TRUSS_BIN. As a program, this module records a release: see README.md."""
import argparse
from pathlib import Path

from e2e.releases.behavior import files, live, measurements, member, recording
from e2e.releases.behavior.observer import Observer
from harness import Lab

SCENARIOS = {scenario.__name__: scenario for scenario in (
    files.walctl, files.snapctl, files.boltctl, live.endpoints, live.undelete, live.archiver, measurements.benchmarks, member.startup, member.api)}


def observe(lab, scenario, reader=None):
    observer = Observer(lab, reader)
    SCENARIOS[scenario](observer)
    return observer


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="the directory that receives one file for each scenario")
    parser.add_argument("--only", choices=SCENARIOS, action="append", help="record only this scenario")
    parser.add_argument("--reader", type=Path, help="also record values and written files, which the programs in this directory decode")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    for scenario in options.only or SCENARIOS:
        with Lab() as lab:
            observer = observe(lab, scenario, options.reader)
        assert not observer.unsupported, f"these cases have an unknown command or flag: {observer.unsupported}"
        (options.directory / scenario).write_text(recording.render(observer.cases))
        print(f"{scenario}: recorded {len(observer.cases)} cases")


if __name__ == "__main__":
    main()
