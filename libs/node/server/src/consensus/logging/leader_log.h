#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "state/this_member.h"
#include "truss/raft/status.h"

namespace truss::server {

/// Logs each leader with its term, why a leader was lost, why this member still has none, and when
/// a lost quorum is restored. It also counts the leader changes that nobody asked for. It only
/// observes raft.
///
/// The field `etcd-message` holds the sentence that etcd logs for the same event, so that a search
/// for that sentence finds exactly one line.
///
/// Executor: raft.
class LeaderLog {
 public:
  /// A member that still has no leader logs that again after this time.
  static constexpr Duration kReminderInterval = std::chrono::minutes(5);

  LeaderLog(const ThisMember& member, LiveStatus& status) : member_(member), status_(status) {}

  /// Call it with each message before raft steps it. Only two types of messages cost any work.
  void on_message(const raft::Message& message) {
    using enum raft::MessageType;
    if (message.type == kVote || message.type == kTimeoutNow) record_campaign(message);
  }
  /// Call it whenever raft's soft state has changed.
  void on_status(const raft::BasicStatus& status, MonoTime now);
  /// Call it once per election timeout.
  void check(const raft::Status& status, MonoTime now);

 private:
  struct Leadership {
    raft::NodeId leader;
    raft::Term term;

    friend bool operator==(const Leadership&, const Leadership&) = default;
  };
  enum class Cause : std::uint8_t {
    kUnknown,
    kTransfer,
    kRemoval,
    kDisconnected,
    kSilence,
    kNoQuorum,
    kSteppedDown,  ///< this member was the leader, and gave up
  };
  /// A period without a leader.
  struct Outage {
    MonoTime since;
    bool lost_quorum = false;            ///< the log has reported that the quorum is lost
    std::vector<std::string> missing{};  ///< the unreachable voters at the last check
    std::optional<std::vector<std::string>> logged{};  ///< `missing` at the last warning
    MonoTime logged_at{};
  };

  /// `leader` is how the sentence refers to the leader that was lost.
  static std::string cause_text(Cause cause, const std::string& leader);
  void record_campaign(const raft::Message& message);
  Cause cause_of_loss(const raft::BasicStatus& status) const;
  void log_loss(const raft::BasicStatus& status);
  void log_leader(const Leadership& elected, MonoTime now);
  void end_outage(MonoTime now);
  bool is_connected(raft::NodeId id) const;
  bool reaches_quorum() const;
  std::string etcd_message(const std::string& event, raft::Term term) const;

  const ThisMember& member_;
  LiveStatus& status_;
  Leadership last_;  // the current leader, or the last one
  bool has_leader_ = false;
  Cause cause_ = Cause::kUnknown;  // why `last_` was lost
  Leadership transfer_;            // the result that the latest transfer aims at
  raft::Term election_term_;       // of the latest vote request that no transfer has caused
  std::optional<Outage> outage_;
};

}  // namespace truss::server
