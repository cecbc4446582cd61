#include "write/source.h"

#include <algorithm>
#include <cstdio>

namespace truss::archive {
namespace {

/// Read for the answer's header, whether or not there is such a key.
constexpr ByteView kProbeKey("\0", 1);

/// Each occurrence of a field of bytes.
Result<std::vector<ByteView>> all_in(ByteView message, std::uint32_t field) {
  std::vector<ByteView> out;
  FieldReader in(message);
  while (in.next()) {
    if (in.field() == field) out.push_back(in.bytes());
  }
  if (!in.ok()) return undecodable_answer();
  return out;
}

std::string request_naming(ByteView name) {
  std::string request;
  PbWriter(request).put_bytes(1, name);
  return request;
}

}  // namespace

Unexpected undecodable_answer() {
  return fail(Code::kInternal, "an answer of the member doesn't decode");
}

Result<std::int64_t> number_in(ByteView message, std::uint32_t field) {
  std::int64_t number = 0;
  FieldReader in(message);
  while (in.next()) {
    if (in.field() == field) number = in.int64();
  }
  if (!in.ok()) return undecodable_answer();
  return number;
}

Result<ClusterHash> hash_in(ByteView response) {
  TRUSS_ASSIGN(const auto headers, all_in(response, 1));
  if (headers.empty()) return undecodable_answer();
  TRUSS_ASSIGN(const std::int64_t current, number_in(headers.back(), 3));
  TRUSS_ASSIGN(const std::int64_t hash, number_in(response, 2));
  TRUSS_ASSIGN(const std::int64_t compacted, number_in(response, 3));
  TRUSS_ASSIGN(const std::int64_t hashed, number_in(response, 4));  // since 3.6
  return ClusterHash{hashed > 0 ? hashed : current, std::max<std::int64_t>(compacted, 0),
                     static_cast<std::uint32_t>(hash)};
}

Result<Position> Source::position() {
  TRUSS_ASSIGN(const client::RangeResult read, member_.range(kProbeKey, {}));
  TRUSS_ASSIGN(const client::Status status, member_.status());
  if (std::sscanf(status.version.c_str(), "%4d.%4d.%4d", &release_[0], &release_[1],
                  &release_[2]) != 3)
    release_ = {};
  return Position{read.header.cluster_id, read.header.revision, read.header.raft_term,
                  status.raft_applied_index,
                  std::max(status.raft_index, status.raft_applied_index)};
}

Result<bool> Source::has(std::int64_t revision) {
  const auto read = member_.range(kProbeKey, {}, 0, revision, true);
  if (read || read.error().message.ends_with("has been compacted")) return read.has_value();
  return Unexpected(read.error());
}

bool Source::compaction_loses_deletions() const {
  return release_ < Release{3, 4, 34} ||
         (release_ >= Release{3, 5, 0} && release_ < Release{3, 5, 16});
}

Result<std::vector<std::int64_t>> Source::lease_ids() {
  TRUSS_ASSIGN(const SharedBytes answer, member_.call("/etcdserverpb.Lease/LeaseLeases", {}));
  TRUSS_ASSIGN(const auto leases, all_in(answer.view(), 2));
  std::vector<std::int64_t> ids;
  for (const ByteView lease : leases) {
    TRUSS_ASSIGN(ids.emplace_back(), number_in(lease, 1));
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

Result<std::int64_t> Source::lease_ttl(std::int64_t id) {
  std::string request;
  PbWriter(request).put_varint(1, static_cast<std::uint64_t>(id));
  TRUSS_ASSIGN(const SharedBytes answer,
               member_.call("/etcdserverpb.Lease/LeaseTimeToLive", request));
  return number_in(answer.view(), 4);
}

Result<std::string> Source::members() {
  TRUSS_ASSIGN(const auto all, member_.members());
  std::string text;
  for (const client::Member& one : all) {
    for (const std::string& url : one.peer_urls)
      text += (text.empty() ? "" : ",") + one.name + "=" + url;
  }
  return text;
}

Result<std::string> Source::access() {
  // Caution: AuthStatus goes through the log, and ends a member of 3.4 that meets it there. Only a
  // member of 3.6 proves that the cluster has none.
  if (release_ >= Release{3, 6, 0}) {
    TRUSS_ASSIGN(const SharedBytes answer, member_.call("/etcdserverpb.Auth/AuthStatus", {}));
    TRUSS_ASSIGN(const std::int64_t enabled, number_in(answer.view(), 2));
    TRUSS_ASSIGN(const std::int64_t revision, number_in(answer.view(), 3));
    return std::to_string(enabled) + " " + std::to_string(revision);
  }
  const auto anonymous = member_.call("/etcdserverpb.KV/Range", request_naming(kProbeKey),
                                      client::Client::Token::kLeftOut);
  const bool refused = !anonymous && (anonymous.error().code == Code::kPermissionDenied ||
                                      anonymous.error().message.ends_with("user name is empty"));
  if (!anonymous && !refused) return Unexpected(anonymous.error());
  std::string out = refused ? "on" : "off";
  TRUSS_TRY(describe_each("/etcdserverpb.Auth/UserList", "/etcdserverpb.Auth/UserGet", out));
  TRUSS_TRY(describe_each("/etcdserverpb.Auth/RoleList", "/etcdserverpb.Auth/RoleGet", out));
  return out;
}

Result<> Source::describe_each(std::string_view list_path, std::string_view get_path,
                               std::string& out) {
  out += list_path;
  TRUSS_ASSIGN(const SharedBytes list, member_.call(list_path, {}));
  TRUSS_ASSIGN(auto names, all_in(list.view(), 2));
  std::sort(names.begin(), names.end());
  for (const ByteView name : names) {
    PbWriter(out).put_bytes(1, name);
    const auto answer = member_.call(get_path, request_naming(name));
    if (!answer && answer.error().message.ends_with("name not found")) continue;  // just removed
    if (!answer) return Unexpected(answer.error());
    TRUSS_ASSIGN(const auto grants, all_in(answer->view(), 2));
    for (const ByteView grant : grants) PbWriter(out).put_bytes(2, grant);
  }
  return {};
}

}  // namespace truss::archive
