// Reads the keys of a database file in key order, with one walk over its records.
#include "file_keys.h"

#include "newest_records.h"
#include "revision_of.h"
#include "truss/bolt/page.h"

namespace truss::snaptool {
namespace {

/// Tests whether lookups find the records of a walk, which ignores the keys of branch pages. If a
/// lookup finds the first and the last record of a run within one page, it finds those in between.
class LookupCheck {
 public:
  explicit LookupCheck(bolt::Bucket& keys) : keys_(keys) {}

  void add(const Record& record) {
    if (record.key.data() != last_.value.data() + last_.value.size())
      passed_ = passed() && finds(record);
    last_ = record;
  }
  bool passed() { return passed_ && (last_.key.empty() || finds(last_)); }

 private:
  bool finds(const Record& record) {
    return keys_.get(record.key).value_or(std::nullopt).has_value();
  }

  bolt::Bucket& keys_;
  Record last_;
  bool passed_ = true;
};

class FileKeys final : public KeySource {
 public:
  FileKeys(bolt::Bucket keys, std::int64_t revision, Fields fields)
      : keys_(std::move(keys)), revision_(revision), fields_(fields) {}

  Result<> read(bolt::Tx& tx, const KeyFilter& select) {
    TRUSS_ASSIGN(const Revisions revisions, read_revisions(tx));
    LookupCheck lookups(keys_);
    // Page checksums already verify the branch pages.
    const bool look_up = fields_ == Fields::kAll && !bolt::view_of(tx).checksums;
    TRUSS_TRY(for_each_record(tx, {}, [&](const Record& record) -> Result<bool> {
      if (record.revision.main > revision_) return false;
      if (record.value.empty()) return true;
      TRUSS_ASSIGN(const auto kv, decode(record));
      if (!select(record, kv.key)) return true;
      if (look_up) lookups.add(record);
      records_.add(record, kv.key, kv.version != 1 && record.revision.main > revisions.compact);
      return true;
    }));
    lookups_fail_ = !lookups.passed();
    records_.sort();
    return {};
  }

  Result<std::optional<schema::KeyValueView>> next() override {
    if (position_ == records_.size()) return std::nullopt;
    TRUSS_ASSIGN(const Record record, records_.at(position_++));
    TRUSS_ASSIGN(auto kv, lookups_fail_ ? record_at(keys_, record.revision) : decode(record));
    if (fields_ == Fields::kNoValues) {
      kv.mod_revision = record.revision.main;
      kv.value = {};
    }
    return kv;
  }
  std::int64_t revision() const override { return revision_; }

 private:
  bolt::Bucket keys_;
  const std::int64_t revision_;
  const Fields fields_;
  bool lookups_fail_ = false;  ///< If set, next() fails at the first key that a lookup misses.
  NewestRecords records_;
  std::size_t position_ = 0;
};

}  // namespace

Result<std::unique_ptr<KeySource>> selected_file_keys(DbFile& file, const KeyFilter& select,
                                                      std::int64_t revision, Fields fields) {
  TRUSS_ASSIGN(bolt::Bucket bucket, key_bucket(file));
  TRUSS_ASSIGN(const std::int64_t at, revision_of(file.tx(), revision));
  auto out = std::make_unique<FileKeys>(std::move(bucket), at, fields);
  TRUSS_TRY(out->read(file.tx(), select));
  return out;
}

Result<std::unique_ptr<KeySource>> file_keys(DbFile& file, const KeySet& keys,
                                             std::int64_t revision, Fields fields) {
  const auto select = [&](const Record&, ByteView key) { return keys.contains(key); };
  return selected_file_keys(file, select, revision, fields);
}

}  // namespace truss::snaptool
