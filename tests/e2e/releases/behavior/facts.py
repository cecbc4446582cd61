"""Reduces a program's output to facts that a script can depend on, and compares two sets of facts.

The facts of a case map each subject to a set of tokens: `exit` to {`0`}, or the JSON path `.verdict` to {`string`, `"CLEAN"`}.
"""
import collections
import hashlib
import json
import re

TYPES = {dict: "object", list: "array", str: "string", int: "number", float: "number", bool: "boolean", type(None): "null"}
ROOT = "output"
EFFECTS = "file ", "keys written "  # The subjects that describe effects begin with these words.
# A string of up to four words without digits or punctuation is treated as an enumerated value.
ENUMERATED = re.compile(r"\(?[A-Za-z][A-Za-z_-]{0,30}( [A-Za-z-]+){0,3}\)?")
MESSAGE = re.compile(r"\b[a-z]+ [a-z]+\b")
CLOCK_FIELD = re.compile(r"\.(seconds|age|ageSeconds|date)$")


def documents(text):
    """Returns the JSON document or the JSON lines in `text`. If any of the text is not JSON, a script cannot parse it, and there are none."""
    for pieces in [text], filter(None, text.split("\n")):
        try:
            return [json.loads(piece) for piece in pieces]
        except ValueError:
            continue
    return []


def values_by_path(roots):
    """Maps paths such as `.members[].name` to all values at that path. A field that is named after a hexadecimal ID becomes `ID`."""
    found = collections.defaultdict(list)

    def visit(path, value):
        found[path or ROOT].append(value)
        if isinstance(value, dict):
            for name, child in value.items():
                visit(f"{path}.{'ID' if len(name) > 9 and re.fullmatch('[0-9a-f]+', name) else name}", child)
        elif isinstance(value, list):
            for child in value:
                visit(f"{path}[]", child)
    for root in roots:
        visit("", root)
    return found


def shape(roots, enumerated=None, ignored=None):
    """Returns the types at each path of repeatable output, with its booleans and enumerated strings.

    For output that varies, the pattern `enumerated` selects the only paths whose values are kept, and `ignored` selects paths to omit.
    """
    facts = {}
    for path, values in values_by_path(roots).items():
        if ignored and re.search(ignored, path):
            continue
        if enumerated is None:
            kept = [value for value in values if isinstance(value, bool) or isinstance(value, str) and ENUMERATED.fullmatch(value)]
        else:
            kept = values if re.search(f"(?:{enumerated})$", path) else []
        facts[path] = {TYPES[type(value)] for value in values} | set(map(json.dumps, kept))
    return facts


def exact_values(roots):
    """Returns the sequence of values at each path. It omits clock readings, and the wording of messages, which may improve."""
    facts = {}
    for path, values in values_by_path(roots).items():
        scalars = [value for value in values if not isinstance(value, (dict, list))]
        if scalars and not CLOCK_FIELD.search(path):
            facts[f"value {path}"] = {summary(["a message" if MESSAGE.search(str(value)) else value for value in scalars])}
    return facts


def row_count(roots):
    """Returns the number of differences or members that the output lists, or else the number of JSON lines."""
    found = values_by_path(roots)
    return len(found[".differences[]"] or found[".members[]"] or roots)


def digest(text):
    return "#" + hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest()[:10]


def summary(value):
    """Returns a value as one short token. A digest replaces the end of a long value."""
    text = json.dumps(value)
    return text if len(text) <= 80 else f"{text[:60]}... {digest(text)}"


def differences(old, new):
    """Returns a line such as `exit: 0 -> 3` for each change that can break a script. New subjects and new enumerated values cannot.

    After another exit code or number of rows, the output is a different result, so only that change and the effects are reported.
    """
    if outcome := next((subject for subject in ("exit", "rows") if subject in old and old[subject] != new.get(subject)), None):
        old = {subject: tokens for subject, tokens in old.items() if subject == outcome or subject.startswith(EFFECTS)}
    vanished = old.keys() - new.keys()
    lines = []
    for subject, before in sorted(old.items()):
        after = new.get(subject, set())
        if subject in vanished:
            if not any(_contains(parent, subject) for parent in vanished):
                lines.append(f"{subject}: {_listed(before & set(TYPES.values()) or before)} -> absent")
        elif before - after:
            lines.append(f"{subject}: {_listed(before - after)} -> {_listed(after - before) or 'absent'}")
        elif new_types := (after - before) & set(TYPES.values()):
            lines.append(f"{subject}: can now be {_listed(new_types)}")
    return lines


def _contains(parent, subject):
    """Whether `subject` is a path below `parent`, or the value at or below it."""
    path, stem = subject.removeprefix("value "), "" if parent == ROOT else parent
    return subject != parent and (path == parent or path.startswith((f"{stem}.", f"{stem}[")))


def _listed(tokens):
    return ", ".join(sorted(tokens))
