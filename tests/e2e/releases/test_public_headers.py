"""The libraries report errors only as values, so the compiler must warn about a result that a program ignores."""
import re

from harness import SOURCE


def public_headers():
    """Yields the headers that docs/libraries.md lists. A bare file name is in the directory of the header before it."""
    directory = None
    for listed, name in re.findall(r"`(truss/\w+/)?(\w+\.h)`", (SOURCE / "docs/libraries.md").read_text()):
        directory = listed or directory
        header, = SOURCE.glob(f"libs/**/include/{directory}{name}")
        yield header


def test_every_public_function_that_can_fail_is_nodiscard():
    declaration = re.compile(r"^ *(\[\[nodiscard\]\] )?(?:virtual |static |inline )*(?:\w*Result<.*>|StepResult)\s+(\w+)\(", re.MULTILINE)
    found = [(header.name, name, marked) for header in public_headers() for marked, name in declaration.findall(header.read_text())]
    assert len(found) > 100 and [(header, name) for header, name, marked in found if not marked] == []
