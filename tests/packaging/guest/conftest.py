import pytest

pytest.register_assert_rewrite("harness", "guest")

from harness.plugin import *  # noqa: E402, F403  (pytest finds the hooks and fixtures by name)
