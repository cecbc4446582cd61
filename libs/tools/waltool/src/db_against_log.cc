#include "db_against_log.h"

#include <algorithm>
#include <set>

#include "history/matching.h"
#include "number.h"

// Checks that a database belongs to a WAL: its newest revisions must match the last applied
// entries. If those entries may all have failed, contradicting_guard() checks whether that is
// plausible. The guard of a request is the mod revision that it requires.
namespace truss::waltool {
namespace {

using history::match_newest;
using history::NewestMatch;
using history::Requests;
using history::Step;

/// The guard of a deletion, which holds for every existing key.
constexpr std::int64_t kAnyRevision = INT64_MIN;

/// Returns the mod revision that the request's first key needs for a write, with 0 for an absent
/// key. Only the deletion of one key and a transaction like Kubernetes' have such a guard.
std::optional<std::int64_t> guard_of(const history::Request& request) {
  using enum mvcc::CompareTarget;
  if (!request.unhindered || request.steps().empty()) return std::nullopt;
  const Step& first = request.steps().front();
  if (first.is_range || !first.on_success) return std::nullopt;
  if (first.kind == Step::Kind::kDelete) return kAnyRevision;
  if (!request.conditional()) return std::nullopt;
  const Step& second = request.steps()[1];
  if (second.kind != Step::Kind::kPut || !second.on_success) return std::nullopt;
  const bool absent =
      first.number == 0 && (first.requires_equal(kVersion) || first.requires_equal(kCreate));
  return absent || first.requires_equal(kMod) ? std::optional(first.number) : std::nullopt;
}

/// If none of the requests created a revision, each of them saw the keys as the database has them
/// now. Returns a transaction that contradicts this, or null. A transaction contradicts it if its
/// guard holds for the current keys, or if the transactions expect many different revisions: a
/// client may use a stale revision once, but it then reads the key again and succeeds.
const history::Request* contradicting_guard(const history::History& past, Requests requests) {
  constexpr std::size_t kManyVersions = 3;
  std::set<std::int64_t> expected;
  const history::Request* satisfied = nullptr;
  for (const history::Request& request : requests) {
    const auto guard = guard_of(request);
    if (!guard) continue;
    if (*guard > 0) expected.insert(*guard);
    if (expected.size() >= kManyVersions) return &request;
    const history::Record* now = past.live(request.steps().front().key, past.revision);
    const bool holds =
        now == nullptr ? *guard == 0 : *guard == kAnyRevision || *guard == now->revision;
    if (holds && satisfied == nullptr) satisfied = &request;
  }
  return satisfied;
}

std::string lacking_write(const NewestMatch& match) {
  return "the database has applied entry " + number(match.lacking->index) +
         " but does not contain the value that the entry wrote";
}

/// Returns those of `requests` that are in the entries (after, through].
Requests between(Requests requests, raft::Index after, raft::Index through) {
  const auto end = std::ranges::upper_bound(requests, through, {}, &history::Request::index);
  return {std::ranges::upper_bound(requests.begin(), end, after, {}, &history::Request::index),
          end};
}

struct LogComparison {
  const history::History& past;
  const Evidence& evidence;
  const raft::Index applied = past.applied;

  DbComparison run() const {
    if (applied <= founded_through(evidence)) return as_restored();
    // A leader's snapshot has replaced such entries, which may never have been committed.
    if (applied <= superseded_through(evidence)) return {};
    const raft::Index near =
        applied - std::min<std::uint64_t>(applied.value(), history::History::kMaxNewest);
    if (past.near_fault) return past_corruption(near);
    // If the recent entries explain no revision, all entries are compared.
    const bool suffices =
        past.newest.empty() ||
        match_newest(past, between(past.readable, near, applied), false).revisions > 0;
    return check_entries(suffices ? std::max(near, past.after) : past.after);
  }

  /// Checks the applied entries after the WAL's last corruption, which is reported separately. They
  /// may be few, so only a write that the database lacks counts, and it proves no mismatch.
  DbComparison past_corruption(raft::Index after) const {
    const raft::Index last = std::max(applied, evidence.state.commit);
    for (const IndexRange& corrupt : evidence.entries.not_good({after + 1, last}))
      after = std::max(after, corrupt.last);
    const NewestMatch found = match_newest(past, between(past.readable, after, applied), false);
    return {.wrong = found.lacking != nullptr ? lacking_write(found) : ""};
  }

  /// Returns true if a member has started on this database. A member stores its client URLs at
  /// startup, whereas a restore stores none.
  bool has_served() const {
    return std::ranges::any_of(evidence.db->membership.members,
                               [](const auto& member) { return !member.client_urls.empty(); });
  }

  /// Checks a database that has applied no entry since it was restored. Such a database must not
  /// contain the writes of later entries.
  DbComparison as_restored() const {
    const Requests later = between(past.newer, applied, evidence.state.commit);
    const auto made = std::span(past.newest).first(match_newest(past, later, true).revisions);
    // Matching deletes prove nothing, because any lease revocation could explain them.
    if (std::ranges::any_of(made, [](const history::Record* one) { return !one->tombstone; }))
      return DbComparison{
          "the database is freshly restored but already contains the writes of the entries after " +
          number(applied) + ", so the member would apply them a second time"};
    if (later.empty() || has_served()) return DbComparison{.no_common_write = !later.empty()};
    return DbComparison{
        .mismatch =
            "the database is freshly restored but the WAL already has writes. The member would "
            "apply those writes to the wrong data, unless it wrote them itself during its first "
            "start on this database",
        .no_common_write = true};
  }

  /// Compares the applied entries after `after` with the newest revisions.
  DbComparison check_entries(raft::Index after) const {
    const Requests log = between(past.readable, after, applied);
    // This is false if the cluster started empty but has revisions that its entries cannot explain.
    const auto accounts_for_all = [&](const NewestMatch& match) {
      return after > raft::Index(0) ||
             (match.revisions == past.newest.size() && past.revision - 1 <= std::ssize(log));
    };
    const std::string revision = "revision " + std::to_string(past.revision);
    const NewestMatch found = match_newest(past, log, false);
    if (found.lacking != nullptr) {
      const std::string lacks = lacking_write(found);
      // A database that matches an earlier entry belongs to this WAL, but has lost its last writes.
      const NewestMatch earlier = match_newest(past, log, true);
      if (past.revision > 1 && (earlier.revisions == 0 || !accounts_for_all(earlier)))
        return {lacks + ", and the database contains other writes instead"};
      return {.missing = lacks + ": the changes after " + revision + " are missing"};
    }
    if (!accounts_for_all(found)) {
      return {"the database is at " + revision + " after entry " + number(applied) +
              ", which the WAL's entries cannot have produced; a restored database may have "
              "been combined with an old WAL"};
    }
    if (found.revisions > 0 || past.newest.empty()) return {};
    const history::Request* contradiction = contradicting_guard(past, log);
    if (contradiction == nullptr) return {.no_common_write = !log.empty()};
    return {"no WAL entry created the database's " + revision + ", and entry " +
            number(contradiction->index) +
            " was applied to data that differs from the data in this database"};
  }
};

}  // namespace

DbComparison compare_with_log(const history::History& past, const Evidence& evidence) {
  return past.applied == raft::Index(0) ? DbComparison() : LogComparison{past, evidence}.run();
}

}  // namespace truss::waltool
