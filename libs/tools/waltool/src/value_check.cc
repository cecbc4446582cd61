#include "truss/waltool/value_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "history/matching.h"
#include "truss/schema/key_value.h"
#include "truss/tool/report.h"

// compare_values() pairs each stored value with a put in the WAL that has the same key and digest.
// A record without such a put is wrong if the WAL covers its revision and an unused put resembles
// it. Otherwise the record is only unchecked. correct_values() then copies the values from the WAL.
namespace truss::waltool {
namespace {

/// The puts of the WAL that no record has used yet.
class UnusedPuts {
 public:
  explicit UnusedPuts(const history::History& past) : past_(past), used_(past.steps.size()) {}

  /// Uses one of `puts`, which have the same key and value. Returns false if none is left.
  bool use(history::KeyGroups::Positions puts) {
    const auto put = std::ranges::partition_point(puts, [&](std::uint32_t n) { return used_[n]; });
    if (put != puts.end()) used_[*put] = true;
    return put != puts.end();
  }
  /// Whether the request has a put, and records have used all puts of that key and value.
  bool is_used(const history::Request& request) const {
    return std::ranges::any_of(request.steps(), [&](const history::Step& step) {
      if (step.kind != history::Step::Kind::kPut || step.keeps_value) return false;
      return used_[past_.puts_of({.digest = step.digest, .key = step.key}).back()];
    });
  }
  void for_each(const auto& visit) const {
    for (history::KeyId key = 0; key < past_.keys.fingerprints.size(); ++key)
      for (const std::uint32_t n : past_.puts_by_key[key])
        if (!used_[n]) visit(past_.steps[n]);
  }

 private:
  const history::History& past_;
  std::vector<bool> used_;
};

/// Returns the entry that holds the correct value of `record`, or 0. That entry must be the only
/// possible origin of the revision, and must put the key exactly once, with a different value.
raft::Index correcting_entry(const history::Matching& matching, const history::Record& record) {
  const history::Request* request = matching.request_of(record.revision);
  if (request == nullptr) return {};
  int puts = 0;
  for (const history::Step& step : request->steps()) {
    if (step.kind != history::Step::Kind::kPut || step.key != record.key) continue;
    if (step.keeps_value || step.digest == record.digest) return {};
    ++puts;
  }
  return puts == 1 ? request->index : raft::Index(0);
}

/// Returns those of the `unmatched` records that differ from an unused put only in their key or
/// only in their value.
Result<std::vector<WrongRecord>> find_wrong_values(
    FileSystem& fs, const DataDir& dir, const history::History& past, const UnusedPuts& unused,
    const std::vector<const history::Record*>& unmatched) {
  std::vector<history::KeyId> named;
  absl::flat_hash_set<std::uint64_t> digests;
  for (const history::Record* record : unmatched) {
    named.push_back(record->key);
    digests.insert(record->digest);
  }
  std::vector<bool> has_put(past.keys.fingerprints.size());
  unused.for_each([&](const history::Step& put) {
    has_put[put.key] = true;
    if (digests.contains(put.digest)) named.push_back(put.key);
  });
  TRUSS_ASSIGN(const history::KeyNames names, history::read_names(fs, dir, past.keys, named));
  // The first key for each length of a key and digest of a value.
  absl::flat_hash_map<std::pair<std::size_t, std::uint64_t>, ByteView> by_value;
  unused.for_each([&](const history::Step& put) {
    if (!digests.contains(put.digest)) return;
    const ByteView name = names[put.key];
    ByteView& first = by_value.try_emplace({name.size(), put.digest}, name).first->second;
    first = std::min(first, name);
  });
  const history::Matching matching(past);
  std::vector<WrongRecord> out;
  for (const history::Record* record : unmatched) {
    const ByteView name = names[record->key];
    const bool same_key = has_put[record->key] || past.keeping.contains(record->key);
    const auto other = by_value.find({name.size(), record->digest});
    if (!same_key && other == by_value.end()) continue;
    out.push_back({std::string(name), record->revision,
                   std::string(same_key ? name : other->second),
                   correcting_entry(matching, *record)});
  }
  return out;
}

/// Whether the version and the create revision of the put `record` are consistent with `previous`,
/// which is the key's last record before it, or null.
bool continues_key(const history::History& past, const history::Record& record,
                   const history::Record* previous) {
  const history::RecordFields now = past.fields_of(record);
  if (record.wrong_mod_revision || now.version < 1) return false;
  const bool creates = now.version == 1 && now.create_revision == record.revision;
  if (record.revision <= past.floor)
    return creates || (now.version > 1 && now.create_revision <= record.revision);
  const auto before = previous != nullptr ? past.fields_of(*previous) : history::RecordFields();
  // A salvage marks lost revisions as compacted, so the key may have changed among those.
  const std::int64_t known = previous != nullptr ? previous->revision : 1;
  if (known < past.floor) {
    if (creates ||
        (now.version > 1 && now.create_revision > known && now.create_revision <= past.floor))
      return true;
    return previous != nullptr && now.version > before.version &&
           now.create_revision == before.create_revision;
  }
  if (previous == nullptr || previous->tombstone) return creates;
  return now.version - 1 == before.version && now.create_revision == before.create_revision;
}

Result<std::vector<WrongRecord>> find_wrong_metadata(FileSystem& fs, const DataDir& dir,
                                                     const history::History& past) {
  absl::flat_hash_set<std::pair<history::KeyId, std::int64_t>> leases;
  for (const history::Request& request : past.requests) {
    for (const history::Step& step : request.steps())
      if (step.kind == history::Step::Kind::kPut && step.number != 0)
        leases.emplace(step.key, step.number);
  }
  std::vector<const history::Record*> wrong;
  for (history::KeyId key = 0; key < past.keys.fingerprints.size(); ++key) {
    const history::Record* previous = nullptr;
    for (const std::uint32_t n : past.records_by_key[key]) {
      const history::Record& record = past.records[n];
      const std::int64_t lease = past.fields_of(record).lease;
      const bool known_lease = lease == 0 || leases.contains({key, lease});
      if (!record.tombstone && !(known_lease && continues_key(past, record, previous)))
        wrong.push_back(&record);
      previous = &record;
    }
  }
  std::ranges::sort(wrong);
  const auto named = tool::each(wrong, &history::Record::key);
  TRUSS_ASSIGN(const history::KeyNames names, history::read_names(fs, dir, past.keys, named));
  return tool::each(wrong, [&](const history::Record* record) {
    const std::string name(names[record->key]);
    return WrongRecord{name, record->revision, name};
  });
}

}  // namespace

std::string ValueCheck::message() const {
  if (wrong.empty()) {
    return fmt::format(
        "key {} at revision {} has a version, revision or lease that the WAL cannot have produced",
        truss::quoted(wrong_metadata.front().key), wrong_metadata.front().revision);
  }
  const WrongRecord& first = wrong.front();
  return fmt::format(
      "the {} of key {} at revision {} differs from its put in the WAL{}",
      first.key == first.logged_key ? "value" : "name", truss::quoted(first.key), first.revision,
      wrong.size() > 1 ? fmt::format(" ({} records differ in all)", wrong.size()) : "");
}

Result<ValueCheck> compare_values(FileSystem& fs, const Evidence& evidence) {
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, evidence));
  return compare_values(fs, evidence.paths, past);
}

