#pragma once

#include <future>
#include <optional>
#include <utility>
#include <vector>

#include "truss/common/await.h"
#include "truss/recovery/commit_check.h"
#include "truss/recovery/history_comparison.h"
#include "truss/recovery/record_sources.h"
#include "truss/recovery/startup_repair.h"
#include "truss/recovery/wal_coverage.h"

namespace truss::recovery {

/// Runs `begin` on the executor of `peer_rpc`, and waits until it has called its argument.
template <class T, class Begin>
T wait_for(PeerRpcService& peer_rpc, Begin begin) {
  std::promise<T> promise;
  auto future = promise.get_future();
  peer_rpc.executor().post([&begin, promise = std::move(promise)]() mutable {
    begin([result = std::move(promise)](T value) mutable { result.set_value(std::move(value)); });
  });
  return await(peer_rpc.executor(), std::move(future));
}

/// Keeps the repair at startup from taking records of another history. That repair runs before the
/// member meets a leader, and would otherwise overwrite the only copy of lost writes. The evidence
/// is the committed part of the WAL, and the intact records of the corrupt database.
/// Thread: the one that starts the server.
class SourceCheck {
 public:
  /// All arguments are borrowed.
  SourceCheck(const DatabaseFault& fault, const WalCoverage& coverage, const Settings& config,
              const Services& env, PeerRpcService& peer_rpc);

  /// Whether this member's files show that `source` belongs to another history. Asks no peer about
  /// its log.
  bool rejects(const RecordSource& source);
  /// Whether a download may be used. Errors: kFailedPrecondition if it shows lost writes, and its
  /// peer has a quorum. The marker file is then written, because the peer may soon compact the
  /// evidence.
  Result<bool> accepts_download(const RecordSource& source);

  /// Removes the offers that belong to another history, and those whose peers do not respond now.
  /// Errors: kFailedPrecondition if the peer of such a history has a quorum, so that this member
  /// must not start. If the cluster has lost writes, the marker file is then written, and the peers
  /// are notified.
  Result<> filter(PeerOffers& offers);

  /// Whether any source has belonged to another history.
  bool found_fork() const { return found_fork_; }

 private:
  struct Finding {
    commit_check::Response response{};
    std::optional<raft::Index> conflict{};  ///< a committed entry that the peer contradicts
    HistoryMatch records{};                 ///< empty if the logs have shown the conflict
  };
  struct Write {
    raft::Index index;
    std::uint32_t checksum = 0;
  };

  bool contradicts(const DatabaseState& state) const;
  Result<Finding> examine(const RecordSource& source);
  Result<commit_check::Response> ask(const Member& peer, raft::Index index);
  std::optional<Write> last_write_through(raft::Index index);
  HistoryMatch match_records(const RecordSource& source);
  History history_of_peer(const RecordSource& source);
  Unexpected stop(const Finding& finding);

  const DatabaseFault& fault_;
  const WalCoverage& coverage_;
  const Settings& config_;
  const Services& env_;
  PeerRpcService& peer_rpc_;
  const commit_check::CommittedLog log_;
  std::optional<std::vector<Write>> writes_;  ///< the clients' committed requests, by index
  BucketPosition equal_at_leader_{};          ///< the newest record that a leader has confirmed
  bool found_fork_ = false;
  bool peer_read_failed_ = false;  ///< in the last comparison of records
};

}  // namespace truss::recovery
