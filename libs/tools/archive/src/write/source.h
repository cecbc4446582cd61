#pragma once

#include <absl/container/btree_map.h>

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "format/fingerprint.h"
#include "format/records.h"
#include "truss/client/client.h"
#include "truss/common/message.h"
#include "write/sentinel.h"

namespace truss::archive {

/// A cluster's progress, as a linearizable read confirms it.
struct Position {
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;
  std::uint64_t raft_term = 0;
  std::uint64_t applied_index = 0;
  std::uint64_t committed_index = 0;
};

/// A fact about a history that one read can check: the state of a key at a revision.
struct Checkpoint {
  std::int64_t revision = 0;
  std::string key;
  std::string digest;  ///< The key's put_digest(), or "" if the key does not exist.
};

/// The granted TTL in seconds of each lease, or 0 if the lease does not exist.
using LeaseTtls = absl::btree_map<std::int64_t, std::int64_t>;

/// The requests that an archiver sends to an endpoint. All reads are linearizable, which also keeps
/// a proxy from answering them from its cache. `clock` is borrowed.
/// *Errors:* the member's; kInternal for a response that cannot be decoded. *Thread:* one.
class Source {
 public:
  Source(const Clock& clock, std::unique_ptr<client::Client> member, Duration timeout)
      : clock_(clock), member_(std::move(member)), timeout_(timeout) {}
  client::Client& member() { return *member_; }

  /// Call this first, because it also finds out the member's release and opens the sentinel, a call
  /// whose end reveals a restart. *Errors:* kInvalidArgument if the endpoint refuses that call.
  Result<Position> position();
  /// Requires a successful position().
  const Sentinel& sentinel() const { return *sentinel_; }
  /// Like position(), but with one request, and without the raft indexes.
  Result<Position> revision();
  /// Returns whether keys can still be read at `revision` >= 1.
  Result<bool> has(std::int64_t revision);
  /// Returns true if the cluster confirms a checkpoint, and false if compaction has removed the
  /// evidence. *Errors:* kDataLoss if the cluster contradicts the checkpoint.
  Result<bool> confirm(const Checkpoint& checkpoint);
  /// etcd before 3.4.36 and 3.5.18 drops the deletions of the revision that it compacts at, and a
  /// watch that starts at that revision silently misses them.
  bool compaction_loses_deletions() const;

  /// Returns the IDs of all leases, ascending.
  Result<std::vector<std::int64_t>> lease_ids();
  /// Adds the TTLs of `ids` to `out`, with many requests in flight. Starts no request after
  /// `deadline`.
  Result<> lease_ttls(const std::vector<std::int64_t>& ids, MonoTime deadline, LeaseTtls& out);
  /// Returns the members as `NAME=PEER_URL,…`.
  Result<std::string> members();

  struct Access {
    std::string content;   ///< Changes when users, roles or the authentication switch change.
    std::string metadata;  ///< Usually changes too, but reveals no names.
  };
  /// Reads the authentication settings. That can take many requests, between which it calls
  /// `on_response`.
  Result<Access> access(const std::function<void()>& on_response = [] {});
  /// Returns whether access() is worth its raft entries now, although no segment needs it. That is
  /// so if it has rested for long enough, or if authentication was switched on or off.
  Result<bool> access_is_due();
  /// Checks that the endpoint serves members() and lease_ids().
  Result<> check_serves_polls();

 private:
  using Release = std::array<int, 3>;
  Result<> open_sentinel();
  Result<bool> auth_status_is_safe();
  Result<bool> auth_is_enabled();

  const Clock& clock_;
  const std::unique_ptr<client::Client> member_;
  const Duration timeout_;
  Release release_{};
  std::optional<Sentinel> sentinel_;
  bool all_have_auth_status_ = false;
  MonoTime next_version_check_;
  bool was_enabled_ = false;  ///< The result of the last access() without AuthStatus.
  MonoTime next_listing_;     ///< Until then, listing the users and roles again is not due.
  MonoTime enabled_until_;  ///< Until then, a rejected login shows that authentication is enabled.
};

/// Checks that a cluster has not gone back since the segment `end`. A restore with the same names
/// and token keeps the cluster ID, but restarts the raft log. *Errors:* kDataLoss.
Result<> check_not_behind(const ObjectHeader& end, const Position& now);

/// Returns the kDataLoss error for a revision that differs between the cluster and the archive.
Unexpected differs_at(std::int64_t revision);

/// Decodes a HashKVResponse about the current revision. *Errors:* kInternal.
Result<ClusterHash> hash_in(ByteView response);
/// Returns the kInternal error for a response that cannot be decoded.
Unexpected undecodable_response();

/// Decodes a message of the etcd API. *Errors:* kInternal.
template <class T, class Layout>
Result<T> decode_response(ByteView bytes, const Layout& layout) {
  if (auto message = decode_proto<T>(bytes, layout)) return *std::move(message);
  return undecodable_response();
}
/// The revision in a ResponseHeader.
inline constexpr auto kHeaderRevisionLayout = [](auto& revision, auto& field) {
  field(3, revision);
};

}  // namespace truss::archive
