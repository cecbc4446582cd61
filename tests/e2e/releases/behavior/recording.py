"""Stores the facts of many cases as text. Each paragraph numbers the cases of one command, and then lists each fact once:

    1. walctl fsck good
    2. walctl fsck wal-torn
      .verdict = "CLEAN"  @1
      .verdict = string  @1-2
      exit = 10  @2
"""
import collections
import itertools
import re

from e2e.releases.baseline import BASELINE


def recorded(scenario):
    return parse((BASELINE / "behavior" / scenario).read_text())


def render(cases):
    commands = itertools.groupby(sorted(cases), lambda name: name.split()[:2])
    return "\n".join(_paragraph({name: cases[name] for name in names}) for _, names in commands)


def parse(text):
    cases, numbered = {}, {}
    for line in filter(None, text.splitlines()):
        if fact := re.fullmatch(r"  (.+?) = (.*)  @([\d,-]+)", line):
            for number in _numbers(fact[3]):
                numbered[number].setdefault(fact[1], set()).add(fact[2])
        else:
            number, name = line.split(". ", 1)
            cases[name] = numbered[int(number)] = {}
    return cases


def _paragraph(cases):
    holders = collections.defaultdict(list)
    for number, facts in enumerate(cases.values(), 1):
        for subject, tokens in facts.items():
            for token in tokens:
                holders[subject, token].append(number)
    names = [f"{number}. {name}\n" for number, name in enumerate(cases, 1)]
    return "".join(names + [f"  {subject} = {token}  @{_ranges(numbers)}\n" for (subject, token), numbers in sorted(holders.items())])


def _ranges(numbers):
    firsts, lasts = ([number for number in numbers if number + step not in numbers] for step in (-1, 1))
    return ",".join(f"{first}-{last}" if first < last else str(first) for first, last in zip(firsts, lasts))


def _numbers(ranges):
    for bounds in (piece.split("-") for piece in ranges.split(",")):
        yield from range(int(bounds[0]), int(bounds[-1]) + 1)
