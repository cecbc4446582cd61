#include "../../replica/sim_counter.h"
#include "truss/waltool/advice.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/input_kind.h"
#include "truss/waltool/judge.h"

namespace truss::waltool {
namespace {

/// A stopped replica that has purged segments and snapshots.
struct StoppedReplica : replica::SimCounters {
  explicit StoppedReplica(std::uint64_t seed = 1) : SimCounters(1, seed) {
    REQUIRE(run(30));
    for (std::uint64_t i = 0; i < 60 + seed % 8; ++i) {
      node.add();
      REQUIRE(run(1));
    }
    node.replica.reset();
  }

  std::vector<std::string> paths(ByteView suffix) {
    const std::vector<std::string> names = node.disk.list("/node").value();
    std::vector<std::string> out;
    for (const std::string& name : names)
      if (name.ends_with(suffix)) out.push_back("/node/" + name);
    return out;
  }

  void damage(ByteView suffix) {
    const std::vector<std::string> all = paths(suffix);
    const std::string& path = all.at(world.random.below(all.size()));
    const std::string bytes = read_file(node.disk, path, 1 << 20).value();
    const std::uint64_t at = world.random.below(bytes.find_last_not_of('\0') + 16);
    const auto file = node.disk.open(path, {.write = true}).value();
    const std::uint64_t kind = world.random.below(4);
    if (kind == 0) REQUIRE(file->truncate(at));
    if (kind == 1) REQUIRE(file->pwrite("?", at));
    if (kind == 2) REQUIRE(file->pwrite(std::string(512, '\0'), at / 512 * 512));
    if (kind == 3 && all.size() > 1) REQUIRE(node.disk.remove(path));
  }

  Evidence evidence() {
    return Directory(node.disk, locate(node.disk, "/node").value()).read().value();
  }

  replica::SimCounter& node = nodes.front();
};

TEST_CASE("replica: fsck predicts Replica::open(), and gives no advice for members") {
  std::map<Verdict, int> verdicts;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    StoppedReplica stopped(seed);
    for (std::uint64_t i = 0; i < seed % 3; ++i) stopped.damage(".snap");
    if (seed % 2 == 0) stopped.damage(".wal");
    if (seed % 5 == 0) stopped.damage("last-sync");
    const Evidence evidence = stopped.evidence();
    const Judgement judgement = judge(evidence);
    CAPTURE(judgement.refusal);
    ++verdicts[judgement.verdict];
    const std::string advice =
        advise(situation_of(stopped.node.disk, {"/node"}, evidence, judgement)).text();
    CHECK_MESSAGE(advice.find("member") == std::string::npos, advice);
    REQUIRE(evidence.replica);
    for (const IndexRange& lost : judgement.lost) CHECK(lost.first > evidence.replica->snapshot());
    if (!judgement.refusal.empty() && judgement.repair.kind == RepairKind::kTrim) {
      REQUIRE_FALSE(stopped.node.start());
      const auto tail = stopped.node.disk.open(evidence.segments.back().path, {.write = true});
      REQUIRE(tail.value()->truncate(judgement.repair.trim_offset));
    }
    CHECK(stopped.node.start().has_value() == (judgement.verdict <= Verdict::kSafeTrim));
  }
  CHECK(verdicts.size() == 4);  // A replica is never COVERED.
}

TEST_CASE_FIXTURE(StoppedReplica, "replica: its files are recognized, even without snapshots") {
  for (const std::string& path : {std::string("/node"), paths(".snap")[0], paths(".wal")[0]})
    CHECK(identify_input(node.disk, path).value().next == "walctl fsck /node");
  for (const std::string& path : paths(".snap")) REQUIRE(node.disk.remove(path));
  CHECK(judge(evidence()).refusal == "no intact .snap file matches the start of the WAL");
}

}  // namespace
}  // namespace truss::waltool
