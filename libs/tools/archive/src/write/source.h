#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "format/records.h"
#include "truss/client/client.h"

namespace truss::archive {

/// Where a cluster stands, as its quorum confirms.
struct Position {
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;
  std::uint64_t raft_term = 0;
  std::uint64_t applied_index = 0;
  std::uint64_t committed_index = 0;
};

/// The questions that an archiver puts to the member it follows.
/// *Errors:* the member's; kInternal for an answer that doesn't decode. *Thread:* one.
class Source {
 public:
  explicit Source(client::Client& member) : member_(member) {}
  client::Client& member() { return member_; }

  /// Before any other question: it also learns the member's release.
  Result<Position> position();
  /// Whether keys can still be read as of `revision` >= 1.
  Result<bool> has(std::int64_t revision);
  /// etcd before 3.4.34 and 3.5.16 forgets the deletions of the very revision that it compacts at,
  /// and lets a watcher pass over them without a word.
  bool compaction_loses_deletions() const;

  /// Ascending.
  Result<std::vector<std::int64_t>> lease_ids();
  /// Seconds that it was granted for; 0 if it is gone.
  Result<std::int64_t> lease_ttl(std::int64_t id);
  /// `NAME=PEER_URL,…`
  Result<std::string> members();
  /// Bytes that change when users, roles or the switch of authentication do.
  Result<std::string> access();

 private:
  using Release = std::array<int, 3>;
  Result<> describe_each(std::string_view list_path, std::string_view get_path, std::string& out);

  client::Client& member_;
  Release release_{};
};

/// The number in `field` of a message; 0 if it isn't there. *Errors:* kInternal.
Result<std::int64_t> number_in(ByteView message, std::uint32_t field);
/// Of a HashKVResponse about the newest revision. *Errors:* kInternal.
Result<ClusterHash> hash_in(ByteView response);
/// kInternal.
Unexpected undecodable_answer();

}  // namespace truss::archive
