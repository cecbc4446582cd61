#pragma once

#include <optional>
#include <string>

#include "format/records.h"

namespace truss::archive {

/// A description of a cluster's whole state at the end of a segment. The HashKV value covers the
/// state up to its revision. The chain is a running digest of every archived revision since then.
struct StateCheckpoint {
  ClusterHash hash{};
  std::int64_t after = 0;  ///< The chain begins after this revision, which is at most the hash's.
  std::string chain{};

  /// Adds the content digest of the next revision to the chain.
  void extend(ByteView digest);
};

/// A reconnect fetches at most this many revisions again to check a state checkpoint.
inline constexpr std::int64_t kMaxChainedRevisions = 500'000;

std::string encode_state_checkpoint(const StateCheckpoint& state_checkpoint);
/// Returns nullopt for bytes that are not a state checkpoint.
std::optional<StateCheckpoint> decode_state_checkpoint(ByteView bytes);

}  // namespace truss::archive
