#include <doctest/doctest.h>

#include <algorithm>

#include "corpus.h"
#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::walctl_test;

namespace {

const ModelLog& small_log() {
  static const ModelLog log = make_log(7, {.batches = 6,
                                           .segment_bytes = 700,
                                           .last_bytes = 1024,
                                           .snapshot_every = 4,
                                           .new_term = 0.3});
  return log;
}

/// Returns the type and the data of each record that a scan trusts.
auto good_records(const Files& files) {
  BareWal log(files);
  std::vector<std::pair<wal::RecordType, std::string>> records;
  const auto add = [&](const wal::inspect::ScannedRecord& scanned) {
    if (scanned.trust == wal::inspect::Trust::kGood)
      records.emplace_back(scanned.record.type, scanned.record.data);
  };
  const auto names = wal::inspect::segments_of(log.disk, "/wal").value();
  REQUIRE(wal::inspect::scan(log.disk, "/wal", names, {add, [](const auto&) {}, {}}));
  return records;
}

/// What a verdict may never do, and the verdict where the rules leave no choice.
void check(const Files& files, const Beside& beside, const std::string& what) {
  const Truth truth = truth_of(small_log(), files, beside);
  const auto evidence = evidence_of(files, beside);
  const auto judgement = waltool::judge(evidence);
  // The model counts a record of the wrong type as lost. A correction must yield the original log.
  if (std::ranges::any_of(evidence.faults, &waltool::Fault::corrected)) {
    CHECK_MESSAGE((good_records(files) == good_records(small_log().files)), what);
    CHECK_MESSAGE(judgement.verdict != waltool::Verdict::kClean, what);
    return;
  }
  const bool admits = judgement.verdict == waltool::Verdict::kLost ||
                      judgement.verdict == waltool::Verdict::kUnknown;
  if (truth.verdict == "LOST" && !admits) {
    CHECK_MESSAGE(admits, what, ": ", waltool::verdict_name(judgement.verdict), " though ",
                  text(truth));
  }
  const bool clean = judgement.verdict == waltool::Verdict::kClean;
  if (clean && (truth.verdict == "COVERED" || truth.verdict == "SAFE-TRIM")) {
    CHECK_MESSAGE(!clean, what, ": CLEAN though ", text(truth));
  }
}

}  // namespace

TEST_CASE("exhaustive: every bit of a small log, flipped") {
  const ModelLog& log = small_log();
  REQUIRE(log.names.size() >= 2);
  for (const Beside& beside : {Beside{true, log.commit / 2, 0}, Beside{false, 0, 0}}) {
    for (std::size_t segment = 0; segment < log.names.size(); ++segment) {
      const std::string& name = log.names[segment];
      const std::uint64_t bytes =
          std::min<std::uint64_t>(log.used_bytes(segment) + 16, log.files.at(name).size());
      for (std::uint64_t bit = test_support::rotated_offset(); bit < 8 * bytes;
           bit += test_support::usual_stride()) {
        Files files = log.files;
        char& byte = files[name][bit / 8];
        byte = static_cast<char>(static_cast<unsigned char>(byte) ^ (1U << bit % 8));
        check(files, beside,
              name + " offset " + std::to_string(bit / 8) + " bit " + std::to_string(bit % 8));
      }
    }
  }
}

TEST_CASE("exhaustive: every length that a segment may be cut to") {
  const ModelLog& log = small_log();
  for (const Beside& beside : {Beside{true, log.commit, log.commit / 2}, Beside{false, 0, 0}}) {
    for (const std::string& name : log.names) {
      for (std::size_t size = test_support::rotated_offset(); size < log.files.at(name).size();
           size += test_support::usual_stride()) {
        Files files = log.files;
        files[name].resize(size);
        check(files, beside, name + " cut to " + std::to_string(size));
      }
    }
  }
}
