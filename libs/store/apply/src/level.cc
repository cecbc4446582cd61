#include "truss/apply/level.h"

#include <algorithm>

#include "truss/apply/log_request.h"

namespace truss::apply {
namespace {

/// Level of a directory at version `text`; nullopt for one before 3.4: that is what a cluster
/// agrees on for as long as one of its members has not told its release. Errors:
/// kFailedPrecondition.
Result<std::optional<CompatLevel>> level_at(const std::string& text,
                                            std::optional<CompatLevel> wanted,
                                            const std::string& where) {
  const auto version = parse_version(text);
  if (!version || version->major != 3 || version->minor > version_of(cluster::kNewestLevel).minor) {
    return fail(Code::kFailedPrecondition, where + ": the data is from version " + text +
                                               ", but this release supports only 3.4 to " +
                                               std::string(level_name(cluster::kNewestLevel)) +
                                               "; use a newer release");
  }
  if (version->minor < 4) return std::nullopt;
  const auto own = CompatLevel{static_cast<std::uint8_t>(version->minor - 4)};
  if (wanted && *wanted < own) {
    return fail(Code::kFailedPrecondition,
                where +
                    ": invalid downgrade; server version is lower than determined cluster version: "
                    "the data is from version " +
                    text + ", so compatibility level " + std::string(level_name(*wanted)) +
                    " would be a downgrade; run the archive or image for etcd " +
                    std::string(level_name(own)) + ", or omit or raise --compat");
  }
  return own;
}

/// The cluster version an entry sets; empty if it sets none.
std::string version_set(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal || entry.data.empty()) return {};
  const auto request = decode_log_request(entry.data.view());
  return request ? version_set_by(*request) : std::string();
}

}  // namespace

Result<CompatLevel> decide_level(std::optional<CompatLevel> wanted, const schema::Summary& db,
                                 std::string_view snapshot_version, const std::string& where) {
  // `etcdutl migrate` lowers only the storage version, and etcd still refuses such a directory.
  if (wanted && !db.membership.cluster_version.empty()) {
    TRUSS_TRY(level_at(db.membership.cluster_version, wanted, where));
  }
  std::string text = db.meta.storage_version.value_or(db.membership.cluster_version);
  if (text.empty()) text = snapshot_version;
  if (text.empty()) return wanted.value_or(kDefaultLevel);
  TRUSS_ASSIGN(const auto own, level_at(text, wanted, where));
  // Releases since 3.5 keep the ConfState in the db.
  const auto undecided = db.meta.conf_state ? kDefaultLevel : CompatLevel::k34;
  return wanted.value_or(own.value_or(undecided));
}

Result<> raise_level(std::optional<CompatLevel> wanted, const std::vector<raft::Entry>& entries,
                     const std::string& where, DirectoryLevel& verdict) {
  for (const raft::Entry& entry : entries) {
    if (entry.index.value() <= verdict.db.meta.consistent_index) continue;
    const std::string text = version_set(entry);
    if (text.empty()) continue;
    TRUSS_ASSIGN(const auto own, level_at(text, wanted, where));
    if (!own) continue;
    verdict.level = verdict.level_known ? std::max(verdict.level, *own) : *own;
    verdict.level_known = true;
  }
  return {};
}

}  // namespace truss::apply
