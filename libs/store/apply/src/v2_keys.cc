#include "truss/apply/v2_keys.h"

#include "truss/common/visible_text.h"
#include "truss/snap/v2_store.h"

namespace truss::apply {
namespace {

constexpr const char* kV2KeysAdvice =
    "Truss would delete the v2 keys; either migrate and delete them with etcd 3.5 and let it write "
    "a snapshot, or give them up: start once with --v2-deprecation=write-only-drop-data or "
    "write-only-skip-check (at levels 3.4 to 3.7), or restore a snapshot from `etcdctl snapshot "
    "save`, which contains only the v3 keys";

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

std::string v2_write_advice(const raft::Entry& entry, const std::string& path) {
  return "log entry " + std::to_string(entry.index.value()) + " of term " +
         std::to_string(entry.term.value()) + " writes the v2 key " + visible_text(path) +
         " (etcd: detected disallowed v2 WAL for stage --v2-deprecation=write-only); " +
         kV2KeysAdvice;
}

Result<> reject_v2_keys(const raft::Snapshot& snapshot, const std::string& where) {
  if (snapshot.data.empty()) return {};
  const auto document = snap::parse_v2_store(snapshot.data.view());
  if (document || document.error().code != Code::kFailedPrecondition) return {};
  return fail(Code::kFailedPrecondition,
              where + ": " + document.error().message + "; " + kV2KeysAdvice);
}

Result<> reject_v2_keys(std::span<const raft::Entry> entries, const std::string& where) {
  for (const raft::Entry& entry : entries) {
    if (!may_be_legacy(entry)) continue;
    const auto request = decode_log_request(entry.data.view());
    const auto* legacy = request ? std::get_if<LegacyRequest>(&request->op) : nullptr;
    if (legacy == nullptr || !writes_v2_key(*legacy)) continue;
    return fail(Code::kFailedPrecondition, where + ": " + v2_write_advice(entry, legacy->path));
  }
  return {};
}

}  // namespace truss::apply
