#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>

#include "truss/proto/raft_internal.pb.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/exit_code.h"
#include "truss/wal/segment.h"
#include "truss/wal/wal.h"
#include "walctl.h"

using namespace truss;
using walctl_test::Run;
using walctl_test::run;

namespace {

/// A log that its own writer appends to, cut into segments of some ten entries.
class LiveLog {
 public:
  LiveLog()
      : wal_(wal::Wal::create(files_, process_, dir_ / "wal",
                              wal::encode_identity({raft::NodeId(1), 2}),
                              {.segment_bytes = 800, .sync_record = false})
                 .value()) {}

  std::string dir() const { return dir_ / "wal"; }
  std::size_t segments() { return wal::list_segments(files_, dir()).value().size(); }

  void put(const std::string& key) {
    etcdserverpb::InternalRaftRequest request;
    request.mutable_header()->set_id(8);
    request.mutable_put()->set_key(key);
    append(request.SerializeAsString());
  }
  /// What a new leader begins with: touches no key.
  void empty() { append(""); }

 private:
  void append(const std::string& data) {
    ++last_;
    const raft::Entry entry{raft::Term(1), raft::Index(last_), raft::EntryType::kNormal,
                            SharedBytes::copy(data)};
    wal_->save({raft::Term(1), raft::NodeId(1), raft::Index(last_ - 1)}, {&entry, 1});
  }

  test_support::TempDir dir_;
  PosixFileSystem files_;
  SystemProcess process_;
  std::unique_ptr<wal::Wal> wal_;
  std::uint64_t last_ = 0;
};

using Steps = std::vector<std::function<void()>>;

/// Runs `walctl log -f` with these words, takes one step after the other whenever it waits, and
/// interrupts it behind the last. Returns what it printed before the first step and after each.
std::vector<std::string> follow(std::vector<std::string> words, const Steps& steps) {
  words.insert(words.begin(), {"log", "-f"});
  std::vector<std::string> printed;
  std::ostringstream out;
  std::ostringstream err;
  const auto wait = [&](Duration) {
    printed.push_back(out.str());
    out.str("");
    if (printed.size() > steps.size()) return void(std::raise(SIGINT));
    steps[printed.size() - 1]();
  };
  tool::Console console{out, err};
  const walctl::Commands commands(walctl_test::environment(wait));
  CHECK(tool::run_tool(commands.root(), words, console) == tool::kInterrupted);
  CHECK_MESSAGE(err.str().empty(), err.str());
  return printed;
}

std::string put_line(std::uint64_t index, const std::string& key) {
  return "1\t" + std::to_string(index) + "\tnorm\tput \"" + key + "\" 0 B\n";
}

/// As -f prints it, which does not say what is not committed yet.
std::string unmarked(std::string text) {
  const std::string mark = "\t(not known to be committed)";
  const std::size_t at = text.find(mark);
  return at == std::string::npos ? text : text.erase(at, mark.size());
}

using Printed = std::vector<std::string>;

}  // namespace

TEST_CASE(
    "log --from-rev: what was written from a revision on, with --prefix what was below the "
    "prefix") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  // Revision 266 is the last put of `multi`; five of another key follow.
  const Run multi = run({"log", "--prefix", "mul", "--from-rev", "265", dir});
  CHECK(multi.out == "2\t286\tnorm\tput \"multi\" 3 B\n2\t287\tnorm\tput \"multi\" 3 B\n");
  CHECK(run({"log", "--prefix", "multi", "--from-rev", "267", dir}).out.empty());
  CHECK(std::ranges::count(run({"log", "--from-rev", "265", dir}).out, '\n') == 7);
  const Run compacted = run({"log", "--from-rev", "60", dir});
  CHECK(compacted.code == tool::kFine);
  CHECK(compacted.out.substr(compacted.out.find('\n') + 1) ==
        run({"log", "--from-rev", "61", dir}).out);
  CHECK(run({"log", "--from-rev", "272", dir}).code == tool::kUsage);
  CHECK(run({"log", "--from-rev", "265", dir + "/member/wal"}).code == tool::kFine);
}

TEST_CASE("log -f: prints what touches keys as it is appended, also in the next segments") {
  LiveLog log;
  log.empty();
  log.put("a");
  std::string many;
  const auto put_many = [&] {
    for (std::uint64_t index = 6; log.segments() < 4; ++index) {
      log.put("key");
      many += put_line(index, "key");
    }
  };
  const Printed printed = follow({log.dir()}, {[&] { log.put("b"); }, [&] { log.empty(); },
                                               [&] { log.put("c"); }, put_many, [] {}});
  CHECK(printed == Printed{put_line(2, "a"), put_line(3, "b"), "", put_line(5, "c"), many, ""});
}

TEST_CASE("log -f: only keys with the prefix, from the entry asked for") {
  LiveLog log;
  for (int i = 0; log.segments() < 3; ++i) log.put(i % 2 == 0 ? "even" : "odd");
  const std::string old =
      unmarked(run({"log", "--prefix", "odd", "--from-index", "4", log.dir()}).out);
  REQUIRE(old.starts_with(put_line(4, "odd")));
  const Printed printed = follow({"--prefix", "odd", "--from-index", "4", log.dir()},
                                 {[&] { log.put("even"); }, [&] { log.put("odd/1"); }});
  REQUIRE(printed.size() == 3);
  CHECK(printed[0] == old);
  CHECK(printed[1].empty());
  CHECK(printed[2].ends_with("put \"odd/1\" 0 B\n"));
}

TEST_CASE("log -f: begins with the entry that made a revision, as without -f") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  const std::string from = unmarked(run({"log", "--from-rev", "100", dir}).out);
  CHECK(from.size() < run({"log", dir}).out.size());
  CHECK(follow({"--from-rev", "100", dir}, {}) == Printed{from});
  CHECK(run({"log", "-f", "--from-rev", "1000000", dir}).code == tool::kUsage);
}

TEST_CASE("log -f: takes no table, which would need an end") {
  const std::string dir = test_support::unpacked("single.tar.xz") + "/s1.etcd";
  const Run refused = run({"log", "-f", "-o", "table", dir});
  CHECK(refused.code == tool::kUsage);
  CHECK(refused.out.empty());
}
