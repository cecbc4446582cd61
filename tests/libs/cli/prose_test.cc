#include "truss/tool/prose.h"

#include <doctest/doctest.h>

using truss::tool::wrap_line;

TEST_CASE("prose: only a terminal gets wrapped lines") {
  CHECK(wrap_line("one two three four", 0) == "one two three four\n");
  CHECK(wrap_line("one two three four", 10) == "one two\n  three\n  four\n");
  CHECK(wrap_line("  one /a/very/long/path", 10) == "  one\n    /a/very/long/path\n");
}

TEST_CASE("prose: a wrapped command can be pasted into a shell") {
  CHECK(wrap_line("it's `mv 'a b c' 'd'\\'' e' f` now", 12) ==
        "it's `mv \\\n  'a b c' \\\n  'd'\\'' e' \\\n  f` now\n");
}
