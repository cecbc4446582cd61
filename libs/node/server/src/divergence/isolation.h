#pragma once

#include <cstdint>
#include <string>

#include "state/this_member.h"
#include "truss/extensions/divergence.h"
#include "truss/mvcc/store.h"
#include "truss/recovery/peer_rpc_service.h"

namespace truss::server {

/// This member's side of the leader's comparisons. It reports the member's state, and carries out
/// the verdict. A member that differs from an identical majority is isolated: Health::is_isolated()
/// makes it turn clients away, refuse to lead and donate no data, and the marker file
/// `member/divergent` keeps that state across restarts. The member still votes and replicates.
///
/// Invariants:
/// - A verdict counts only if it comes from the member's leader and names the member's latest
///   report. A restart or a snapshot from the leader voids all earlier reports.
/// - Agreement ends the isolation only at a revision that includes the difference.
///
/// Executor: that of the PeerRpcService. Any thread may call the public functions, except start().
class Isolation {
 public:
  struct Dependencies {
    ThisMember& member;
    PeerRpcService& peer_rpc;
    Executor& apply_executor;
    const mvcc::Backend& backend;
    const mvcc::Store& store;
  };
  explicit Isolation(Dependencies dependencies);

  /// Isolates the member if its directory has a marker, and starts to serve the leader's requests.
  /// It removes the marker of another member, and any marker if `has_new_data`. Call it before raft
  /// starts. Errors: that removal has failed.
  Result<> start(bool has_new_data);
  /// `done` runs on any thread and must only post.
  void report(absl::AnyInvocable<void(DataReport)> done);
  void accept(const DataVerdict& verdict);
  /// Ends the isolation, because a snapshot from the leader has replaced the database.
  void record_new_database();

 private:
  void serve_extensions();
  void isolate(std::int64_t revision);
  void save_marker();
  Result<> remove_marker();
  void release(std::string_view reason);
  std::string marker_text() const;

  const Dependencies p_;
  ThisMember& member_;
  Executor& executor_;
  std::uint64_t serial_;           ///< of the only report to which a verdict may refer
  std::int64_t differs_at_ = 0;    ///< a revision that includes the difference
  bool has_saved_marker_ = false;  ///< the marker of the current isolation is durable
};

}  // namespace truss::server
