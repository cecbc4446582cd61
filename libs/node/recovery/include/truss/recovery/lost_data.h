#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/file_system.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// Whether this member has ever published itself to the cluster, and therefore once had a WAL.
/// Initial members have names from the start, but have client URLs only after they have run.
inline bool has_run(const Member& member) { return !member.client_urls.empty(); }

/// Returns a one-line message for a member that lost its data, with the commands that replace it.
std::string lost_data_advice(const Settings& config, raft::NodeId id);

/// Returns one line that says how to start a new cluster from the data directory of a member that
/// was removed, for when that directory is the last copy of the data.
std::string last_copy_advice(const Settings& config);

/// Names the lost entries between `end` and the next of the `stranded` entries, or up to `last`.
std::string lost_entries_text(raft::Index end, std::span<const raft::Entry> stranded,
                              raft::Index last);
/// Says how to make a member serve again if no copy of its lost entries exists.
std::string give_up_advice(const Settings& config);

/// What a member knows about a loss of its data. The marker file stores it, so that a restart does
/// not forget it.
struct LostData {
  enum class Kind : std::uint8_t {
    /// The directory was bootstrapped by mistake, by a member that had run before. Its log is not
    /// part of the cluster's history, so the member refuses to start and needs a new ID.
    kWiped,
    /// The log may lack entries that the member acknowledged. The member does not campaign until it
    /// has caught up, and votes only for a candidate whose log has reached `required_end`.
    kBehind,
    /// The member considers itself the only voter, but an unknown member has its cluster ID. It
    /// does not lead while that lasts. `index` is 0 unless its log has forked from the cluster's.
    kContested,
  };

  bool has_required_end() const { return required_end.term != raft::Term(); }
  /// Whether `required_end` is the last entry that the member had. It then also knows its term and
  /// vote.
  bool is_exact() const { return required_end.index != raft::Index(); }

  Kind kind = Kind::kWiped;
  /// If is_exact(), the first leader that has changed the log since the loss. Otherwise the leader
  /// that has revealed the loss or has set `required_end`.
  raft::NodeId leader{};
  raft::Index index{};  ///< a vote for `leader` requires a log that reaches this index
  /// A log that is at least this up to date has every committed entry that the member has lost.
  raft::SnapshotMark required_end{};
};

/// Returns nullopt if there is no marker file. Errors: I/O errors.
Result<std::optional<LostData>> load_lost_data(FileSystem& files, const Settings& config);
/// Replaces the marker file atomically. The file is durable on return.
Result<> save_lost_data(FileSystem& files, const Settings& config, const LostData& loss);
/// Adds a loss in the WAL to the marker file. `required_end` is the last entry that the WAL had, or
/// empty if that is unknown. `stranded` are the intact entries after the first lost one, which are
/// saved next to the marker. Both files are durable on return.
Result<> record_lost_entries(FileSystem& files, const Settings& config,
                             raft::SnapshotMark required_end, std::vector<raft::Entry> stranded);
/// Returns the stranded entries that were saved for `required_end`, or none if they are unreadable.
std::vector<raft::Entry> load_stranded_entries(FileSystem& files, const Settings& config,
                                               raft::SnapshotMark required_end);
/// Removes the marker file and the stranded entries. The removal is durable on return.
Result<> clear_lost_data(FileSystem& files, const Settings& config);

}  // namespace truss::recovery
