#pragma once

#include <optional>
#include <string>

#include "format/fingerprint.h"
#include "truss/archive/catalog.h"
#include "truss/bolt/bolt.h"

namespace truss::archive {

/// Samples a database up to `revision`, for the header of its base backup. *Errors:* kCorruption.
Result<Fingerprint> fingerprint_of(bolt::DB& db, std::int64_t revision, Detail detail);

/// A cluster that cannot continue the archive's last timeline (history), and would begin a new one.
struct Candidate {
  bolt::DB& db;  ///< Its snapshot.
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;
  std::optional<RestoreMarker> marker{};
  /// Its ID, counters or revisions contradict the archive's end. Otherwise the end merely could not
  /// be compared, for example after a compaction.
  bool diverged = false;
  /// This process has seen the archived cluster at the same endpoints.
  bool at_known_endpoints = false;
  Key key{};           ///< The archiver's public key, with which release 0.3 salted its digests.
  std::string site{};  ///< A digest of the archiver's host name and --endpoints.
  bool reproduces_end = false;  ///< Its watch has delivered the last archived revisions again.
  /// It was seen empty, and its raft log is long enough to have produced all of its revisions.
  bool may_be_rebuilt = false;
};

/// Decides whether a candidate is the archived cluster or was restored from it. The evidence is a
/// RestoreMarker, or records that the candidate shares with the fingerprints of the last timeline
/// or of the timelines from which that one descends.
/// Returns: why the candidate is a different cluster, or "" if it is accepted.
/// \param end  the archive's last readable segment
/// *Errors:* kCorruption of the snapshot.
Result<std::string> check_lineage(const Catalog& catalog, const ObjectHeader& end,
                                  const Candidate& candidate);

/// Marks `first` as the start of a timeline that automatically succeeds the one that ends with
/// `end`.
/// \param reproduces_end  see Candidate. If false, retention keeps the last backup of the old
/// timeline even after further timelines have begun.
void succeed(ObjectHeader& first, const ObjectHeader& end, bool reproduces_end);

}  // namespace truss::archive
