"""Checks that links resolve, that quoted messages exist, and that some test runs every block of commands in the manual."""
import collections
import os
import re
import sys
import textwrap
from pathlib import Path

from e2e.config import flag_table
from e2e.manual.pages import GUIDES, MANUAL, anchors, blocks, local_links, prose
from harness import run
from harness.programs import SOURCE, etcd_program

COMMAND = re.compile(r"^ *(member|walctl|snapctl|boltctl|peerbench|etcdctl|apt|systemctl|cmake|curl|export|podman|\./scripts/\S*|tests/\S*) ",
                     re.MULTILINE)
# The links of a template are relative to the page that is generated from it.
PUBLISHED_IN = {SOURCE / "tests/bench/suite" / template: SOURCE / "docs" / directory
                for template, directory in {"template.md": "reference", "environments.md": "reference", "benchmarks.md": "internals"}.items()}


def files(top, *suffixes):
    for directory, subdirectories, names in os.walk(top):
        subdirectories[:] = [name for name in subdirectories if not name.startswith(".") and Path(directory, name) != SOURCE / "build"]
        yield from (Path(directory, name) for name in names if name.endswith(suffixes))


def test_links_and_anchors_resolve():
    broken = []
    for page in files(SOURCE, ".md"):
        for link in local_links(page):
            path, _, anchor = link.partition("#")
            target = PUBLISHED_IN.get(page, page.parent) / path if path else page
            if not target.exists() or (anchor and target.suffix == ".md" and anchor not in anchors(target)):
                broken.append(f"{page.relative_to(SOURCE)}: {link}")
    assert not broken, "\n".join(broken)


def test_performance_figures_match_the_saved_results():
    run(sys.executable, SOURCE / "tests/bench/report", "--check")


def flags_that_etcd_rejects():
    """Returns the flags that etcd 3.4 does not know, except those that the flag table attributes to later releases."""
    entries = [entry for path in (SOURCE / "cmd/member/flags").glob("*.cc") for entry in flag_table.ENTRY.findall(path.read_text())]
    names = sorted(name for name, _, _, rest in entries if not flag_table.LEVEL.search(rest.rpartition('"')[2]))
    names.remove("listen-client-http-urls")  # Later patch releases of etcd 3.4 have this flag.
    # With --version, etcd parses its flags and exits.
    return [name for name in names if "provided but not defined" in run(etcd_program("etcd"), "--version", f"--{name}=", code=None).err]


def test_the_list_of_flags_that_only_truss_has_is_current():
    page, flags = SOURCE / "docs/reference/configuration.md", flags_that_etcd_rejects()
    assert "compat" in flags and "data-dir" not in flags
    listed = textwrap.fill(", ".join(f"`--{name}`" for name in flags), 140, break_on_hyphens=False)
    expected, count = re.subn(r"(?s)(?<=test_pages.py: begin -->\n).*?(?=<!-- end -->)", listed + "\n", page.read_text())
    if os.environ.get("TRUSS_REWRITE"):
        page.write_text(expected)
    assert count == 1 and page.read_text() == expected, "run TRUSS_REWRITE=1 ./scripts/e2e tests/e2e/manual/test_pages.py"


def test_no_page_has_more_than_2000_words():
    counts = {str(page.relative_to(SOURCE)): len(re.findall(r"\S*\w\S*", prose(page))) for page in [*MANUAL, SOURCE / "CHANGELOG.md"]}
    assert {page: count for page, count in counts.items() if count > 2000} == {}


def test_pages_that_the_programs_name_exist():
    sources = "".join(path.read_text() for top in ("libs", "cmd", "packaging") for path in files(SOURCE / top, ".cc", ".h", ".yml"))
    named = set(re.findall(r"docs/[\w/-]+\.md", re.sub(r'"\s+"', "", sources)))
    assert named and [name for name in named if not (SOURCE / name).exists()] == []


def test_the_index_lists_every_guide():
    assert {f"guides/{page.name}" for page in GUIDES.glob("*.md")} - set(local_links(SOURCE / "docs/README.md")) == set()


def test_no_guide_links_to_internals_or_decisions():
    links = [f"{page.name}: {link}" for page in GUIDES.glob("*.md") for link in local_links(page)]
    assert [link for link in links if re.search(r"\.\./(internals/|decisions/|architecture\.md)", link)] == []


def test_block_names_are_unique():
    counts = collections.Counter(block.name for page in MANUAL for block in blocks(page) if block.name)
    assert [name for name, count in counts.items() if count > 1] == []


def test_blocks_of_commands_have_names():
    unnamed = [f"{page.relative_to(SOURCE)}: {block.text}" for page in MANUAL for block in blocks(page)
               if not block.name and block.language in ("", "sh", "bash") and COMMAND.search(block.text)]
    assert not unnamed, "start these blocks with ```sh NAME, and run them in a test:\n" + "\n".join(unnamed)


def test_some_test_runs_each_block():
    """A test must mention the page. A Python test gives the block's name in quotes, and a shell script passes it to a function."""
    tests = {path: path.read_text() for path in files(SOURCE / "tests", ".py", ".sh")}
    unused = []
    for page in MANUAL:
        for name in (block.name for block in blocks(page) if block.language == "sh" and block.name):
            patterns = {".py": f'"{name}"', ".sh": rf"\b(block \S+|page|on_node)( [a-z-]+)* {name}(?![a-z-])|\[{name}\]="}
            if not any(page.stem in text and re.search(patterns[path.suffix], text) for path, text in tests.items()):
                unused.append(f"{page.relative_to(SOURCE)}: {name}")
    assert not unused, "no test runs these blocks:\n" + "\n".join(unused)


def test_troubleshooting_quotes_current_messages():
    sources = "".join(path.read_text() for top in ("libs", "cmd") for path in files(SOURCE / top, ".cc", ".h"))
    sources = re.sub(r'"\s+"', "", sources) + " ".join(os.strerror(number).lower() for number in range(1, 120))
    first_cells = re.findall(r"^\| (`[^|]+) \|", (GUIDES / "troubleshooting.md").read_text(), re.MULTILINE)
    quoted = re.findall(r"`([^`]+)`", " ".join(first_cells))
    assert quoted and [message for message in quoted if message not in sources] == []
