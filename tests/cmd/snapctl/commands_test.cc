#include "commands.h"

#include <doctest/doctest.h>

#include <sstream>

#include "../../libs/tools/snaptool/small_db.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/exit_code.h"

using namespace truss;
using snaptool_test::posix;

namespace {

/// A second goes by whenever somebody looks.
class LeapingClock final : public Clock {
 public:
  MonoTime now() const override { return at_ += std::chrono::seconds(1); }
  WallTime wall() const override { return {}; }

 private:
  mutable MonoTime at_{};
};

int snapctl_on(tool::Console console, const std::vector<std::string>& words,
               const std::function<void(Duration)>& wait = {}) {
  LeapingClock clock;
  const snapctl::Commands commands({posix, clock, 1, wait});
  return tool::run_tool(commands.root(), words, console);
}

struct Ended {
  int code = 0;
  std::string out;
  std::string err;
};

/// With standard error on a terminal.
Ended snapctl_run(const std::vector<std::string>& words,
                  const std::function<void(Duration)>& wait = {}) {
  std::ostringstream out, err;
  const int code = snapctl_on({out, err, false, true}, words, wait);
  return {code, out.str(), err.str()};
}

std::string small_snapshot() { return test_support::artefact_dir() + "/snapshot.db"; }

}  // namespace

TEST_CASE("-w is -o by etcdctl's names") {
  test_support::TempDir dir;
  const std::vector<std::string> status = {"status", small_snapshot()};
  const std::vector<std::string> restore = {"restore", small_snapshot(), "--dry-run", "--data-dir",
                                            dir / "new"};
  for (const auto& command : {status, restore}) {
    const auto with = [&](const std::string& option, const std::string& form) {
      std::vector<std::string> words = command;
      words.insert(words.end(), {option, form});
      return snapctl_run(words);
    };
    CHECK(with("-w", "simple").out == with("-o", "text").out);
    CHECK(with("-w", "json").out == with("-o", "json").out);
    CHECK(with("--write-out", "table").out == with("-o", "table").out);
    CHECK(with("-w", "fields").code == tool::kUsage);
  }
}

TEST_CASE("restore waits for who writes to the file, if told to") {
  test_support::TempDir dir;
  const std::string source = dir / "db";
  snaptool_test::write_file(source, snaptool_test::contents(small_snapshot()));
  std::unique_ptr<File> writer = posix.open(source, {.write = true}).value();
  REQUIRE(writer->try_lock(LockKind::kFlock, true));
  const std::vector<std::string> words = {"restore", source, "--data-dir", dir / "new"};
  const auto restore = [&](const std::string& timeout, const std::function<void(Duration)>& wait) {
    std::vector<std::string> all = words;
    all.insert(all.end(), {"--timeout", timeout});
    return snapctl_run(all, wait);
  };
  CHECK(snapctl_run(words).code == tool::kRefused);
  CHECK(restore("soon", {}).code == tool::kUsage);
  int waits = 0;
  CHECK(restore("10s", [&](Duration) { ++waits; }).code == tool::kRefused);
  CHECK(waits > 1);
  const Ended done = restore("10s", [&](Duration) { writer.reset(); });
  CHECK_MESSAGE(done.code == tool::kFine, done.err);
}

TEST_CASE("diff shows how far it has come while it compares, not on a line with what it prints") {
  const std::string file = small_snapshot();
  const std::vector<std::string> words = {"diff",    file,  file,      "--skip-hash-check",
                                          "--rev-a", "236", "--rev-b", "240"};
  const Ended apart = snapctl_run(words);
  CHECK(apart.code == tool::kFoundWrong);
  CHECK(apart.err.find("comparing: ") != std::string::npos);
  CHECK(apart.err.ends_with("\r\033[K"));

  std::ostringstream terminal;
  snapctl_on({terminal, terminal, true, true}, words);
  std::istringstream lines(terminal.str());
  std::size_t count = 0;
  for (std::string line; std::getline(lines, line); ++count) {
    const std::size_t wiped = line.rfind("\033[K");
    const std::string seen = wiped == std::string::npos ? line : line.substr(wiped + 3);
    CHECK(seen.find("comparing") == std::string::npos);
  }
  CHECK(count > 1);
}
