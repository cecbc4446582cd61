#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/raft/types.h"

/// The messages with which a leader begins a comparison of the members' data, and tells a member
/// the result. Format: protobuf.
namespace truss::extensions {

/// The request is empty, and the response is a DataReport.
inline constexpr const char* kDataReportExtension = "data-report";
/// The request is a DataVerdict, and the response is empty.
inline constexpr const char* kDataVerdictExtension = "data-verdict";

struct DataReport {
  raft::NodeId member{};
  std::uint64_t serial = 0;  ///< identifies this report among all reports of the member
  bool is_isolated = false;  ///< the member has been told that its data differs
  /// The last applied entry, and the revision that the store had after it. Both are 0 if unknown.
  raft::Index applied{};
  std::int64_t revision = 0;

  std::string encode() const;
  /// Returns nullopt if the bytes are malformed.
  static std::optional<DataReport> decode(ByteView bytes);
};

struct DataVerdict {
  raft::NodeId leader{};
  std::uint64_t serial = 0;   ///< of the member's report with which the comparison began
  bool differs = false;       ///< otherwise, the member belongs to the identical majority
  std::int64_t revision = 0;  ///< the revision at which the keys were compared

  std::string encode() const;
  /// Returns nullopt if the bytes are malformed.
  static std::optional<DataVerdict> decode(ByteView bytes);
};

}  // namespace truss::extensions
