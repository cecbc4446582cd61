"""Runs the command lines of a scenario, and collects the facts of each."""
import re
import shlex
import shutil
from string import Template

from e2e.releases.behavior import effects
from e2e.releases.behavior.facts import documents, exact_values, row_count, shape
from harness import BIN, run


def expand(*patterns):
    """Yields the lines that the patterns stand for: `get {a|b} {|-n}` is `get a`, `get a -n`, `get b` and `get b -n`."""
    for pattern in patterns:
        if choice := re.search(r"\{([^{}]*)\}", pattern):
            yield from expand(*(pattern[:choice.start()] + option + pattern[choice.end():] for option in choice[1].split("|")))
        else:
            yield " ".join(pattern.split())


class Observer:
    """Collects `cases`, which maps the name of each case to its facts. The name of a command's case is its command line.

    With `reader`, the facts include all values and the written files. The programs in that directory decode those files.
    """

    def __init__(self, lab, reader=None):
        self.lab, self.reader = lab, reader
        self.cases = {}
        self.unsupported = set()  # These cases use a command or flag that the programs do not have.
        self.variables = {}  # Command lines refer to whatever differs between runs as $NAME.
        self.dir = self._new_directory()

    def note(self, case, facts):
        assert case not in self.cases, f"two cases have the name {case}"
        self.cases[case] = facts

    def run(self, line, cwd=None):
        """Runs a tool with JSON output, and returns the result."""
        program, *words = shlex.split(Template(line).substitute(self.variables), comments=True)
        result = run(BIN / program, *words, "-o", "json", cwd=cwd or self.dir, code=None, umask=0o022)
        if result.code == 2 and re.search(f"no such (option|command)|unexpected argument: {words[0]}\n", result.err):
            self.unsupported.add(line)
        return result

    def reads(self, *patterns):
        """Observes commands that change no file, and always print the same."""
        for line in expand(*patterns):
            self.note(line, self._facts(self.run(line)))

    def writes(self, *patterns):
        """Observes commands that write files. Each gets its own copy of the inputs that it names."""
        for line in expand(*patterns):
            scratch = self._new_directory()
            if inputs := [path for path in self.dir.iterdir() if path.name in line.split()]:
                run("cp", "-a", *inputs, scratch)
            before = self.reader and effects.digests(scratch)
            facts = self._facts(self.run(line, scratch))
            self.note(line, facts | (effects.on_files(scratch, before, self.reader) if self.reader else {}))
            shutil.rmtree(scratch)

    def varies(self, *patterns, enumerated=r"\.kind", ignored=None):
        """Observes commands whose values depend on the time or the machine. See shape() for the options."""
        for line in expand(*patterns):
            result = self.run(line)
            self.note(line, {"exit": {str(result.code)}} | shape(self._documents(result), enumerated, ignored))

    def _facts(self, result):
        roots = self._documents(result)
        facts = {"exit": {str(result.code)}} | shape(roots)
        if roots:
            facts["rows"] = {str(row_count(roots))}
        return facts | exact_values(roots) if self.reader else facts

    def _documents(self, result):
        """Parses the output, with variables in place of this run's addresses and directories."""
        text = result.out
        for name, value in self.variables.items():
            text = text.replace(value, f"${name}")
        return documents(re.sub(rf"{re.escape(str(self.dir.parent))}/work-\d+", "$PWD", text))

    def _new_directory(self):
        directory = self.lab.unique_path("work", in_memory=True).resolve()
        directory.mkdir()
        return directory
