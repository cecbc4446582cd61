#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "truss/common/duration_counts.h"

namespace truss::server {

/// Histograms of the time that log entries took to apply, by operation. Thread: any.
class ApplyTimes {
 public:
  /// The operation names that etcd uses as metric labels.
  static constexpr auto kOps = std::to_array<std::string_view>({"Put",
                                                                "DeleteRange",
                                                                "Txn",
                                                                "Compaction",
                                                                "LeaseGrant",
                                                                "LeaseRevoke",
                                                                "LeaseCheckpoint",
                                                                "Alarm",
                                                                "ClusterVersionSet",
                                                                "ClusterMemberAttrSet",
                                                                "DowngradeInfoSet",
                                                                "AuthEnable",
                                                                "AuthDisable",
                                                                "Authenticate",
                                                                "AuthStatus",
                                                                "AuthUserAdd",
                                                                "AuthUserDelete",
                                                                "AuthUserGet",
                                                                "AuthUserChangePassword",
                                                                "AuthUserGrantRole",
                                                                "AuthUserRevokeRole",
                                                                "AuthUserList",
                                                                "AuthRoleList",
                                                                "AuthRoleAdd",
                                                                "AuthRoleDelete",
                                                                "AuthRoleGet",
                                                                "AuthRoleGrantPermission",
                                                                "AuthRoleRevokePermission"});
  struct Times {
    DurationCounts good{std::chrono::microseconds(100), 20};
    DurationCounts failed{std::chrono::microseconds(100), 20};
  };

  /// Records one duration. `op` is an index into kOps; an index beyond kOps is ignored.
  void add(std::size_t op, bool succeeded, Duration took) {
    if (op < times_.size()) (succeeded ? times_[op].good : times_[op].failed).add(took);
  }
  const Times& of(std::size_t op) const { return times_[op]; }

 private:
  std::array<Times, kOps.size()> times_;
};

}  // namespace truss::server
