#include "write/source.h"

#include <algorithm>
#include <cstdio>
#include <deque>
#include <set>

#include "truss/archive/messages.pb.h"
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
/// A member logs each rejected login, so one is sent at most this often.
constexpr Duration kLoginProbeInterval = std::chrono::minutes(1);
constexpr Duration kVersionCheckInterval = std::chrono::seconds(10);
/// Between segments, listing the users and roles adds at most one raft entry in this time.
constexpr Duration kRestPerRaftEntry = std::chrono::milliseconds(200);

template <class Response>
Result<Response> parse_response(ByteView bytes) {
  Response response;
  if (!response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return undecodable_response();
  return response;
}

template <class Response>
Result<Response> call_for(client::Client& member, std::string_view path, ByteView request = {}) {
  TRUSS_ASSIGN(const SharedBytes response, member.call(path, request));
  return parse_response<Response>(response.view());
}

/// Appends the name and the grants of one user or role to `out`.
template <class Response, class Request>
Result<> describe_grants(client::Client& member, std::string_view path, const Request& request,
                         std::string& out) {
  const std::string name = request.SerializeAsString();
  out += name;
  Result<Response> grants = call_for<Response>(member, path, name);
  if (client::failed_with(grants, ErrorKind::kUserOrRoleNotFound))
    return {};  // It was just deleted.
  if (!grants) return Unexpected(grants.error());
  grants->clear_header();
  out += grants->SerializeAsString();
  return {};
}

/// Returns whether the user root exists.
Result<bool> describe_users(client::Client& member, const std::function<void()>& on_response,
                            std::string& out) {
  constexpr std::string_view kListPath = "/etcdserverpb.Auth/UserList";
  out += kListPath;
  TRUSS_ASSIGN(const auto list, call_for<pb::AuthUserListResponse>(member, kListPath));
  for (const std::string& name : std::set(list.users().begin(), list.users().end())) {
    on_response();
    pb::AuthUserGetRequest request;
    request.set_name(name);
    TRUSS_TRY(describe_grants<pb::AuthUserGetResponse>(member, "/etcdserverpb.Auth/UserGet",
                                                       request, out));
  }
  return std::ranges::count(list.users(), "root") > 0;
}

Result<> describe_roles(client::Client& member, const std::function<void()>& on_response,
                        std::string& out) {
  constexpr std::string_view kListPath = "/etcdserverpb.Auth/RoleList";
  out += kListPath;
  TRUSS_ASSIGN(const auto list, call_for<pb::AuthRoleListResponse>(member, kListPath));
  for (const std::string& name : std::set(list.roles().begin(), list.roles().end())) {
    on_response();
    pb::AuthRoleGetRequest request;
    request.set_role(name);
    TRUSS_TRY(describe_grants<pb::AuthRoleGetResponse>(member, "/etcdserverpb.Auth/RoleGet",
                                                       request, out));
  }
  return {};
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
  TRUSS_ASSIGN(const auto in, parse_response<pb::HashKVResponse>(response));
  if (!in.has_header()) return undecodable_response();
  // Only etcd 3.6 and later state the revision of the hash.
  return ClusterHash{in.hash_revision() > 0 ? in.hash_revision() : in.header().revision(),
                     std::max<std::int64_t>(in.compact_revision(), 0), in.hash()};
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
              "authentication is enabled and Truss's does with --namespace, so a restore behind it "
              "could go unnoticed; set --endpoints to the members' own addresses");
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
  TRUSS_ASSIGN(const auto list,
               call_for<pb::LeaseLeasesResponse>(*member_, "/etcdserverpb.Lease/LeaseLeases"));
  std::vector<std::int64_t> ids;
  for (const pb::LeaseStatus& lease : list.leases()) ids.push_back(lease.id());
  std::sort(ids.begin(), ids.end());
  return ids;
}

