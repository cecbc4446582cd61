#pragma once

#include <functional>
#include <string>
#include <vector>

#include "truss/raft/types.h"
#include "truss/recovery/settings.h"
#include "truss/recovery/table.h"

/// Makes an existing data directory usable, or predicts that. One loop inspects the directory,
/// looks up the recovery table, carries out one action, and begins again. Each action is atomic and
/// all decisions come from the files, so a start after a crash continues where the crash has
/// stopped. Thread: one that may block.
namespace truss::recovery {

class PeerRpcService;
struct OpenPlan;

/// How the caller starts on a directory that seems usable. Only loading the database verifies all
/// of it, so a failure is one more input for the table, and both steps can run again after a
/// repair. A step that fails must leave the files closed.
struct StartSteps {
  std::function<Result<>(OpenPlan)> open;
  std::function<Result<>()> load{};  ///< optional; kCorruption means that records are undecodable
};

/// Repairs the directory until `steps` succeed. It may wait for peers.
/// Errors: one line that says why the member refuses to start, and what to do; I/O.
Result<> recover_and_start(const Settings& config, const Services& env, PeerRpcService& peer_rpc,
                           const StartSteps& steps);

/// What a member would do if it were started on a data directory.
struct StartForecast {
  enum class Outcome : std::uint8_t {
    kStarts,            ///< it starts without a repair
    kRepairs,           ///< it repairs the directory from its own files, loses nothing, and starts
    kStartsIncomplete,  ///< it starts without its last writes
    kNeedsPeers,        ///< it serves only after other members have supplied what it lacks
    kRefuses,
  };

  Outcome outcome = Outcome::kRefuses;
  std::vector<Case> cases{};  ///< the rows of the recovery table that apply, in order; never empty
  std::string detail{};       ///< what is missing, or the member's error message
  /// After a repair, the last entry of the repaired directory. With Case::kNoCopy, the last entry
  /// that giving up the lost ones keeps, or 0 if a salvage of the database keeps more.
  raft::Index last_index{};
  bool opens = false;  ///< the member can open the files as they are
};

/// Predicts the start on an existing directory, and changes nothing. It verifies the whole database
/// and holds the entries since the last snapshot in memory, as a starting member does.
/// \param undecodable  the caller has found that the newest database transaction cannot be loaded
StartForecast forecast_start(const Settings& config, const Services& env, bool undecodable);

/// Carries out the repairs of a forecast with the outcome kRepairs. Contacts no peer.
/// Errors: the member's reason to refuse the directory; I/O.
/// Durability: each repair is atomic, and is on disk when the function returns.
Result<> repair_data_dir(const Settings& config, const Services& env, bool undecodable);

}  // namespace truss::recovery
