#include <algorithm>

#include "truss/snaptool/diff.h"

// Compares the keys of two running members. Unless the user names revisions, both members are read
// at one common revision, so that concurrent writes do not appear as differences. If there is none,
// each is read at its newest revision. After a compaction, the comparison starts again, unless it
// has already reported a difference.
namespace truss::snaptool {
namespace {

/// Returns a current revision of both members, or 0. In a healthy cluster, successive linearizable
/// reads never go backwards. Taking the lower revision instead would hide writes that a member
/// lost.
Result<std::int64_t> common_revision(MemberReader a, MemberReader b, const KeySet& range) {
  TRUSS_ASSIGN(const client::Header before, current_header(a, range));
  TRUSS_ASSIGN(const client::Header other, current_header(b, range));
  TRUSS_ASSIGN(const client::Header after, current_header(a, range));
  const bool ordered = before.revision <= other.revision && other.revision <= after.revision;
  return before.cluster_id == other.cluster_id && ordered ? other.revision : 0;
}

/// Returns the higher revision of two members of one cluster once both have reached it, or 0.
Result<std::int64_t> reached_revision(MemberReader a, MemberReader b, const KeySet& range,
                                      const std::function<void(Duration)>& wait) {
  constexpr int kPolls = 100;
  std::int64_t target = 0;
  for (int poll = 0; poll < kPolls; ++poll) {
    TRUSS_ASSIGN(const client::Header first, current_header(a, range));
    TRUSS_ASSIGN(const client::Header second, current_header(b, range));
    if (first.cluster_id != second.cluster_id) break;
    if (target == 0) target = std::max(first.revision, second.revision);
    if (std::min(first.revision, second.revision) >= target) return target;
    wait(std::chrono::milliseconds(50));
  }
  return 0;
}

Result<DiffCounts> diff_at_revisions(MemberReader a, MemberReader b, const DiffOptions& options,
                                     const DiffSink& sink) {
  TRUSS_ASSIGN(const auto keys_a, live_keys(a, options.range, options.revision_a));
  TRUSS_ASSIGN(const auto keys_b, live_keys(b, options.range, options.revision_b));
  return diff_sources(*keys_a, *keys_b, options.touched, sink, options.progress);
}

}  // namespace

Result<DiffCounts> diff_members(MemberReader a, MemberReader b, const DiffOptions& options,
                                const DiffSink& sink, const std::function<void(Duration)>& wait) {
  if (options.revision_a != 0 || options.revision_b != 0)
    return diff_at_revisions(a, b, options, sink);
  constexpr int kAttempts = 5;
  bool shown = false;
  const DiffSink tracked = [&](const Difference& difference) {
    shown = true;
    return sink(difference);
  };
  for (int attempt = 0; attempt < kAttempts && !shown; ++attempt) {
    DiffOptions pinned = options;
    TRUSS_ASSIGN(pinned.revision_a, a.serializable || b.serializable
                                        ? reached_revision(a, b, options.range, wait)
                                        : common_revision(a, b, options.range));
    pinned.revision_b = pinned.revision_a;
    auto counts = diff_at_revisions(a, b, pinned, tracked);
    if (counts || counts.error().code != Code::kOutOfRange) return counts;
  }
  return fail(Code::kUnavailable,
              "the comparison is incomplete, because the cluster compacted the revision that was "
              "being read; compare fewer keys with --prefix");
}

}  // namespace truss::snaptool
