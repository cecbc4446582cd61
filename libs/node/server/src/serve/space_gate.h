#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "admission/quota_queue.h"
#include "serve/write_request.h"
#include "state/this_member.h"
#include "truss/apply/alarms.h"
#include "truss/apply/quota.h"

namespace truss::server {

/// Keeps writes out of the log if the disk or the quota has no space for them, and raises the
/// NOSPACE alarm. Each admit*() function returns true if the write may proceed now. Otherwise the
/// gate has taken the write, and either rejects it or passes it on later.
///
/// Thread: any. A write that has waited continues on the thread that ends its wait.
class SpaceGate {
 public:
  struct Dependencies {
    ThisMember& member;
    const Alarms& alarms;
    const Quota& quota;
    Kv& kv;  ///< for linearizable reads, and to propose the alarm
    std::function<Error(MonoTime since)> timeout_error;
    std::function<void(WriteRequest&)> resume;  ///< continues a write that admit() has delayed
    std::function<void(WriteRequest&)> resume_encoded;  ///< the same for admit_under_alarm()
  };
  explicit SpaceGate(Dependencies dependencies) : p_(std::move(dependencies)) {}

  /// Checks the writes in flight, the disk and the quota. A member that is stopping admits nothing.
  bool admit(WriteRequest& write) { return claim_quota(write) && check_space(write); }
  /// Checks the NOSPACE alarm. The write must be encoded, because an excessive size takes
  /// precedence.
  bool admit_under_alarm(WriteRequest& write);

  /// Raises NOSPACE for this member because an applied write has exceeded the quota. A member that
  /// shrinks its file automatically does so only if it is still full after catching up.
  void on_quota_exceeded();

 private:
  bool claim_quota(WriteRequest& write);
  bool check_space(WriteRequest& write);
  bool fits_quota(const WriteRequest& write) const;
  void reject_unless_outdated(WriteRequest& write);
  void reject_over_quota(WriteRequest& write);
  void raise_alarm(Task done);

  const Dependencies p_;
  ThisMember& member_ = p_.member;
  std::atomic<bool> confirming_{false};  ///< on_quota_exceeded() is catching up
  std::atomic<bool> raising_{false};     ///< the alarm has been proposed
  const std::shared_ptr<QuotaQueue> quota_queue_ = std::make_shared<QuotaQueue>(
      [this] { return p_.quota.headroom(); }, member_.config.max_unapplied_bytes());
};

}  // namespace truss::server
