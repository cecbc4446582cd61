#include "history/history.h"

#include <algorithm>

#include "truss/mvcc/compare.h"

// A Step is one compare or write of a request in the WAL. Before the revision `floor`, records are
// compacted.
namespace truss::waltool::history {
namespace {

/// Evaluates a compare against the key's record, which is null if the key does not exist. Returns
/// nullopt for an ordering comparison of values, because only their digests are known.
std::optional<bool> holds(const History& past, const Step& step, const Record* record) {
  const mvcc::Compare compare = step.compare();
  if (record == nullptr) return mvcc::holds_without_keys(compare);
  if (compare.target != mvcc::CompareTarget::kValue) {
    const auto [create_revision, version, lease] = past.fields_of(*record);
    return mvcc::holds_for(compare, {{}, create_revision, record->revision, version, {}, lease});
  }
  if (compare.result == mvcc::CompareResult::kEqual) return step.digest == record->digest;
  if (compare.result == mvcc::CompareResult::kNotEqual) return step.digest != record->digest;
  return std::nullopt;
}

}  // namespace

bool Request::puts_unconditionally() const {
  const auto puts = [](const Step& step) {
    return step.kind == Step::Kind::kPut && step.on_success;
  };
  return !conditional() && std::ranges::any_of(steps(), puts);
}

std::span<const Record> History::records_of(std::int64_t at) const {
  const auto first = std::ranges::lower_bound(records, at, {}, &Record::revision);
  const auto is_later = [&](const Record& record) { return record.revision != at; };
  return {first, std::find_if(first, records.end(), is_later)};
}

/// `record.fields` counts from 1 in `record_fields`. A tombstone and the creation of a key without
/// a lease need no element there.
RecordFields History::fields_of(const Record& record) const {
  if (record.fields > 0) return record_fields[record.fields - 1U];
  return record.tombstone ? RecordFields() : RecordFields{record.revision, 1, 0};
}

KeyGroups::Positions History::puts_of(const Record& record) const {
  const KeyGroups::Positions puts = puts_by_key[record.key];
  const auto digest = [&](std::uint32_t n) { return steps[n].digest; };
  const auto first = std::ranges::lower_bound(puts, record.digest, {}, digest);
  // Most values are put only once, which spares the second search.
  if (puts.end() - first > 1 && digest(first[1]) == record.digest)
    return {first, std::ranges::upper_bound(first, puts.end(), record.digest, {}, digest)};
  return {first, first != puts.end() && digest(*first) == record.digest ? first + 1 : first};
}

const Record* History::live(KeyId key, std::int64_t at) const {
  const KeyGroups::Positions positions = records_by_key[key];
  const auto later = std::ranges::partition_point(
      positions, [&](std::uint32_t n) { return records[n].revision <= at; });
  if (later == positions.begin()) return nullptr;
  const Record& record = records[*(later - 1)];
  return record.tombstone ? nullptr : &record;
}

std::optional<bool> History::succeeds(const Request& request, std::int64_t at) const {
  bool known = true;
  for (const Step& step : request.steps()) {
    if (step.kind != Step::Kind::kCompare) break;
    const auto result =
        at < floor || step.is_range ? std::nullopt : holds(*this, step, live(step.key, at));
    if (result && !*result) return false;
    known = known && result.has_value();
  }
  return known ? std::optional(true) : std::nullopt;
}

}  // namespace truss::waltool::history
