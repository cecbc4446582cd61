#include "truss/snaptool/diff.h"

#include <bit>
#include <vector>

#include "file_keys.h"
#include "revision_of.h"
#include "truss/schema/fingerprint.h"
#include "truss/snaptool/records.h"

namespace truss::snaptool {
namespace {

using schema::KeyValueView;

/// Shows what differs between two states of a key, and counts it.
class Judge {
 public:
  Judge(bool touched, const DiffSink& sink) : touched_(touched), sink_(sink) {}

  Result<> only_a(const KeyValueView& a) {
    ++counts.removed;
    return sink_({Difference::Kind::kRemoved, a, {}});
  }
  Result<> only_b(const KeyValueView& b) {
    ++counts.added;
    return sink_({Difference::Kind::kAdded, {}, b});
  }
  Result<> both(const KeyValueView& a, const KeyValueView& b) {
    if (a == b) return {};
    if (a.value != b.value) {
      ++counts.changed;
      return sink_({Difference::Kind::kChanged, a, b});
    }
    if (!touched_) return {};
    ++counts.touched;
    return sink_({Difference::Kind::kTouched, a, b});
  }

  DiffCounts counts;

 private:
  const bool touched_;
  const DiffSink& sink_;
};

/// Counts the bytes that one walk reads, and tells of them now and then.
class Mileage {
 public:
  Mileage(const Progress& progress, std::uint64_t total) : progress_(progress), total_(total) {
    if (progress_) progress_(0, total_);
  }
  void add(std::uint64_t bytes) {
    constexpr std::uint64_t kEvery = 64 << 10;
    done_ += bytes;
    if (!progress_ || done_ - told_ < kEvery) return;
    told_ = done_;
    progress_(done_, total_);
  }

 private:
  const Progress& progress_;
  const std::uint64_t total_;
  std::uint64_t done_ = 0;
  std::uint64_t told_ = 0;
};

/// The records of one file up to a revision, one after the other.
class RecordStream {
 public:
  RecordStream(DbFile& file, const bolt::Bucket& keys, std::int64_t last, Mileage& mileage)
      : cursor_(keys.cursor()), last_(last), memory_(file.tx()), mileage_(mileage) {}

  Result<> start() {
    TRUSS_ASSIGN(const auto pair, cursor_.first());
    return take(pair);
  }
  Result<> advance() {
    const std::uint64_t bytes = record_->key.size() + record_->value.size();
    memory_.touched(bytes);
    mileage_.add(bytes);
    TRUSS_ASSIGN(const auto pair, cursor_.next());
    return take(pair);
  }
  /// nullopt at the end.
  const std::optional<Record>& record() const { return record_; }

 private:
  Result<> take(const std::optional<bolt::KeyValue>& pair) {
    record_.reset();
    if (!pair) return {};
    TRUSS_ASSIGN(const auto decoded, schema::decode_revision(pair->key));
    if (decoded.revision.main > last_) return {};
    record_ = Record{decoded.revision, decoded.tombstone, pair->key, pair->value};
    return {};
  }

  bolt::Cursor cursor_;
  const std::int64_t last_;
  MemorySparer memory_;
  Mileage& mileage_;
  std::optional<Record> record_;
};

/// Compares two sources key by key, and returns whether `a` has any key.
Result<bool> compare_sources(KeySource& a, KeySource& b, Judge& judge, const Progress& progress) {
  Mileage mileage(progress, 0);
  TRUSS_ASSIGN(auto left, a.next());
  TRUSS_ASSIGN(auto right, b.next());
  const bool a_has_keys = left.has_value();
  while (left || right) {
    const bool take_left = left && (!right || left->key <= right->key);
    const bool take_right = right && (!left || right->key <= left->key);
    if (take_left && take_right) {
      TRUSS_TRY(judge.both(*left, *right));
    } else if (take_left) {
      TRUSS_TRY(judge.only_a(*left));
    } else {
      TRUSS_TRY(judge.only_b(*right));
    }
    if (take_left) {
      mileage.add(left->key.size() + left->value.size());
      TRUSS_ASSIGN(left, a.next());
    }
    if (take_right) {
      mileage.add(right->key.size() + right->value.size());
      TRUSS_ASSIGN(right, b.next());
    }
  }
  return a_has_keys;
}

/// A set of keys that may also contain a few keys that were never inserted (a Bloom filter).
class ApproximateKeySet {
 public:
  /// Takes one bit for every 16 to 32 bytes of the files whose keys it may receive.
  explicit ApproximateKeySet(std::uint64_t file_bytes) : bits_(std::bit_ceil(file_bytes / 32)) {}

