#include "history/matching.h"

#include <algorithm>

// Finds the WAL request that created each database revision. A record whose key and value no put in
// the WAL has is either corrupt or older than the WAL. The constructor works in three steps:
// 1. match_backward() finds the latest possible request for each revision.
// 2. find_logged_from() finds the oldest revision that certainly comes from the requests.
// 3. match_forward() finds the earliest possible request for each revision.
namespace truss::waltool::history {
namespace {

/// Whether a match with this request is unlikely to be a repetition of an older write. Clients
/// repeat the creation of a key at every start, but repeat an update only when they retry it.
bool is_rarely_repeated(const Request& request) {
  const Step& step = request.steps().front();
  const bool updates = step.requires_equal(mvcc::CompareTarget::kMod) && step.number > 0;
  return updates || (!request.under_alarm && step.kind == Step::Kind::kPut && step.number == 0);
}

/// Whether the step can create a record of this kind for this key.
bool touches(const History& past, const Step& step, const Record& record) {
  if (step.kind == Step::Kind::kRevoke) return record.tombstone;
  if (step.kind != (record.tombstone ? Step::Kind::kDelete : Step::Kind::kPut)) return false;
  return step.is_range ? past.keys.ranges[step.key].contains(past.deleted_names[record.key])
                       : step.key == record.key;
}

/// Like any_of(), but begins at the previous match, `from`. The steps and the records of a
/// transaction have the same order, so this keeps the search for all of them linear.
bool any_from(const auto& elements, std::size_t& from, const auto& predicate) {
  for (std::size_t tried = 0; tried < elements.size(); ++tried) {
    if (predicate(elements[from])) return true;
    if (++from == elements.size()) from = 0;
  }
  return false;
}

}  // namespace

Matching::Matching(const History& past) : past_(past) {
  match_backward();
  find_logged_from();
  // A record that is absent from the WAL, and may predate it, can have matched a failed write by
  // chance. Drop the newest such match and all older ones.
  const auto older = std::find_if(origins_.rbegin(), origins_.rend(), [&](const Origin& origin) {
    return origin.revision < logged_from_ && has_record_absent_from_wal(origin);
  });
  origins_.erase(origins_.begin(), older.base());
  match_forward();
}

bool Matching::is_absent_from_wal(const Record& record) const {
  return !record.tombstone && past_.puts_of(record).empty() && !past_.keeping.contains(record.key);
}

bool Matching::has_record_absent_from_wal(const Origin& origin) const {
  return std::ranges::any_of(past_.records_of(origin.revision),
                             [&](const Record& record) { return is_absent_from_wal(record); });
}

/// Whether `step` can have written `record`.
bool Matching::creates(const Step& step, const Record& record) const {
  if (!touches(past_, step, record)) return false;
  // The key's previous record is known only after the compacted revision.
  const bool exact = record.revision > past_.floor;
  const auto previous = [&] { return past_.live(record.key, record.revision - 1); };
  if (record.tombstone) {
    return step.kind == Step::Kind::kDelete || !exact ||
           (previous() && past_.fields_of(*previous()).lease == step.number);
  }
  if (!step.keeps_lease && step.number != past_.fields_of(record).lease) return false;
  if (step.keeps_value) return !exact || (previous() && previous()->digest == record.digest);
  return step.digest == record.digest || is_absent_from_wal(record);
}

/// Whether the branch `success` explains every record of the revision, agrees with the request's
/// compares, and has no put whose record is missing although it was not compacted.
bool Matching::fits(const Request& request, bool success, std::span<const Record> revision) const {
  std::size_t at_step = 0, at_record = 0;
  const auto is_created = [&](const Record& record) {
    return any_from(request.steps(), at_step, [&](const Step& step) {
      return step.on_success == success && creates(step, record);
    });
  };
  const auto is_missing = [&](const Step& step) {
    return step.kind == Step::Kind::kPut && step.on_success == success && !step.nested &&
           !any_from(revision, at_record, [&](const Record& one) { return one.key == step.key; });
  };
  const std::int64_t number = revision.front().revision;
  return std::ranges::all_of(revision, is_created) &&
         past_.succeeds(request, number - 1).value_or(success) == success &&
         (number <= past_.floor || std::ranges::none_of(request.steps(), is_missing));
}

bool Matching::fits(std::ptrdiff_t request_position, std::span<const Record> revision) const {
  const Request& request = at(request_position);
  return !request.futile && (fits(request, true, revision) || fits(request, false, revision));
}

/// Sets `last`, and also `first` where the request cannot have been without effect.
void Matching::match_backward() {
  // This revision's request is at `request_position` or before.
  std::int64_t at_revision = past_.revision;
  std::ptrdiff_t request_position = std::ssize(past_.requests) - 1;
  // True while every revision so far is consecutive and matches a request that always writes.
  bool anchored = true;
  origins_.reserve(past_.requests.size());
  for (std::span<const Record> rest(past_.records); !rest.empty();) {
    const std::int64_t revision = rest.back().revision;
    std::size_t count = 1;
    while (count < rest.size() && rest[rest.size() - count - 1].revision == revision) ++count;
    const std::span<const Record> records = rest.last(count);
    rest = rest.first(rest.size() - count);
    Origin origin{revision};
    // Each revision without records has used up at least one request.
    request_position -= at_revision - revision;
    while (request_position >= 0 && !fits(request_position, records)) --request_position;
    if (request_position < 0) break;
    anchored = anchored && at_revision == revision && at(request_position).always_writes();
    origin.first = anchored ? request_position : 0;
    origin.last = request_position--;
    at_revision = revision - 1;
    origins_.push_back(origin);
  }
  std::ranges::reverse(origins_);
}

/// Sets `logged_from_`. If the requests do not begin on an empty database, the oldest matches may
/// be coincidences, so the bound is set only after several matches or by a put that cannot fail.
void Matching::find_logged_from() {
  constexpr int kConvincingMatches = 3;
  if (past_.complete) logged_from_ = 2;
  if (past_.complete || origins_.empty()) return;
  int matches = 0;
  for (const Origin& origin : origins_) {
    if (has_record_absent_from_wal(origin) || !is_rarely_repeated(at(origin.last)) ||
        ++matches < kConvincingMatches)
      continue;
    logged_from_ = origin.revision;
    break;
  }
  // A put that cannot fail has created a revision, and the newest record of its key is not older.
  std::int64_t revision = origins_.back().revision;
  for (std::ptrdiff_t request_position = origins_.back().last; request_position >= 0;
       --request_position) {
    if (!at(request_position).always_writes()) continue;
    const Step& step = at(request_position).steps().front();
    const Record* newest =
        step.kind == Step::Kind::kPut ? past_.live(step.key, past_.revision) : nullptr;
    if (newest != nullptr && newest->digest == step.digest)
      revision = std::min(revision, newest->revision);
    logged_from_ = std::min(logged_from_, revision--);
  }
}

/// Sets `first`, and also `last` where the request must have written as soon as it was applied.
void Matching::match_forward() {
  Origin previous{.revision = 1, .first = -1, .last = -1};
  bool started = past_.complete;
  for (Origin& origin : origins_) {
    const std::int64_t distance = origin.revision - previous.revision;
    if (started && distance <= origin.last - previous.first)
      origin.first = std::max<std::ptrdiff_t>(origin.first, previous.first + distance);
    // The backward pass has shown that the request at `last` fits.
    while (!origin.certain() && !fits(origin.first, past_.records_of(origin.revision)))
      ++origin.first;
    const Request& request = at(origin.first);
    // The first fitting request after a certain origin has written, if it could not have failed.
    if (started && previous.certain() && distance == 1 && origin.revision > past_.floor &&
        !request.may_fail && past_.succeeds(request, previous.revision).has_value())
      origin.last = origin.first;
    previous = origin;
    started = true;
  }
}

Origin Matching::origin_of(std::int64_t revision) const {
  const auto next = std::ranges::lower_bound(origins_, revision, {}, &Origin::revision);
  if (next != origins_.end() && next->revision == revision) return *next;
  Origin out{.revision = revision, .first = revision >= logged_from_ ? 0 : -1};
  if (next != origins_.begin()) out.first = (next - 1)->first + (revision - (next - 1)->revision);
  // Each request creates at most one revision.
  out.last = next != origins_.end() ? next->last - (next->revision - revision)
                                    : std::ssize(past_.requests) - 1 - (past_.revision - revision);
  return out;
}

const Request* Matching::request_of(std::int64_t revision) const {
  const auto found = std::ranges::lower_bound(origins_, revision, {}, &Origin::revision);
  const bool known = found != origins_.end() && found->revision == revision && found->certain();
  return known ? &at(found->first) : nullptr;
}

bool may_have_written(const History& past, const Request& request, const Record& record) {
  return request.steps().empty() || std::ranges::any_of(request.steps(), [&](const Step& step) {
           return touches(past, step, record) &&
                  (record.tombstone || step.keeps_value || step.digest == record.digest);
         });
}

NewestMatch match_newest(const History& past, Requests requests, bool any_end) {
  const std::size_t count = past.newest.size();
  const bool has_older = std::ssize(past.newest) != past.revision - 1;
  // The numbers of revisions that the requests seen so far may have created, in ascending order.
  std::vector<std::size_t> made = {0}, next;
  for (auto request = requests.rbegin(); request != requests.rend(); ++request) {
    if (made.back() == count && has_older) break;
    if (any_end && request->steps().empty()) continue;  // It would match the end of any database.
    next.clear();
    for (const std::size_t n : made) {
      const bool idle = !must_write(*request) || (any_end && n == 0);
      if (idle && (next.empty() || next.back() != n)) next.push_back(n);
      if (n < count && may_have_written(past, *request, *past.newest[n])) next.push_back(n + 1);
    }
    if (next.empty()) return {.lacking = &*request};
    made.swap(next);
  }
  return {.revisions = made.back()};
}

std::vector<Link> unique_links(const History& past) {
  constexpr std::uint32_t kNoPut = UINT32_MAX;
  const auto only_put = [&](const Record& record) {
    if (record.tombstone) return kNoPut;
    const KeyGroups::Positions puts = past.puts_of(record);
    const auto lease_of = [&](std::uint32_t n) { return past.steps[n].number; };
    const std::int64_t lease = past.fields_of(record).lease;
    const auto put = std::ranges::lower_bound(puts, lease, {}, lease_of);
    return std::ranges::upper_bound(puts, lease, {}, lease_of) - put == 1 ? *put : kNoPut;
  };
  // If a put has two records, one of them predates the WAL.
  std::vector<bool> once(past.steps.size()), twice(past.steps.size());
  std::vector<std::uint32_t> puts(past.records.size());
  for (const std::uint32_t n : past.records_by_key.all()) {
    const std::uint32_t put = puts[n] = only_put(past.records[n]);
    if (put != kNoPut) (once[put] ? twice : once)[put] = true;
  }
  std::vector<Link> out;
  for (std::size_t n = puts.size(); n-- > 0;) {
    if (puts[n] == kNoPut || twice[puts[n]]) continue;
    const auto later =
        std::ranges::upper_bound(past.requests, &past.steps[puts[n]], {}, &Request::first_step);
    const raft::Index index = (later - 1)->index;
    if (out.empty() || index < out.back().index) out.push_back({index, past.records[n].revision});
  }
  return out;
}

}  // namespace truss::waltool::history
