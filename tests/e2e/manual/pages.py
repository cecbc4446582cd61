"""Reads the Markdown pages of the repository: their fenced blocks, headings and links."""
import dataclasses
import functools
import re
import textwrap
from pathlib import Path

from harness.programs import SOURCE

GUIDES = SOURCE / "docs/guides"
MANUAL = [SOURCE / "README.md", *sorted((SOURCE / "docs").rglob("*.md"))]
FENCE = re.compile(r"^ *```(\S*) ?(\S*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)


@dataclasses.dataclass
class Block:
    """A block that starts with ```LANGUAGE NAME. `output` is the ```text block that directly follows it, if there is one."""

    page: Path
    language: str
    name: str
    text: str
    output: str | None


@functools.cache
def blocks(page):
    text, found = page.read_text(), []
    for fence in FENCE.finditer(text):
        following = FENCE.match(text, fence.end() + len("\n\n"))
        output = textwrap.dedent(following[3]) if following and following[1] == "text" else None
        found.append(Block(page, fence[1], fence[2], textwrap.dedent(fence[3]), output))
    return found


def block(name):
    """Returns the block with this name. Names are unique in the whole manual."""
    (found,) = [candidate for page in MANUAL for candidate in blocks(page) if candidate.name == name]
    return found


def prose(page):
    return FENCE.sub("", page.read_text())


def anchors(page):
    """Returns the anchors that GitHub generates for the page's headings."""
    found = []
    for heading in re.findall(r"^#+ +(.*)$", prose(page), re.MULTILINE):
        slug = re.sub(r"[^\w\- ]", "", re.sub(r"\]\([^)]*\)", "", heading).lower()).replace(" ", "-")
        found.append(slug)
    return {slug if count == 0 else f"{slug}-{count}" for slug in found for count in range(found.count(slug))}


def local_links(page):
    """Returns the targets of the links and images that refer to files of the repository."""
    targets = re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", prose(page)))
    return [target for target in targets if not re.match(r"[a-z]+:", target)]
