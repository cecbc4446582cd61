#include "affected_keys.h"

#include <algorithm>

#include "history/matching.h"
#include "replay_base.h"
#include "truss/schema/key_value.h"

namespace truss::waltool {
namespace {

/// Everything that some requests may have written, in any branch.
struct KeysOfWrites {
  std::set<std::string> keys{};
  std::vector<history::Step> ranges{};
  std::set<std::int64_t> leases{};

  void add(const history::Request& request) {
    for (const history::Step& step : request.steps) {
      if (step.kind == history::Step::Kind::kCompare) continue;
      if (step.kind == history::Step::Kind::kRevoke) {
        leases.insert(step.number);
      } else if (step.end != nullptr) {
        ranges.push_back(step);
      } else {
        keys.insert(step.key->first);
      }
    }
  }
  /// Names a stored key if a range or a lease includes it.
  void expand(const schema::KeyValueView& kv) {
    const auto covers = [&](const history::Step& step) { return step.covers(kv.key); };
    if (leases.contains(kv.lease) || std::ranges::any_of(ranges, covers)) keys.emplace(kv.key);
  }
};

/// Adds the requests between the intact neighbors of `range`. Returns false if they are not known.
bool add_requests_of(const schema::RevisionRange& range, const history::History& past,
                     const history::Matching& matching, KeysOfWrites& written) {
  const auto& origins = matching.origins();
  const auto inside =
      std::ranges::lower_bound(origins, range.first, {}, &history::Origin::revision);
  const auto after = std::ranges::upper_bound(origins, range.last, {}, &history::Origin::revision);
  if (std::max<std::int64_t>(range.first, 2) < matching.logged_from()) return false;
  const std::ptrdiff_t end = after == origins.end() ? std::ssize(past.requests) : after->last;
  for (std::ptrdiff_t n = inside == origins.begin() ? 0 : (inside - 1)->first + 1; n < end; ++n)
    written.add(past.requests[static_cast<std::size_t>(n)]);
  return true;
}

}  // namespace

Result<std::optional<std::set<std::string>>> keys_affected_by(
    FileSystem& fs, const DataDir& dir, const Evidence& evidence,
    const std::vector<schema::RevisionRange>& lost) {
  TRUSS_ASSIGN(history::History past, history::read_history(fs, dir, evidence));
  if (past.newer_opaque) return std::nullopt;
  past.floor = INT64_MAX;  // Compares cannot be evaluated on incomplete records.
  const history::Matching matching(past);
  KeysOfWrites old;
  std::int64_t last_lost = 0;
  for (const schema::RevisionRange& range : lost) {
    if (!add_requests_of(range, past, matching, old)) return std::nullopt;
    last_lost = std::max(last_lost, range.last);
  }
  KeysOfWrites newer;
  for (const history::Request& request : past.newer) newer.add(request);

  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, dir.db, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  TRUSS_TRY(each_record(tx, 0, [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
    if (pair.value.empty()) return {};
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
    newer.expand(kv);
    if (at.revision.main <= last_lost)
      old.expand(kv);
    else
      old.keys.erase(std::string(kv.key));  // This record supersedes the lost ones.
    return {};
  }));
  old.keys.merge(newer.keys);
  return std::optional(std::move(old.keys));
}

}  // namespace truss::waltool
