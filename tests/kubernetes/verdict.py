"""Decides from the exit code and the output of the test program whether Kubernetes' tests have passed."""
import re


def tests(output: str, result: str) -> list[str]:
    """Returns the tests and subtests that ended with PASS, FAIL or SKIP."""
    return re.findall(rf"^ *--- {result}: (\S+) \(", output, re.MULTILINE)


def failure(code: int, output: str) -> str | None:
    """Returns why a run has failed, or None if it has passed. A run in which a test skips itself has failed."""
    if failed := tests(output, "FAIL"):
        return "failed: " + " ".join(failed)
    if skipped := tests(output, "SKIP"):
        return "unexpectedly skipped: " + " ".join(skipped)
    if code != 0:
        return f"the test program exited with {code}"
    return None if tests(output, "PASS") else "no test ran"
