#include "truss/tool/next.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <sstream>

#include "truss/common/visible_text.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/command.h"
#include "truss/tool/exit_code.h"

using namespace truss;

namespace {

/// Returns the output of a command that is rejected with the result of `suggestion`.
std::string said(const std::function<Suggestion()>& suggestion,
                 const std::vector<std::string>& words, const std::string& message = "x exists") {
  std::ostringstream out;
  tool::Console console{out, out};
  bool force = false;
  std::string file, text;
  tool::Command root("boltctl", "test");
  tool::Command& plot = root.command("plot", "test");
  for (const char* names : {"-t,--to,--out", "--cacert", "--user", "--password", "--prefix,--key"})
    plot.option(names, "TEXT", "", &text);
  plot.argument("FILE", "a file", &file)
      .flag("--force", "replace it", &force)
      .run([&](tool::Console& c) {
        return tool::report_error(c, "boltctl",
                                  {Code::kFailedPrecondition, message, 0, suggestion()});
      });
  (void)tool::run_tool(root, words, console);
  return out.str();
}

}  // namespace

TEST_CASE("a retry is suggested only with an option that is accepted and has not been tried") {
  const auto exists = [] { return tool::retry_with({"--force"}); };
  CHECK(said(exists, {"plot", "my db"}) ==
        "boltctl: x exists\nnext: boltctl plot 'my db' --force\n");
  CHECK(said(exists, {"plot", "--", "-db"}).ends_with("\nnext: boltctl plot --force -- -db\n"));
  CHECK(said(exists, {"plot", "--force", "db"}).ends_with("\nnext: boltctl plot --help\n"));
  CHECK(said([] { return tool::retry_with({"--other"}); }, {"plot", "db"})
            .ends_with("\nnext: boltctl plot --help\n"));
}

TEST_CASE("a suggested option replaces the typed one in every spelling") {
  const auto elsewhere = [] { return tool::retry_with({"--to", "b"}); };
  CHECK(said(elsewhere, {"plot", "--to=a", "-t", "a", "--key", "--to", "--out", "a", "-ta", "db"})
            .ends_with("\nnext: boltctl plot --key --to db --to b\n"));
}

TEST_CASE("the text of a message never becomes a suggestion") {
  for (const char* name : {"keep--force.db", "a\nnext: rm a", "held by process 1"}) {
    CHECK(said([] { return Suggestion(); }, {"plot", "db"}, name)
              .ends_with("\nnext: boltctl plot --help\n"));
    CHECK(said(
              [] {
                return tool::suggest({"walctl", "fsck", "it's"});
              },
              {"plot", "db"},
              name) == "boltctl: " + visible_text(name) + "\nnext: walctl fsck 'it'\\''s'\n");
  }
  CHECK(tool::beside("/no/data/", ".new") == "/no/data.new");
}

TEST_CASE("a name that repeats an earlier suggestion remains text") {
  const auto remove = [] { return tool::suggest({"rm", "a"}); };
  CHECK(said(remove, {"plot", "db"}) == "boltctl: x exists\nnext: rm a\n");
  CHECK(said([] { return Suggestion(); }, {"plot", "db"}, "b\nnext: rm a") ==
        "boltctl: b\\nnext: rm a\nnext: boltctl plot --help\n");
}

TEST_CASE("an error keeps its first suggestion, whatever is added to its message") {
  Error error{Code::kUnavailable, "in use"};
  tool::add_suggestion(error, tool::suggest({"kill", "1"}));
  error.message += " by etcd";
  tool::add_suggestion(error, tool::suggest({"kill", "2"}));
  CHECK(tool::next_after(error) == "kill 1");
  CHECK(tool::message_of(error) == "in use by etcd");
}

TEST_CASE("a suggestion keeps the connection settings, but no password") {
  const auto other = [] { return tool::suggest(tool::with_connection({"snapctl", "get"})); };
  CHECK(said(other, {"plot", "--cacert", "ca", "db", "--user=me:secret", "--key", "prefix"})
            .ends_with("\nnext: snapctl get --cacert ca --user=me\n"));
  CHECK(said(other, {"plot", "db", "--user", "me", "--password", "secret"})
            .ends_with("\nnext: snapctl get --user me\n"));
}

TEST_CASE("a stop is suggested only for a file that is locked") {
  const test_support::TempDir dir;
  const std::string path = dir.path() + "/db";
  const int file = ::open(path.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
  CHECK(tool::suggest_stop(path).empty());
  REQUIRE(::flock(file, LOCK_EX) == 0);
  const std::string stop = tool::suggest_stop(path).command();
  CHECK((stop == "kill " + std::to_string(::getpid()) || stop.starts_with("systemctl stop ")));
  ::close(file);
}
