"""Checks the rules by which test_behavior.py compares releases. These tests run no program."""
import pytest

from e2e.releases.behavior.facts import differences, documents, exact_values, shape, summary
from e2e.releases.behavior.observer import expand
from e2e.releases.behavior.recording import parse, render
from e2e.releases.behavior.verdict import failures, parse_accepted

ENTRY = """
[[accepted]]
wrong_result = "The command reported success for a corrupt file."
releases = ["1.0"]
differences = "verify {a|b} | exit: 0 -> 1"
"""


@pytest.mark.parametrize("old, new, expected", [
    ('{"a":[{"b":{"c":1}}]}', '{"a":[{"renamed":{"c":1}}]}', [".a[].b: object -> absent"]),
    ('{"a":1,"ab":1}', '{}', [".a: number -> absent", ".ab: number -> absent"]),
    ('{"a":1}', '{"a":"1"}', [".a: number -> string"]),
    ('{"a":1}\n{"a":2}', '{"a":1}\n{"a":null}', [".a: can now be null"]),
    ('{"a":"SAFE-TRIM"}', '{"a":"safe trim"}', ['.a: "SAFE-TRIM" -> "safe trim"']),
    ('{"a":true}', '{"a":false}', [".a: true -> false"]),
    ('{"a":[1]}', '{"a":[]}', [".a[]: number -> absent"]),
    ('{"a":1}', 'a warning\n{"a":1}', ["output: object -> absent"]),
    ('{"a":1}', '{"added":1,"a":2.5}', []),
    ('["put"]', '["put","delete"]', []),
    ('{"a":"page 4 is damaged"}', '{"a":"page 4 is corrupt"}', []),
    ('{"8e9e05c52164694d":1}', '{"91bc3c398fb3c146":1}', []),
])
def test_only_changes_that_can_break_a_script_are_differences(old, new, expected):
    assert differences(shape(documents(old)), shape(documents(new))) == expected


def test_another_exit_code_hides_changes_of_the_output_but_not_of_the_effects():
    old = {"exit": {"0"}, "rows": {"1"}, ".a": {"number"}, "keys written to $A": {"none"}}
    assert differences(old, {"exit": {"5"}, "keys written to $A": {"k"}}) == ["exit: 0 -> 5", "keys written to $A: none -> k"]


def test_varying_output_keeps_only_the_selected_values():
    facts = shape([{"unit": "s/MB", "verdict": "pass", "faults": ["slow"]}], enumerated=r"\.unit", ignored=r"\.faults\[")
    assert facts == {"output": {"object"}, ".unit": {"string", '"s/MB"'}, ".verdict": {"string"}, ".faults": {"array"}}


def test_exact_values_include_numbers_but_no_wording_or_clock_readings():
    old, new = ({"hash": number, "seconds": number, "detail": f"page 4 is {word}"} for number, word in enumerate(["damaged", "corrupt"]))
    assert differences(exact_values([old]), exact_values([new])) == ["value .hash: [0] -> [1]"]


def test_long_values_that_differ_at_the_end_have_different_summaries():
    assert summary([0] * 99 + [1]) != summary([0] * 99 + [2])


def test_a_recording_keeps_every_fact():
    cases = {f"tool {command} {number}. x": {"exit": {str(number % 5 // 3)}, ".a": {"string", f'"{command} = b  @1"'}}
             for command in ("get", "put") for number in range(12)}
    assert parse(render(cases)) == cases


def test_braces_expand_to_every_combination():
    assert list(expand("get {a|b} {|-n}", "put")) == ["get a", "get a -n", "get b", "get b -n", "put"]


@pytest.mark.parametrize("release, codes, expected", [
    ("1.0", "110", []),
    ("1.0", "111", ["differs from 1.0: verify c | exit: 0 -> 1"]),
    ("1.0", "100", ["stale entry for 1.0 in accepted-differences.toml: verify b | exit: 0 -> 1"]),
    ("1.0", "140", ["differs from 1.0: verify b | exit: 0 -> 4", "stale entry for 1.0 in accepted-differences.toml: verify b | exit: 0 -> 1"]),
    ("1.0", "11", ["differs from 1.0: verify c | the case no longer runs"]),
    ("2.0", "100", ["differs from 2.0: verify a | exit: 0 -> 1"]),
])
def test_an_entry_accepts_exactly_what_it_lists(release, codes, expected):
    old, new = ({f"verify {name}": {"exit": {code}} for name, code in zip("abc", side)} for side in ("000", codes))
    assert failures(release, old, new, parse_accepted(ENTRY)) == expected


def test_an_entry_must_name_the_wrong_result():
    with pytest.raises(AssertionError, match="incomplete entry"):
        parse_accepted(ENTRY.replace("wrong_result", "# wrong_result"))
