#pragma once

#include <functional>
#include <optional>
#include <set>

#include "state/this_member.h"
#include "truss/recovery/corrupt_pages.h"
#include "truss/recovery/database_rebuild.h"

namespace truss::server {

/// Repairs the database of a running member. From the report of a corrupt page until the repair,
/// the member has the fault kCorruption, so it turns clients away and hands over leadership. It
/// keeps voting and storing entries, but applies none while the new file is written.
///
/// The repair rebuilds the database at the member's own applied index. If that fails, the process
/// ends or restarts, because a start has more options (see startup_repair.h). Executor: that of the
/// PeerRpcService.
class OnlineRepair {
 public:
  /// The process ends after this many failed attempts that an unreachable peer cannot explain.
  static constexpr int kMaxAttempts = 5;

  struct Dependencies {
    ThisMember& member;
    PeerRpcService& peer_rpc;
    mvcc::Backend& backend;
    mvcc::Store& store;
    /// Runs the task once no entry is being applied. None is applied until `resume` is called.
    std::function<void(Task paused)> pause;
    /// If `replaced` is true, the store has switched to a new file.
    std::function<void(bool replaced)> resume;
  };
  explicit OnlineRepair(Dependencies dependencies);

  /// Thread: any.
  void report(const bolt::Corruption& corruption);

 private:
  bool persists(const bolt::Corruption& corruption) const;
  void note(const bolt::Corruption& corruption);
  void attempt();
  void pause_and_pin(PeerOffers offers);
  void rebuild(Result<std::shared_ptr<DatabaseView>> view, PeerOffers offers);
  void rebuilt(DatabaseRebuild::Outcome outcome, std::size_t unreachable);
  void install(const std::string& records_by_source, const std::string& kept);
  void retry(const std::string& why);
  void finish();
  void give_up(const std::string& why) const;
  RepairPeers peers() const;

  const Dependencies p_;
  ThisMember& member_;
  Executor& executor_;
  Quarantine quarantine_;
  std::vector<bolt::Corruption> corrupt_;  ///< not empty while a repair is due
  std::set<std::uint64_t> unconfirmed_;    ///< other pages that were reported meanwhile
  int attempts_ = 0;         ///< attempts since the first report; they determine the pause
  int futile_attempts_ = 0;  ///< attempts that found no good copy, or failed with EIO
  std::string last_failure_;
};

}  // namespace truss::server
