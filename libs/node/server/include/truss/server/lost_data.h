#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "truss/common/file_system.h"
#include "truss/server/config.h"

namespace truss::server {

/// Whether this member has ever published itself to the cluster, and therefore once had a WAL.
/// Initial members have names from the start, but have client URLs only after they have run.
inline bool has_run(const Member& member) { return !member.client_urls.empty(); }

/// Returns a one-line message for a member that lost its data, with the commands that replace it.
std::string lost_data_advice(const Config& config, raft::NodeId id);

/// Returns one line that says how to start a new cluster from the data directory of a member that
/// was removed, for when that directory is the last copy of the data.
std::string last_copy_advice(const Config& config);

/// What a member knows about a loss of its data. The marker file stores it, so that a restart does
/// not forget it.
struct LostData {
  enum class Kind : std::uint8_t {
    /// The directory was bootstrapped by mistake, by a member that had run before. Its log is not
    /// part of the cluster's history, so the member refuses to start and needs a new ID.
    kWiped,
    /// The log may lack entries that the member acknowledged. The member follows a leader, but does
    /// not campaign until it has caught up, and votes only for `leader`.
    kBehind,
  };
  Kind kind = Kind::kWiped;
  raft::NodeId leader{};  ///< the last member that was seen leading since the loss, if any
  raft::Index index{};    ///< the member is known to have acknowledged the entries up to here
};

/// Returns the path of the marker file.
std::string lost_data_mark(const Config& config);
/// Returns nullopt if there is no marker file. Errors: I/O errors.
Result<std::optional<LostData>> load_lost_data(FileSystem& files, const Config& config);
/// Replaces the marker file atomically. The file is durable on return.
Result<> save_lost_data(FileSystem& files, const Config& config, const LostData& loss);
/// Removes the marker file, if there is one. The removal is durable on return.
Result<> clear_lost_data(FileSystem& files, const Config& config);

}  // namespace truss::server
