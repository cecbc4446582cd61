#pragma once

#include <optional>
#include <vector>

#include "truss/bolt/verify.h"

namespace truss::bolt {

/// Verifies a file with large reads in the order of its offsets, so that scattered pages cost no
/// more operations than consecutive ones. It needs no transaction between its steps.
///
/// It lists the checksums that the branch pages hold, and then compares the file with that list.
/// A page that differs may have been freed and reused since, so a second walk verifies those that
/// are still in the tree. Together, this covers every page that is in the tree from the first step
/// to the last. Buckets inside buckets may be skipped. The list takes 8 bytes for each page.
///
/// Thread: one at a time.
class SequentialVerifier {
 public:
  struct Step {
    std::vector<Corruption> corrupt;
    std::uint64_t reads = 0;  ///< an estimate of the reads that can have reached the device
    std::uint64_t bytes = 0;
  };

  /// Does a few reads. `tx` is the newest state. `cached` and `disk` are descriptors of its file:
  /// the tree is walked through the former, and verified through the latter (see verify_some()).
  Step step(const Tx& tx, File& cached, File& disk);
  bool done() const { return phase_ == Phase::kDone; }

 private:
  enum class Phase : std::uint8_t { kList, kCompare, kRecheck, kDone };

  /// A page whose overflow pages have not all been read yet.
  struct OpenPage {
    std::uint64_t id = 0;
    std::uint64_t last = 0;
    std::uint32_t crc = 0;
  };

  Step list(const Tx& tx, File& cached);
  Step compare(std::uint64_t page_size, File& disk);
  void compare_page(std::uint64_t id, ByteView bytes);
  Step recheck(const Tx& tx, File& cached, File& disk);
  std::uint64_t first_unverified(std::uint64_t from) const;

  Phase phase_ = Phase::kList;
  VerifyPosition position_;
  std::vector<std::optional<std::uint32_t>> unverified_;  ///< expected checksums, by page ID
  std::uint64_t next_page_ = 0;
  std::optional<OpenPage> open_;
};

}  // namespace truss::bolt
