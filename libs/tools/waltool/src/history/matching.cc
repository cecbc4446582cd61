#include "history/matching.h"

#include <algorithm>

// Finds the WAL request that created each database revision. A record whose key and value no put in
// the WAL has is either corrupt or older than the WAL. The constructor works in four steps:
// 1. It counts the puts of each key and value.
// 2. match_backward() finds the latest possible request for each revision.
// 3. find_logged_from() finds the oldest revision that certainly comes from the requests.
// 4. match_forward() finds the earliest possible request for each revision.
namespace truss::waltool::history {
namespace {

/// Whether a match with this request is unlikely to be a repetition of an older write. Clients
/// repeat the creation of a key at every start, but repeat an update only when they retry it.
bool is_rarely_repeated(const Request& request) {
  const Step& step = request.steps.front();
  const bool updates = step.kind == Step::Kind::kCompare &&
                       step.target == mvcc::CompareTarget::kMod &&
                       step.result == mvcc::CompareResult::kEqual && step.number > 0;
  return updates || (!request.under_alarm && step.kind == Step::Kind::kPut && step.number == 0);
}

}  // namespace

Matching::Matching(const History& past) : past_(past) {
  for (const auto* requests : {&past.requests, &past.newer}) {
    for (const Request& request : *requests) {
      for (const Step& step : request.steps) {
        if (step.keeps_value)
          keeping_.insert(step.key);
        else if (step.kind == Step::Kind::kPut)
          ++puts_[{step.key, step.digest}];
      }
    }
  }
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
  return !record.tombstone && !puts_.contains({record.key, record.digest}) &&
         !may_keep_value(record.key);
}

bool Matching::has_record_absent_from_wal(const Origin& origin) const {
  return std::ranges::any_of(origin.records,
                             [&](const Record& record) { return is_absent_from_wal(record); });
}

/// Whether `step` can have written `record`.
bool Matching::creates(const Step& step, const Record& record) const {
  // The key's previous record is known only after the compacted revision.
  const bool exact = record.revision > past_.floor;
  const auto previous = [&] { return past_.live(*record.key, record.revision - 1); };
  if (record.tombstone) {
    if (step.kind == Step::Kind::kDelete) return step.covers(record.key->first);
    return step.kind == Step::Kind::kRevoke &&
           (!exact || (previous() && previous()->lease == step.number));
  }
  if (step.kind != Step::Kind::kPut || step.key != record.key) return false;
  if (!step.keeps_lease && step.number != record.lease) return false;
  if (step.keeps_value) return !exact || (previous() && previous()->digest == record.digest);
  return step.digest == record.digest || is_absent_from_wal(record);
}

/// Whether the branch `success` explains every record of the revision, agrees with the request's
/// compares, and has no put whose record is missing although it was not compacted.
bool Matching::fits(const Request& request, bool success, const Origin& origin) const {
  const auto is_created = [&](const Record& record) {
    return std::ranges::any_of(request.steps, [&](const Step& step) {
      return step.on_success == success && creates(step, record);
    });
  };
  const auto is_missing = [&](const Step& step) {
    return step.kind == Step::Kind::kPut && step.on_success == success && !step.nested &&
           std::ranges::find(origin.records, step.key, &Record::key) == origin.records.end();
  };
  return std::ranges::all_of(origin.records, is_created) &&
         past_.succeeds(request, origin.revision - 1).value_or(success) == success &&
         (origin.revision <= past_.floor || std::ranges::none_of(request.steps, is_missing));
}

bool Matching::fits(std::ptrdiff_t request_position, const Origin& origin) const {
  const Request& request = at(request_position);
  return !request.futile && (fits(request, true, origin) || fits(request, false, origin));
}

/// Sets `last`, and also `first` where the request cannot have been without effect.
void Matching::match_backward() {
  // This revision's request is at `request_position` or before.
  std::int64_t at_revision = past_.revision;
  std::ptrdiff_t request_position = std::ssize(past_.requests) - 1;
  // True while every revision so far is consecutive and matches a request that always writes.
  bool anchored = true;
  for (std::span<const Record> rest(past_.records); !rest.empty();) {
    const std::int64_t revision = rest.back().revision;
    const auto begin = std::ranges::lower_bound(rest, revision, {}, &Record::revision);
    Origin origin{revision, {begin, rest.end()}};
    rest = {rest.begin(), begin};
    // Each revision without records has used up at least one request.
    request_position -= at_revision - revision;
    while (request_position >= 0 && !fits(request_position, origin)) --request_position;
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
    const Step& step = at(request_position).steps.front();
    const Record* newest =
        step.kind == Step::Kind::kPut ? past_.live(*step.key, past_.revision) : nullptr;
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
    while (!fits(origin.first, origin)) ++origin.first;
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
  out.last = next != origins_.end() ? next->last - (next->revision - revision)
                                    : revision - past_.horizon() - 1;
  return out;
}

}  // namespace truss::waltool::history
