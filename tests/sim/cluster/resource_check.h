#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/raft/types.h"
#include "truss/server/config.h"

namespace truss::simulator {

/// Checks that a fault makes no member use the network, memory or a disk without bound. Each
/// function returns the bound that was exceeded, as the rest of a sentence about the member.
class ResourceCheck {
 public:
  /// What the check needs to know about a member at one moment.
  struct Sample {
    int incarnation = 0;
    bool leads = false;
    bool cannot_store = false;  ///< the member reports a hung WAL or a full disk
    raft::Index committed{};
    raft::Index applied{};
    std::uint64_t queued_bytes = 0;
    std::vector<std::string> snap_files{};  ///< the names in member/snap
  };

  explicit ResourceCheck(const server::Config& settings) : settings_(settings) {}

  /// Checks the memory and the files of the member at `url`. Call it about once a second.
  std::optional<std::string> observe(const std::string& url, Sample sample);
  /// Checks the bytes that a leader sends to the member at `url`. Call it for each message that the
  /// network delivers. New entries are free, but repeated entries and snapshots have a budget.
  std::optional<std::string> observe(const std::string& url, const raft::Message& message,
                                     bool from_etcd, MonoTime now);
  /// Records that the member's WAL works again, which its last sample cannot show yet. Like etcd,
  /// it now answers all the heartbeats that an etcd leader has sent in the meantime.
  void record_recovery(const std::string& url) { samples_[url].cannot_store = false; }

 private:
  /// The messages that one leader has sent to one member.
  struct Traffic {
    raft::Index last_start;  ///< the index before the entries of the last append
    double debt = 0;         ///< the repeats that time has not paid off yet
    std::uint64_t repeated_bytes = 0;
    MonoTime paid_until;
  };

  const server::Config& settings_;
  std::map<std::string, Sample> samples_;
  std::map<std::string, int> growths_;  ///< the samples in a row with a queue beyond its limit
  std::map<std::pair<std::string, raft::Term>, Traffic> traffic_;
};

}  // namespace truss::simulator