Result<ValueCheck> compare_values(FileSystem& fs, const DataDir& dir,
                                  const history::History& past) {
  // Revision 1 has no records.
  const std::int64_t logged_from = past.complete ? 2 : history::Matching(past).logged_from();
  UnusedPuts unused(past);
  std::vector<const history::Record*> unmatched;
  ValueCheck out{.unchecked_through = std::min(past.revision, logged_from - 1)};
  std::int64_t last_equal = 0;
  for (const std::uint32_t n : past.records_by_key.all()) {
    const history::Record& record = past.records[n];
    if (record.tombstone) continue;
    const bool logged = record.revision >= logged_from;
    const auto kept = [&] { return past.keeping.contains(record.key); };
    const auto puts = past.puts_of(record);
    // Within the revisions that the WAL covers (`logged`), each put explains only one record,
    // unless a put with `ignore_value` may have repeated the value (`kept`).
    if (!puts.empty() && (!logged || unused.use(puts) || kept())) {
      ++out.equal;
      last_equal = std::max(last_equal, record.revision);
    } else if (logged) {
      out.unchecked_through = std::max(out.unchecked_through, record.revision);
      if (!kept() || past.complete) unmatched.push_back(&record);
    }
  }
  std::ranges::sort(unmatched);
  out.unchecked = past.values - out.equal;
  out.has_last_write = !past.requests.empty() && unused.is_used(past.requests.back());
  if (past.complete && out.unchecked == 0) {
    TRUSS_ASSIGN(out.wrong_metadata, find_wrong_metadata(fs, dir, past));
  }
  if (unmatched.empty()) return out;
  TRUSS_ASSIGN(out.wrong, find_wrong_values(fs, dir, past, unused, unmatched));
  out.unchecked -= out.wrong.size();
  // Corruption is more likely than another history if every unmatched record resembles a put. In
  // addition, either the only wrong record has a known entry, or most records are equal and an
  // equal record follows the last wrong one.
  const bool single =
      out.wrong.size() == 1 && out.wrong.front().entry > raft::Index(0) && out.equal > 0;
  out.isolated =
      out.wrong.size() == unmatched.size() &&
      (single || (last_equal > out.wrong.back().revision && out.equal > out.wrong.size()));
  return out;
}

Result<> correct_values(FileSystem& fs, const DataDir& dir, std::vector<WrongRecord>& wrong) {
  std::multimap<raft::Index, WrongRecord*> by_entry;
  for (WrongRecord& record : wrong) by_entry.emplace(record.entry, &record);
  std::map<const WrongRecord*, std::string> values;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    for (auto [it, end] = by_entry.equal_range(entry.index); it != end; ++it) {
      for (const Touch& touch : decode_operation(entry.type, entry.data).touches)
        if (touch.kind == OperationKind::kPut && touch.key == it->second->key)
          values[it->second] = touch.value;
    }
    return true;
  }));
  TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, dir.db));
  TRUSS_ASSIGN(bolt::Bucket keys, db.make(BucketId::kKey));
  std::vector<WrongRecord> remaining;
  for (const WrongRecord& record : wrong) {
    bool replaced = false;
    const auto replace = [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
      TRUSS_ASSIGN(schema::KeyValueView kv, schema::decode_key_value(pair.value));
      if (kv.key != record.key || at.tombstone || std::exchange(replaced, true)) return {};
      kv.value = values.at(&record);
      return keys.put(std::string(pair.key), schema::encode_key_value(kv).view());
    };
    if (values.contains(&record))
      TRUSS_TRY(db.each_record(replace, {record.revision, record.revision}));
    if (!replaced) remaining.push_back(record);
  }
  TRUSS_TRY(db.tx.commit());
  wrong = std::move(remaining);
  return {};
}

}  // namespace truss::waltool