Result<> Source::lease_ttls(const std::vector<std::int64_t>& ids, MonoTime deadline,
                            LeaseTtls& out) {
  std::deque<Inbox> calls;
  for (std::size_t sent = 0, received = 0;; ++received, calls.pop_front()) {
    for (; sent < ids.size() && calls.size() < kLeaseRequestsInFlight && clock_.now() < deadline;
         ++sent) {
      pb::LeaseTimeToLiveRequest request;
      request.set_id(ids[sent]);
      calls.emplace_back(clock_, *member_, "/etcdserverpb.Lease/LeaseTimeToLive",
                         request.SerializeAsString());
    }
    if (calls.empty()) return {};
    calls.front().wait(timeout_);
    TRUSS_ASSIGN(const auto response, calls.front().take());
    if (!response)
      return fail(Code::kDeadlineExceeded,
                  "the member did not respond to a LeaseTimeToLive request");
    TRUSS_ASSIGN(const auto lease,
                 parse_response<pb::LeaseTimeToLiveResponse>(response->bytes.view()));
    out[ids[received]] = lease.grantedttl();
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
  TRUSS_TRY(members());
  TRUSS_TRY(lease_ids());
  return {};
}

/// AuthStatus goes through the raft log, and crashes an etcd 3.4 member that applies it. A member
/// of 3.6 or later cannot share a cluster with one, but a member of 3.5 does during an upgrade.
Result<bool> Source::auth_status_is_safe() {
  if (release_ >= Release{3, 6, 0} || release_ < Release{3, 5, 0})
    return release_ >= Release{3, 6, 0};
  if (clock_.now() < next_version_check_) return all_have_auth_status_;
  // The default action, VALIDATE, changes nothing. With the target 3.4, it succeeds only if the
  // cluster version is 3.5 and no downgrade has begun.
  constexpr auto kValidateLayout = [](auto& target, auto& field) { field(2, target); };
  const auto valid = member_->call("/etcdserverpb.Maintenance/Downgrade",
                                   encode_proto(std::string("3.4.0"), kValidateLayout));
  if (!valid) {
    const Code code = valid.error().code;
    const bool refused = code == Code::kInvalidArgument || code == Code::kFailedPrecondition ||
                         code == Code::kUnimplemented;
    if (!refused || client::kind_of(valid.error()) != ErrorKind::kOther)
      return Unexpected(valid.error());
  }
  next_version_check_ = clock_.now() + kVersionCheckInterval;
  all_have_auth_status_ = valid.has_value();
  return all_have_auth_status_;
}

Result<bool> Source::access_is_due() {
  if (clock_.now() >= next_listing_) return true;
  TRUSS_ASSIGN(const bool enabled, auth_is_enabled());
  return enabled != was_enabled_;
}

/// Returns two texts that change with the users and roles. The second reveals no names.
Result<Source::Access> Source::access(const std::function<void()>& on_response) {
  TRUSS_ASSIGN(const bool has_auth_status, auth_status_is_safe());
  if (has_auth_status) {
    auto called = call_for<pb::AuthStatusResponse>(*member_, "/etcdserverpb.Auth/AuthStatus");
    if (!called && called.error().code == Code::kUnimplemented) {
      return fail(Code::kUnimplemented,
                  member_->endpoint() +
                      " does not serve AuthStatus, so it may be a proxy that is older than the "
                      "cluster; set --endpoints to the members' own addresses");
    }
    TRUSS_ASSIGN(const auto status, std::move(called));
    const std::string counters = auth_status_text(status.enabled(), status.authrevision());
    return Access{counters, counters};
  }
  std::string grants;
  int raft_entries = 2;  // The two lists, and one for each of their names.
  const auto count = [&] {
    ++raft_entries;
    on_response();
  };
  TRUSS_ASSIGN(const bool has_root, describe_users(*member_, count, grants));
  TRUSS_TRY(describe_roles(*member_, count, grants));
  // Authentication cannot be enabled without the user root.
  TRUSS_ASSIGN(const bool enabled, has_root ? auth_is_enabled() : Result<bool>(false));
  was_enabled_ = enabled;
  next_listing_ = clock_.now() + raft_entries * kRestPerRaftEntry;
  const std::string out = (enabled ? "on" : "off") + grants;
  return Access{out, (enabled ? "on, " : "off, ") + std::to_string(out.size())};
}

/// Finds out without a raft entry whether authentication is enabled.
Result<bool> Source::auth_is_enabled() {
  pb::RangeRequest probe;
  probe.set_key(std::string(kProbeKey));
  const auto anonymous = member_->call("/etcdserverpb.KV/Range", probe.SerializeAsString(),
                                       client::Client::Token::kLeftOut);
  if (!anonymous && (anonymous.error().code == Code::kPermissionDenied ||
                     client::kind_of(anonymous.error()) == ErrorKind::kNoUser))
    return true;
  if (!anonymous) return Unexpected(anonymous.error());
  // A client certificate authenticates that read too. The error of an empty login then decides.
  if (clock_.now() < enabled_until_) return true;
  const auto login =
      member_->call("/etcdserverpb.Auth/Authenticate", {}, client::Client::Token::kLeftOut);
  if (client::failed_with(login, ErrorKind::kAuthNotEnabled)) return false;
  if (!login && login.error().code != Code::kInvalidArgument) return Unexpected(login.error());
  enabled_until_ = clock_.now() + kLoginProbeInterval;
  return true;
}

}  // namespace truss::archive
