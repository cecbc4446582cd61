#include "write/source.h"

#include <algorithm>
#include <cstdio>
#include <deque>

#include "truss/client/error_kind.h"
#include "truss/client/server_bugs.h"
#include "truss/common/join.h"
#include "write/inbox.h"

namespace truss::archive {
namespace {

using client::ErrorKind;

/// This key is read only for the response header, so it need not exist.
constexpr ByteView kProbeKey("\0", 1);

constexpr std::size_t kLeaseRequestsInFlight = 128;

/// The responses that list leases, users, roles or permissions have their list in the same field.
constexpr auto kListResponseLayout = [](auto& items, auto& field) { field(2, items); };
constexpr auto kTimeToLiveLayout = [](auto& ttl, auto& field) { field(4, ttl); };

struct HashKvResponse {
  std::optional<std::int64_t> current_revision;
  std::uint32_t hash = 0;
  std::int64_t compact_revision = 0;
  std::int64_t hash_revision = 0;  ///< etcd 3.6 and later send it.
};
constexpr auto kHashKvLayout = [](auto& response, auto& field) {
  field(1, response.current_revision, kHeaderRevisionLayout);
  field(2, response.hash);
  field(3, response.compact_revision);
  field(4, response.hash_revision);
};

struct AuthStatusResponse {
  std::int64_t enabled = 0;
  std::int64_t revision = 0;
};
constexpr auto kAuthStatusLayout = [](auto& response, auto& field) {
  field(2, response.enabled);
  field(3, response.revision);
};

Result<std::vector<ByteView>> items_in(ByteView response) {
  return decode_response<std::vector<ByteView>>(response, kListResponseLayout);
}

std::string request_naming(ByteView name) {
  return encode_proto(std::optional(name), kSingleField);
}

}  // namespace

Unexpected undecodable_response() {
  return fail(Code::kInternal, "cannot decode a response from the member");
}

Unexpected differs_at(std::int64_t revision) {
  return fail(Code::kDataLoss, "the cluster was restored or replaced: its changes at revision " +
                                   std::to_string(revision) + " differ from the archived ones");
}

Result<> check_not_behind(const ObjectHeader& end, const Position& now) {
  const auto changed = [](const std::string& how) {
    return fail(Code::kDataLoss, "the cluster was restored or replaced: " + how);
  };
  const auto went_back = [&](const std::string& what, auto from, auto to) {
    return changed("its " + what + " went back from " + std::to_string(from) + " to " +
                   std::to_string(to));
  };
  if (now.cluster_id != end.cluster_id) return changed("it has another ID");
  if (now.revision < end.revision) return went_back("revision", end.revision, now.revision);
  if (now.raft_term < end.raft_term) return went_back("raft term", end.raft_term, now.raft_term);
  if (now.committed_index < end.raft_index)
    return went_back("raft index", end.raft_index, now.committed_index);
  return {};
}

Result<ClusterHash> hash_in(ByteView response) {
  TRUSS_ASSIGN(const auto in, decode_response<HashKvResponse>(response, kHashKvLayout));
  if (!in.current_revision) return undecodable_response();
  return ClusterHash{in.hash_revision > 0 ? in.hash_revision : *in.current_revision,
                     std::max<std::int64_t>(in.compact_revision, 0), in.hash};
}

Result<Position> Source::position() {
  if (!sentinel_) TRUSS_TRY(open_sentinel());
  TRUSS_ASSIGN(const client::RangeResult read, member_->range(kProbeKey, {}));
  TRUSS_ASSIGN(const client::Status status, member_->status());
  if (std::sscanf(status.version.c_str(), "%4d.%4d.%4d", &release_[0], &release_[1],
                  &release_[2]) != 3)
    release_ = {};
  return Position{read.header.cluster_id, read.header.revision, read.header.raft_term,
                  status.raft_applied_index,
                  std::max(status.raft_index, status.raft_applied_index)};
}

/// Opens the sentinel, an Election/Observe call that no proxy resumes, so a restore ends it.
Result<> Source::open_sentinel() {
  // One rejection can be transient, for example if a token has just expired.
  for (int attempt = 0; attempt < 2; ++attempt) {
    TRUSS_TRY(revision());  // This waits for the connection, which a stream does not.
    sentinel_.emplace(clock_, *member_);
    // Two more reads give a rejection time to arrive, because it takes about as long as one
    // linearizable read, however slow the cluster is.
    for (int read = 0; read < 2; ++read) TRUSS_TRY(revision());
    if (!sentinel_->is_refused()) return sentinel_->check();
  }
  return fail(Code::kInvalidArgument,
              "the endpoint refuses Election/Observe calls, as etcd's gRPC proxy does when "
              "authentication is enabled, so a restore behind it could go unnoticed; set "
              "--endpoints to the members' own addresses");
}

Result<Position> Source::revision() {
  TRUSS_ASSIGN(const client::RangeResult read, member_->range(kProbeKey, {}));
  return Position{read.header.cluster_id, read.header.revision, read.header.raft_term};
}

Result<bool> Source::has(std::int64_t revision) {
  const auto read = member_->range(kProbeKey, {}, 0, revision);
  if (read || client::failed_with(read, ErrorKind::kCompacted)) return read.has_value();
  return Unexpected(read.error());
}

/// Checks a key's state at a revision. Returns false if a compaction has removed the evidence.
Result<bool> Source::confirm(const Checkpoint& checkpoint) {
  auto read = member_->range(checkpoint.key, {}, 0, checkpoint.revision);
  if (client::failed_with(read, ErrorKind::kFutureRevision)) return differs_at(checkpoint.revision);
  // After a compaction, the key's current state is evidence only if it has not changed since.
  const bool compacted = client::failed_with(read, ErrorKind::kCompacted);
  if (compacted) read = member_->range(checkpoint.key, {});
  if (!read) return Unexpected(read.error());
  std::string digest;
  for (const client::KeyValue& kv : read->kvs) {
    if (compacted && kv.mod_revision > checkpoint.revision) return false;
    digest =
        put_digest({kv.key, kv.create_revision, kv.mod_revision, kv.version, kv.value, kv.lease},
                   Detail::kContent);
  }
  if (compacted && digest.empty()) return false;
  if (digest != checkpoint.digest) return differs_at(checkpoint.revision);
  return true;
}

bool Source::compaction_loses_deletions() const {
  return std::apply(client::omits_compacted_deletions, release_);
}

Result<std::vector<std::int64_t>> Source::lease_ids() {
  TRUSS_ASSIGN(const SharedBytes response, member_->call("/etcdserverpb.Lease/LeaseLeases", {}));
  TRUSS_ASSIGN(const auto leases, items_in(response.view()));
  std::vector<std::int64_t> ids;
  for (const ByteView lease : leases) {
    TRUSS_ASSIGN(ids.emplace_back(), decode_response<std::int64_t>(lease, kSingleField));
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

Result<> Source::lease_ttls(const std::vector<std::int64_t>& ids, MonoTime deadline,
                            LeaseTtls& out) {
  std::deque<Inbox> calls;
  for (std::size_t sent = 0, received = 0;; ++received, calls.pop_front()) {
    for (; sent < ids.size() && calls.size() < kLeaseRequestsInFlight && clock_.now() < deadline;
         ++sent) {
      const std::string request = encode_proto(ids[sent], kSingleField);
      calls.emplace_back(clock_, *member_, "/etcdserverpb.Lease/LeaseTimeToLive", request);
    }
    if (calls.empty()) return {};
    calls.front().wait(timeout_);
    TRUSS_ASSIGN(const auto response, calls.front().take());
    if (!response)
      return fail(Code::kDeadlineExceeded,
                  "the member did not respond to a LeaseTimeToLive request");
    TRUSS_ASSIGN(out[ids[received]],
                 decode_response<std::int64_t>(response->bytes.view(), kTimeToLiveLayout));
  }
}

Result<std::string> Source::members() {
  TRUSS_ASSIGN(const auto all, member_->members());
  std::vector<std::string> pairs;
  for (const client::Member& one : all)
    for (const std::string& url : one.peer_urls) pairs.push_back(one.name + "=" + url);
  return join_words(pairs, ",");
}

Result<> Source::check_serves_polls() {
  TRUSS_TRY(access());
  TRUSS_TRY(members());
  TRUSS_TRY(lease_ids());
  return {};
}

/// Returns two texts that change with the users and roles. The second reveals no names.
Result<Source::Access> Source::access() {
  // AuthStatus goes through the raft log, and crashes an etcd 3.4 member that applies it. Only a
  // member of 3.6 or later proves that the cluster has no such member.
  if (release_ >= Release{3, 6, 0}) {
    auto called = member_->call("/etcdserverpb.Auth/AuthStatus", {});
    if (!called && called.error().code == Code::kUnimplemented) {
      return fail(Code::kUnimplemented,
                  member_->endpoint() +
                      " does not serve AuthStatus, so it may be a proxy that is older than the "
                      "cluster; set --endpoints to the members' own addresses");
    }
    TRUSS_ASSIGN(const SharedBytes response, std::move(called));
    TRUSS_ASSIGN(const auto status,
                 decode_response<AuthStatusResponse>(response.view(), kAuthStatusLayout));
    const std::string counters =
        std::to_string(status.enabled) + " " + std::to_string(status.revision);
    return Access{counters, counters};
  }
  // On older releases, a read without a token shows whether authentication is enabled.
  const auto anonymous = member_->call("/etcdserverpb.KV/Range", request_naming(kProbeKey),
                                       client::Client::Token::kLeftOut);
  const bool rejected = !anonymous && (anonymous.error().code == Code::kPermissionDenied ||
                                       client::kind_of(anonymous.error()) == ErrorKind::kNoUser);
  if (!anonymous && !rejected) return Unexpected(anonymous.error());
  std::string out = rejected ? "on" : "off";
  TRUSS_TRY(describe_each("/etcdserverpb.Auth/UserList", "/etcdserverpb.Auth/UserGet", out));
  TRUSS_TRY(describe_each("/etcdserverpb.Auth/RoleList", "/etcdserverpb.Auth/RoleGet", out));
  return Access{out, (rejected ? "on, " : "off, ") + std::to_string(out.size())};
}

Result<> Source::describe_each(std::string_view list_path, std::string_view get_path,
                               std::string& out) {
  out += list_path;
  TRUSS_ASSIGN(const SharedBytes list, member_->call(list_path, {}));
  TRUSS_ASSIGN(auto names, items_in(list.view()));
  std::sort(names.begin(), names.end());
  for (const ByteView name : names) {
    out += request_naming(name);
    const auto response = member_->call(get_path, request_naming(name));
    if (client::failed_with(response, ErrorKind::kUserOrRoleNotFound))
      continue;  // It was just deleted.
    if (!response) return Unexpected(response.error());
    TRUSS_ASSIGN(const auto grants, items_in(response->view()));
    out += encode_proto(grants, kListResponseLayout);
  }
  return {};
}

}  // namespace truss::archive
