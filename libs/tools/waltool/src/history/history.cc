#include "history/history.h"

#include <algorithm>

#include "truss/common/crc32c.h"
#include "truss/mvcc/compare.h"

// A Step is one compare or write of a request in the WAL. A Key pairs a name (`first`) with the
// positions of its database records (`second`). Before the revision `floor`, records are compacted.
namespace truss::waltool::history {
namespace {

/// Evaluates a compare against the key's record, which is null if the key does not exist. Returns
/// nullopt for an ordering comparison of values, because only their digests are known.
std::optional<bool> holds(const Step& step, const Record* record) {
  const mvcc::Compare compare{.result = step.result, .target = step.target, .number = step.number};
  if (record == nullptr) return mvcc::holds_without_keys(compare);
  if (step.target != mvcc::CompareTarget::kValue) {
    return mvcc::holds_for(
        compare,
        {{}, record->create_revision, record->revision, record->version, {}, record->lease});
  }
  if (step.result == mvcc::CompareResult::kEqual) return step.digest == record->digest;
  if (step.result == mvcc::CompareResult::kNotEqual) return step.digest != record->digest;
  return std::nullopt;
}

}  // namespace

std::uint64_t digest_of(ByteView value) {
  return std::uint64_t{value.size()} << 32 | crc32c(value);
}

bool Step::covers(ByteView name) const {
  if (end == nullptr) return name == key->first;
  return name >= key->first && (end->first == ByteView("\0", 1) || name < end->first);
}

bool Request::always_writes() const {
  const auto puts = [](const Step& step) {
    return step.kind == Step::Kind::kPut && step.on_success;
  };
  return !may_fail && !conditional() && std::ranges::any_of(steps, puts);
}

const Record* History::live(const Key& key, std::int64_t at) const {
  const auto later = std::ranges::partition_point(
      key.second, [&](std::size_t n) { return records[n].revision <= at; });
  if (later == key.second.begin()) return nullptr;
  const Record& record = records[*(later - 1)];
  return record.tombstone ? nullptr : &record;
}

std::optional<bool> History::succeeds(const Request& request, std::int64_t at) const {
  bool known = true;
  for (const Step& step : request.steps) {
    if (step.kind != Step::Kind::kCompare) break;
    const auto result =
        at < floor || step.end != nullptr ? std::nullopt : holds(step, live(*step.key, at));
    if (result && !*result) return false;
    known = known && result.has_value();
  }
  return known ? std::optional(true) : std::nullopt;
}

}  // namespace truss::waltool::history
