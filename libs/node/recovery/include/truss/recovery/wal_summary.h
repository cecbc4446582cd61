#pragma once

#include "truss/cluster/member.h"
#include "truss/wal/summary.h"

/// Adds the meaning of etcd's requests to the summary of a WAL. Thread: one that may block.
namespace truss::recovery {

using wal::ConfChangeAt;

/// The groups of buckets that an entry can change, besides `key` and `meta`.
enum class Subject : std::uint8_t { kNone, kLeases, kAuth, kCluster };

/// The name and the client URLs that a member has published last.
struct PublishedAt {
  raft::Index index;
  cluster::Member member;
};

struct WalSummary : wal::LogSummary {
  std::map<raft::Index, Subject> subjects;  ///< of the entries in `readable`, if requested
  /// The last v2 request, or 0. Releases up to 3.5 write them for versions and members' addresses.
  raft::Index last_v2_request{};
  raft::Index last_v2_of_client{};  ///< the last v2 request of a client, such as 3.4's /health
  raft::Index last_v2_of_key{};     ///< the last v2 request of a client that names a key
  std::map<raft::NodeId, PublishedAt> published;
  std::map<std::string, raft::Index> versions;  ///< the last entry that sets each cluster version
};

/// Extends wal::summarize(). Finding the subjects requires decoding every entry. Errors: I/O.
Result<WalSummary> summarize_wal(FileSystem& files, const std::string& dir,
                                 const std::vector<wal::SegmentName>& names,
                                 wal::ScanOptions options, bool with_subjects);
/// Reads all segments, with their subjects. Errors: kNotFound if there is none; I/O.
Result<WalSummary> summarize_wal(FileSystem& files, const std::string& dir,
                                 std::optional<raft::Index> salvage_from = {});

/// Returns the last bootstrap entry of a cluster that was restored from a backup, or 0 if the
/// cluster began empty. The WAL of such a cluster begins with membership changes that are directly
/// followed by a SNAPSHOT record, and its keys came with the database.
raft::Index founded_through(const WalSummary& wal);

}  // namespace truss::recovery
