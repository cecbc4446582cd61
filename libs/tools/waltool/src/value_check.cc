#include "truss/waltool/value_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "history/matching.h"
#include "truss/bolt/bolt.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/waltool/operation.h"

// compare_values() pairs each stored value with a put in the WAL that has the same key and digest.
// A record without such a put is wrong if the WAL covers its revision and an unused put resembles
// it. Otherwise the record is only unchecked. correct_values() then copies the values from the WAL.
namespace truss::waltool {
namespace {

/// The puts of the WAL that match no record. A put is a pair of its key and its value's digest, and
/// `key->first` is a key's name. `by_value_` is indexed by the name's length and the digest.
class UnusedPuts {
 public:
  explicit UnusedPuts(const history::Matching::PutCounts& counts) {
    for (const auto& [put, count] : counts) {
      if (count <= 0) continue;
      keys_.insert(put.first);
      const history::Key*& key = by_value_[{put.first->first.size(), put.second}];
      if (key == nullptr || put.first->first < key->first) key = put.first;
    }
  }
  /// Returns the key of a put from which `record` differs only in its key or only in its value.
  const history::Key* resembling(const history::Record& record) const {
    if (keys_.contains(record.key)) return record.key;
    const auto found = by_value_.find({record.key->first.size(), record.digest});
    return found == by_value_.end() ? nullptr : found->second;
  }

 private:
  absl::flat_hash_set<const history::Key*> keys_;
  std::map<std::pair<std::size_t, std::uint64_t>, const history::Key*> by_value_;
};

/// Returns the entry that holds the correct value of `record`, or 0. That entry must be the only
/// possible origin of the revision, and must put the key exactly once, with a different value.
raft::Index correcting_entry(const history::History& past, const history::Matching& matching,
                             const history::Record& record) {
  const history::Origin origin = matching.origin_of(record.revision);
  if (origin.records.empty() || !origin.certain()) return {};
  const history::Request& request = past.requests[static_cast<std::size_t>(origin.first)];
  int puts = 0;
  for (const history::Step& step : request.steps) {
    if (step.kind != history::Step::Kind::kPut || step.key != record.key) continue;
    if (step.keeps_value || step.digest == record.digest) return {};
    ++puts;
  }
  return puts == 1 ? request.index : raft::Index(0);
}

/// Whether the version and the create revision of the put `record` are consistent with `previous`,
/// which is the key's last record before it, or null.
bool continues_key(const history::Record& record, const history::Record* previous,
                   std::int64_t compacted) {
  if (record.wrong_mod_revision || record.version < 1) return false;
  const bool creates = record.version == 1 && record.create_revision == record.revision;
  if (record.revision <= compacted)
    return creates || (record.version > 1 && record.create_revision <= record.revision);
  // A salvage marks lost revisions as compacted, so the key may have changed among those.
  const std::int64_t known = previous != nullptr ? previous->revision : 1;
  if (known < compacted) {
    if (creates || (record.version > 1 && record.create_revision > known &&
                    record.create_revision <= compacted))
      return true;
    return previous != nullptr && record.version > previous->version &&
           record.create_revision == previous->create_revision;
  }
  if (previous == nullptr || previous->tombstone) return creates;
  return record.version - 1 == previous->version &&
         record.create_revision == previous->create_revision;
}

std::vector<WrongRecord> find_wrong_metadata(const history::History& past) {
  absl::flat_hash_set<std::pair<const history::Key*, std::int64_t>> leases;
  for (const history::Request& request : past.requests) {
    for (const history::Step& step : request.steps)
      if (step.kind == history::Step::Kind::kPut && step.number != 0)
        leases.emplace(step.key, step.number);
  }
  std::vector<WrongRecord> out;
  for (std::size_t n = 0; n < past.records.size(); ++n) {
    const history::Record& record = past.records[n];
    const auto& [name, positions] = *record.key;
    const auto* own = std::ranges::lower_bound(positions, n);
    const history::Record* previous =
        own == positions.begin() ? nullptr : &past.records[*(own - 1)];
    const bool known_lease = record.lease == 0 || leases.contains({record.key, record.lease});
    if (!record.tombstone && !(known_lease && continues_key(record, previous, past.floor)))
      out.push_back({name, record.revision, name});
  }
  return out;
}

/// Replaces the value in the stored record. Returns false if the record does not exist.
Result<bool> replace_value(bolt::Bucket& keys, const WrongRecord& record, ByteView value) {
  bolt::Cursor cursor = keys.cursor();
  const schema::RevisionKey last({record.revision, INT64_MAX});
  TRUSS_ASSIGN(auto pair, cursor.seek(schema::RevisionKey({record.revision, 0}).view()));
  while (pair && pair->key <= last.view()) {
    TRUSS_ASSIGN(schema::KeyValueView kv, schema::decode_key_value(pair->value));
    if (kv.key == record.key && pair->key.size() == schema::kRevisionKeyBytes) {
      kv.value = value;
      TRUSS_TRY(keys.put(std::string(pair->key), schema::encode_key_value(kv).view()));
      return true;
    }
    TRUSS_ASSIGN(pair, cursor.next());
  }
  return false;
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

Result<ValueCheck> compare_values(FileSystem& fs, const DataDir& dir, const Evidence& evidence) {
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, dir, evidence));
  const history::Matching matching(past);
  history::Matching::PutCounts left = matching.puts();
  std::vector<const history::Record*> unmatched;
  ValueCheck out{.unchecked_through = std::min(past.revision, matching.logged_from() - 1)};
  std::int64_t last_equal = 0;
  for (const history::Record& record : past.records) {
    if (record.tombstone) continue;
    const bool logged = record.revision >= matching.logged_from();
    const bool kept = matching.may_keep_value(record.key);
    const auto put = left.find({record.key, record.digest});
    // Within the revisions that the WAL covers (`logged`), each put explains only one record,
    // unless a put with `ignore_value` may have repeated the value (`kept`).
    if (put != left.end() && (!logged || put->second-- > 0 || kept)) {
      ++out.equal;
      last_equal = record.revision;
    } else if (logged) {
      out.unchecked_through = record.revision;
      if (!kept || past.complete) unmatched.push_back(&record);
    }
  }
  out.unchecked = past.values - out.equal;
  if (past.complete && out.unchecked == 0) out.wrong_metadata = find_wrong_metadata(past);
  if (unmatched.empty()) return out;
  const UnusedPuts unused(left);
  for (const history::Record* record : unmatched) {
    const bool kept = matching.may_keep_value(record->key);
    const history::Key* key = kept ? record->key : unused.resembling(*record);
    if (key == nullptr) continue;
    out.wrong.push_back({record->key->first, record->revision, key->first,
                         correcting_entry(past, matching, *record)});
    --out.unchecked;
  }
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
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, dir.db, {.low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_ASSIGN(bolt::Bucket keys,
               tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kKey)));
  std::vector<WrongRecord> remaining;
  for (const WrongRecord& record : wrong) {
    const auto value = values.find(&record);
    TRUSS_ASSIGN(const bool replaced, value == values.end()
                                          ? Result<bool>(false)
                                          : replace_value(keys, record, value->second));
    if (!replaced) remaining.push_back(record);
  }
  TRUSS_TRY(tx.commit());
  wrong = std::move(remaining);
  return {};
}

}  // namespace truss::waltool
