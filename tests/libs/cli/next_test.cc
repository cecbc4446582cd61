#include "truss/tool/next.h"

#include <doctest/doctest.h>

#include <sstream>

#include "truss/tool/command.h"
#include "truss/tool/exit_code.h"

using namespace truss;

namespace {

/// Returns the output of a command that fails with the given error.
std::string said(const Error& error, const std::vector<std::string>& words) {
  std::ostringstream out;
  tool::Console console{out, out};
  bool force = false;
  std::string file;
  tool::Command root("boltctl", "test");
  root.command("plot", "test")
      .argument("FILE", "a file", &file)
      .flag("--force", "replace it", &force)
      .run([&](tool::Console& c) { return tool::report_error(c, "boltctl", error); });
  (void)tool::run_tool(root, words, console);
  return out.str();
}

}  // namespace

TEST_CASE("the suggestion is the typed command plus the flag that the error mentions") {
  const Error there{Code::kFailedPrecondition, "x is there already: --force replaces it"};
  CHECK(said(there, {"plot", "my db"}) ==
        "boltctl: x is there already: --force replaces it\nnext: boltctl plot 'my db' --force\n");
  CHECK(said(there, {"plot", "--force", "db"}).ends_with("\nnext: boltctl plot --help\n"));
  CHECK(said({Code::kInvalidArgument, "--force needs a file"}, {"plot", "db"}).find("next:") ==
        std::string::npos);
}

TEST_CASE("an error's own suggestion is used, and a stop is suggested only on request") {
  const Error brought{Code::kCorruption,
                      "db is damaged" + tool::next_line({"walctl", "fsck", "it's here"})};
  CHECK(said(brought, {"plot", "db"}) ==
        "boltctl: db is damaged\nnext: walctl fsck 'it'\\''s here'\n");
  Error held{Code::kUnavailable, "db: in use, held by process 999999999 (etcd)"};
  CHECK(said(held, {"plot", "db"}).ends_with("\nnext: boltctl plot --help\n"));
  held.message += tool::next_line_to_stop(held.message);
  CHECK(said(held, {"plot", "db"}).ends_with("\nnext: kill 999999999\n"));
  CHECK(tool::beside("/no/data/", ".new") == "/no/data.new");
  const Error odd{Code::kCorruption, "not a plot"};
  CHECK(said(odd, {"plot", "db"}) == "boltctl: not a plot\nnext: boltctl plot --help\n");
}
