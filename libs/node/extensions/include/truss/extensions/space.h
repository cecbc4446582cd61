#pragma once

#include <cstdint>
#include <string>

#include "truss/common/error.h"
#include "truss/raft/types.h"

/// The messages with which a member on a full disk asks for its leader's smaller database. Format:
/// two little-endian 64-bit integers. Errors of decode(): kInvalidArgument.
namespace truss::extensions {

inline constexpr const char* kSpaceExtension = "space";

struct SpaceRequest {
  raft::NodeId member{};
  std::uint64_t max_snapshot_bytes = 0;  ///< the largest snapshot that the member can receive

  std::string encode() const;
  static Result<SpaceRequest> decode(ByteView bytes);
};

struct SpaceResponse {
  std::uint64_t database_bytes = 0;
  bool sends_snapshot = false;

  std::string encode() const;
  static Result<SpaceResponse> decode(ByteView bytes);
};

}  // namespace truss::extensions
