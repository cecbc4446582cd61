#include "truss/apply/v2_keys.h"

namespace truss::apply {
namespace {

/// A cheap filter that avoids decoding most entries. Both encodings of a v2 request start with the
/// tag of either the request ID or the request itself.
bool may_be_legacy(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal || entry.data.empty()) return false;
  const char first = entry.data.view().front();
  return first == '\x08' || first == '\x12';
}

}  // namespace

/// The v2 store keeps the clients' keys under /1, and its users and roles under /2.
bool writes_v2_key(const LegacyRequest& request) {
  if (request.method != "PUT" && request.method != "POST") return false;
  return request.path.starts_with("/1/") || request.path.starts_with("/2/users/") ||
         request.path.starts_with("/2/roles/");
}

Result<> reject_v2_keys(const std::vector<raft::Entry>& entries, const std::string& where) {
  for (const raft::Entry& entry : entries) {
    if (!may_be_legacy(entry)) continue;
    const auto request = decode_log_request(entry.data.view());
    const auto* legacy = request ? std::get_if<LegacyRequest>(&request->op) : nullptr;
    if (legacy == nullptr || !writes_v2_key(*legacy)) continue;
    return fail(Code::kFailedPrecondition,
                where + ": log entry " + std::to_string(entry.index.value()) + " of term " +
                    std::to_string(entry.term.value()) + " writes the v2 key " + legacy->path +
                    ", but compatibility level 3.6 and later do not support v2 keys; either delete "
                    "the v2 keys with etcd 3.5 and let it write a snapshot, or restore a snapshot "
                    "from `etcdctl snapshot save`, which contains only the v3 keys (etcd: detected "
                    "disallowed v2 WAL for stage --v2-deprecation=write-only)");
  }
  return {};
}

}  // namespace truss::apply
