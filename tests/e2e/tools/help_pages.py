"""Reads the commands, options and examples of the four tools from their --help-all."""
import functools
import re

from harness import BIN, run

TOOLS = ("walctl", "snapctl", "boltctl", "peerbench")


def section(page, title):
    found = re.search(rf"^{title}\n((?: .*\n)+)", page, re.MULTILINE)
    return found[1] if found else ""


@functools.cache
def pages():
    """Returns the help of every command, by names such as `boltctl surgery copy-page`."""
    found, waiting = {}, [[tool] for tool in TOOLS]
    for words in waiting:
        page = found[" ".join(words)] = run(BIN / words[0], *words[1:], "--help-all").out
        waiting += [[*words, name] for name in re.findall(r"^  (\S+)", section(page, "COMMANDS"), re.MULTILINE)]
    return found


def accepts(tool, *words):
    """Tells whether a tool knows these commands and options, even as hidden aliases. The command does not run."""
    spelled = [f"{word}=1" if word.startswith("--") else word for word in words]
    return "no such option: --end-of-probe" in run(BIN / tool, *spelled, "--end-of-probe", code=2).err


def examples():
    joined = [re.sub(r"\\\n +", "", section(page, "EXAMPLES")) for page in pages().values()]
    return sorted({line for text in joined for line in re.findall(r"^    (.*)", text, re.MULTILINE)})


def options(page):
    """Returns the name of the value of each listed option. It is empty for a flag."""
    return dict(re.findall(r"^  (?:-\w, )?(--[\w-]+)(?: (\S+))?", page, re.MULTILINE))
