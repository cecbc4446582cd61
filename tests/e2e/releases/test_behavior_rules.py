"""Checks the rules by which test_behavior.py compares releases. These tests run no program."""
import pytest

from e2e.releases.baseline import BASELINE, parse_accepted
from e2e.releases.behavior.facts import differences, documents, exact_values, shape, summary
from e2e.releases.behavior.observer import expand
from e2e.releases.behavior.recording import parse, render
from e2e.releases.behavior.verdict import failures

ENTRY = """
[[accepted]]
reason = "The command reported success for a corrupt file."
differences = "verify {a|b} | exit: 0 -> 1"
removed = "verify --fast"
"""
DIFFERS, STALE = f"differs from {BASELINE.name}", "stale entry in accepted-differences.toml"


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


@pytest.mark.parametrize("codes, expected", [
    ("110", []),
    ("111", [f"{DIFFERS}: verify c | exit: 0 -> 1"]),
    ("100", [f"{STALE}: verify b | exit: 0 -> 1"]),
    ("140", [f"{DIFFERS}: verify b | exit: 0 -> 4", f"{STALE}: verify b | exit: 0 -> 1"]),
    ("11", [f"{DIFFERS}: verify c | the case no longer runs"]),
])
def test_an_entry_accepts_exactly_what_it_lists(codes, expected):
    old, new = ({f"verify {name}": {"exit": {code}} for name, code in zip("abc", side)} for side in ("000", codes))
    assert failures(old, new, parse_accepted(ENTRY).differences) == expected


def test_an_entry_lists_removed_lines():
    assert parse_accepted(ENTRY).removed == {"verify --fast"}


def test_an_entry_must_give_a_reason():
    with pytest.raises(AssertionError, match="incomplete entry"):
        parse_accepted(ENTRY.replace("reason", "# reason"))