  bool empty() const { return empty_; }
  bool contains(ByteView key) const { return bits_[position(key)]; }
  void insert(ByteView key) {
    bits_[position(key)] = true;
    empty_ = false;
  }

 private:
  std::size_t position(ByteView key) const {
    return schema::fingerprint(key).low & (bits_.size() - 1);
  }

  std::vector<bool> bits_;
  bool empty_ = true;
};

class FileDiff {
 public:
  FileDiff(DbFile& a, DbFile& b, bolt::Bucket keys_a, bolt::Bucket keys_b,
           const DiffOptions& options, Judge& judge)
      : a_(a),
        b_(b),
        keys_a_(std::move(keys_a)),
        keys_b_(std::move(keys_b)),
        range_(options.range),
        suspects_(a.file_bytes() + b.file_bytes()),
        progress_(options.progress),
        judge_(judge) {}

  Result<> run() {
    TRUSS_TRY(collect_suspects());
    if (suspects_.empty()) return {};
    Mileage mileage = new_walk();
    // A key that is selected by chance has the same state in both files, so it is not reported.
    const KeyFilter select = [&](const Record& record, ByteView key) {
      mileage.add(record.key.size() + record.value.size());
      return suspects_.contains(key) && range_.contains(key);
    };
    TRUSS_ASSIGN(const auto a,
                 selected_file_keys(a_, select, judge_.counts.revision_a, Fields::kAll));
    TRUSS_ASSIGN(const auto b,
                 selected_file_keys(b_, select, judge_.counts.revision_b, Fields::kAll));
    TRUSS_TRY(compare_sources(*a, *b, judge_, {}));
    return {};
  }

 private:
  Mileage new_walk() const { return {progress_, a_.file_bytes() + b_.file_bytes()}; }

  /// Keys of records that only one of the files has. Of all others the whole history is the same.
  Result<> collect_suspects() {
    Mileage mileage = new_walk();
    RecordStream a(a_, keys_a_, judge_.counts.revision_a, mileage);
    RecordStream b(b_, keys_b_, judge_.counts.revision_b, mileage);
    TRUSS_TRY(a.start());
    TRUSS_TRY(b.start());
    while (a.record() || b.record()) {
      const bool take_a =
          a.record() && (!b.record() || a.record()->revision <= b.record()->revision);
      const bool take_b =
          b.record() && (!a.record() || b.record()->revision <= a.record()->revision);
      const bool same = take_a && take_b && a.record()->key == b.record()->key &&
                        a.record()->value == b.record()->value;
      if (!same && take_a) TRUSS_TRY(suspect(*a.record()));
      if (!same && take_b) TRUSS_TRY(suspect(*b.record()));
      if (take_a) TRUSS_TRY(a.advance());
      if (take_b) TRUSS_TRY(b.advance());
    }
    return {};
  }
  Result<> suspect(const Record& record) {
    if (record.value.empty()) return {};
    TRUSS_ASSIGN(const auto kv, decode(record));
    if (range_.contains(kv.key)) suspects_.insert(kv.key);
    return {};
  }

  DbFile& a_;
  DbFile& b_;
  bolt::Bucket keys_a_;
  bolt::Bucket keys_b_;
  const KeySet& range_;
  ApproximateKeySet suspects_;
  const Progress& progress_;
  Judge& judge_;
};

}  // namespace

Result<DiffCounts> diff_files(DbFile& a, DbFile& b, const DiffOptions& options,
                              const DiffSink& sink) {
  Judge judge(options.touched, sink);
  TRUSS_ASSIGN(judge.counts.revision_a, revision_of(a.tx(), options.revision_a));
  TRUSS_ASSIGN(judge.counts.revision_b, revision_of(b.tx(), options.revision_b));
  TRUSS_ASSIGN(bolt::Bucket keys_a, key_bucket(a));
  TRUSS_ASSIGN(bolt::Bucket keys_b, key_bucket(b));
  TRUSS_TRY(FileDiff(a, b, std::move(keys_a), std::move(keys_b), options, judge).run());
  return judge.counts;
}

Result<DiffCounts> diff_sources(KeySource& a, KeySource& b, bool touched, const DiffSink& sink,
                                const Progress& progress) {
  Judge judge(touched, sink);
  judge.counts.revision_a = a.revision();
  judge.counts.revision_b = b.revision();
  TRUSS_ASSIGN(judge.counts.a_has_keys, compare_sources(a, b, judge, progress));
  return judge.counts;
}

}  // namespace truss::snaptool
