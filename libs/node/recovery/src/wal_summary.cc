#include "truss/recovery/wal_summary.h"

#include <algorithm>
#include <array>

#include "truss/apply/log_request.h"
#include "truss/cluster/membership.h"

namespace truss::recovery {
namespace {

using namespace apply;
using raft::Index;
using wal::inspect::EntryView;

/// Returns the path of a bare v2 request, or nullopt for any other entry.
std::optional<std::string> v2_request_path(ByteView data) {
  // Such a request begins with the tag of its ID, so most entries need no decoding.
  if (!data.starts_with('\x08')) return std::nullopt;
  const auto request = apply::decode_log_request(data);
  if (!request || !request->is_bare) return std::nullopt;
  const auto& legacy = std::get<apply::LegacyRequest>(request->op);
  constexpr std::array<std::string_view, 6> kMethods = {"PUT",  "POST", "DELETE",
                                                        "QGET", "SYNC", "GET"};
  if (std::ranges::count(kMethods, std::string_view(legacy.method)) == 0) return std::nullopt;
  return legacy.path;
}

template <class... Kinds>
bool is_request_of(const LogRequest& request) {
  return (std::holds_alternative<Kinds>(request.op) || ...);
}

Subject subject_of(const EntryView& entry) {
  if (entry.head.type != raft::EntryType::kNormal) return Subject::kCluster;
  if (entry.data.empty()) return Subject::kNone;
  // A member ends rather than apply an entry that it cannot decode.
  const LogRequest request = decode_log_request(entry.data).value_or(LogRequest());
  if (is_request_of<mvcc::PutRequest, mvcc::DeleteRangeRequest, mvcc::TxnRequest, DeepTxn,
                    CompactionRequest>(request)) {
    return Subject::kNone;
  }
  if (is_request_of<LeaseGrantRequest, LeaseRevokeRequest, LeaseCheckpointRequest>(request)) {
    return Subject::kLeases;
  }
  return is_request_of<auth::Request>(request) ? Subject::kAuth : Subject::kCluster;
}

void add_v2_request(Index index, const std::string& path, WalSummary& out) {
  out.last_v2_request = index;
  if (path.starts_with("/0/")) return;  // The cluster keeps its own v2 keys there.
  out.last_v2_of_client = index;
  if (!path.empty()) out.last_v2_of_key = index;
}

void add_cluster_request(Index index, ByteView data, WalSummary& out) {
  // Only a v2 request's ID or a header comes before such a request, so writes need no decoding.
  if (data.empty() || (data.front() != '\x08' && (data.front() & 0x80) == 0)) return;
  const LogRequest request = decode_log_request(data).value_or(LogRequest());
  if (const std::string version = version_set_by(request); !version.empty())
    out.versions[version] = index;
  if (const auto set = attributes_set_by(request))
    out.published[set->member] = {
        index, {.id = set->member, .name = set->name, .client_urls = set->client_urls}};
}

}  // namespace

Result<WalSummary> summarize_wal(FileSystem& files, const std::string& dir,
                                 const std::vector<wal::SegmentName>& names,
                                 wal::ScanOptions options, bool with_subjects) {
  WalSummary out;
  options.on_entry = [&](const EntryView& entry, bool verified, bool readable) {
    const Index index = entry.head.index;
    if (with_subjects && readable) {
      out.subjects.erase(out.subjects.lower_bound(index), out.subjects.end());
      if (const Subject subject = subject_of(entry); subject != Subject::kNone)
        out.subjects[index] = subject;
    }
    if (!verified || entry.head.type != raft::EntryType::kNormal) return;
    add_cluster_request(index, entry.data, out);
    if (const auto path = v2_request_path(entry.data)) add_v2_request(index, *path, out);
  };
  wal::LogSummary& log = out;
  TRUSS_ASSIGN(log, wal::summarize(files, dir, names, options));
  return out;
}

Result<WalSummary> summarize_wal(FileSystem& files, const std::string& dir,
                                 std::optional<Index> salvage_from) {
  TRUSS_ASSIGN(const auto names, wal::inspect::segments_of(files, dir));
  return summarize_wal(files, dir, names, {.salvage_from = salvage_from}, true);
}

raft::Index founded_through(const WalSummary& wal) {
  for (const raft::SnapshotMark& mark : wal.marks) {
    if (cluster::has_only_changes_through(wal.conf_changes, mark.index)) return mark.index;
  }
  return Index(0);
}

}  // namespace truss::recovery
