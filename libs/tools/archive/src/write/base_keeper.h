#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "truss/common/executor.h"
#include "write/base.h"
#include "write/context.h"

namespace truss::archive {

/// Decides when a base is due, stores it on a thread of its own so that segments don't wait, and
/// then removes what has run out. *Thread:* the archiver's.
class BaseKeeper {
 public:
  explicit BaseKeeper(Context& context) : context_(context) {}

  /// The archive was read: `base` leads to its end.
  void found(const Head& base);
  /// The next base is the first of a timeline, for this reason.
  void want_first(std::string reason) { first_reason_ = std::move(reason); }
  /// Why a base should be taken behind the segment `end`; "" if none should.
  std::string reason_for_base(const Head& end);
  /// Begins to store the base that reason_for_base() asked for.
  void store(std::unique_ptr<SnapshotCopy> copy, Head head);
  /// It couldn't be taken. Each failure doubles the time to the next try, which costs the cluster.
  void failed(const Error& error);

 private:
  Result<> store_patiently(const Head& head);
  void remove_old();
  void look_for_newest();

  Context& context_;
  std::string first_reason_ = "its timeline had none";
  std::uint64_t asked_ = 0;  ///< for a reason: once for each segment
  std::atomic<bool> busy_{false};
  // While busy_, these are the thread's.
  std::unique_ptr<SnapshotCopy> copy_;
  std::optional<Head> newest_;
  Duration backoff_{};
  MonoTime not_before_;
  Thread thread_;
};

}  // namespace truss::archive
