#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/bolttool/image.h"

namespace truss::bolttool {

/// What an etcd db says about itself, without a scan.
struct EtcdSummary {
  /// The newest, or the compacted one if larger. A corrupt page of the keys hides only this field.
  Result<std::int64_t> revision = 1;
  std::optional<std::int64_t> scheduled_compact;
  std::optional<std::int64_t> finished_compact;
  std::optional<std::uint64_t> consistent_index;
  std::optional<std::uint64_t> term;
  std::string storage_version;
  std::string cluster_version;
  std::vector<std::string> members;
  std::vector<std::string> removed_members;
};

/// nullopt unless the file has etcd's buckets `key` and `meta`. Errors: kCorruption.
Result<std::optional<EtcdSummary>> read_summary(const Image& image);

}  // namespace truss::bolttool
