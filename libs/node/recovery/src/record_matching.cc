#include "truss/recovery/record_matching.h"

#include <algorithm>
#include <map>

#include "renamed_files.h"
#include "truss/apply/log_request.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/page.h"
#include "truss/raft/codec.h"
#include "truss/schema/key_value.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"
#include "truss/wal/salvage.h"

namespace truss::recovery {
namespace {

constexpr std::size_t kMatchedChunkBytes = 1 << 20;
/// A corrupt overflow count must not cause an allocation as large as the file.
constexpr std::uint64_t kMaxMatchedLeafBytes = 64 << 20;

using PutVisitor = std::function<void(const mvcc::PutRequest&)>;

/// `op` is the variant of a LogRequest or of a RequestOp.
template <class Op>
void visit_puts_of(const Op& op, const PutVisitor& visit) {
  if (const auto* put = std::get_if<mvcc::PutRequest>(&op)) visit(*put);
  const auto* txn = std::get_if<mvcc::TxnRequest>(&op);
  if (txn == nullptr) return;
  for (const mvcc::RequestOp& nested : txn->success) visit_puts_of(nested.op, visit);
  for (const mvcc::RequestOp& nested : txn->failure) visit_puts_of(nested.op, visit);
}

void visit_segments(FileSystem& files, const std::string& wal_dir,
                    const std::vector<wal::SegmentName>& names, const PutVisitor& visit) {
  const auto on_record = [&](const wal::inspect::ScannedRecord& scanned) {
    if (scanned.record.type != wal::RecordType::kEntry) return;
    const auto entry = raft::decode_entry(scanned.record.data);
    if (!entry || entry->type != raft::EntryType::kNormal || entry->data.empty()) return;
    if (const auto request = decode_log_request(entry->data.view())) {
      visit_puts_of(request->op, visit);
    }
  };
  (void)wal::inspect::scan(files, wal_dir, names,
                           {on_record, [](const wal::inspect::Fault&) {}, {}});
}

/// Visits each put in the intact entries of a WAL that may be corrupt, whether or not it took
/// effect. That includes the segments that a repair has set aside. Reading ends silently at an I/O
/// error.
void for_each_wal_put(FileSystem& files, const std::string& wal_dir, const PutVisitor& visit) {
  if (const auto names = wal::inspect::segments_of(files, wal_dir))
    visit_segments(files, wal_dir, *names, visit);
  for (const std::string& file : files.list(wal_dir).value_or(std::vector<std::string>())) {
    const auto name = wal::parse_segment_name(file.substr(0, file.rfind('.')));
    if (!name || !file.ends_with(wal::kCorruptSuffix)) continue;
    RenamedFiles view(files, wal_dir);
    view.show_as(file, name->file_name());
    visit_segments(view, wal_dir, {*name}, visit);
  }
}

/// A read-only file in which some ranges are replaced.
class PatchedFile final : public File {
 public:
  explicit PatchedFile(std::unique_ptr<File> file) : file_(std::move(file)) {}

  void patch(std::uint64_t offset, std::string bytes) { patches_[offset] = std::move(bytes); }
  void forget_patches() { patches_.clear(); }

  Result<std::size_t> pread(std::span<char> dst, std::uint64_t offset) override {
    TRUSS_ASSIGN(const std::size_t got, file_->pread(dst, offset));
    for (const auto& [at, bytes] : patches_) {
      const auto first = std::max<std::uint64_t>(at, offset);
      const auto end = std::min<std::uint64_t>(at + bytes.size(), offset + got);
      if (first < end) bytes.copy(dst.data() + (first - offset), end - first, first - at);
    }
    return got;
  }
  Result<std::uint64_t> size() override { return file_->size(); }
  Result<> pwrite(ByteView, std::uint64_t) override { return refuse(); }
  Result<> pwritev(std::span<const ByteView>, std::uint64_t) override { return refuse(); }
  Result<> sync_data() override { return refuse(); }
  Result<> sync() override { return refuse(); }
  Result<> truncate(std::uint64_t) override { return refuse(); }
  Result<> allocate(std::uint64_t) override { return refuse(); }
  Result<> try_lock(LockKind, bool) override { return refuse(); }
  Result<std::unique_ptr<Mapping>> map(std::uint64_t, MapOptions) override { return refuse(); }

 private:
  static Unexpected refuse() { return fail(Code::kFailedPrecondition, "the file is read-only"); }

  const std::unique_ptr<File> file_;
  std::map<std::uint64_t, std::string> patches_;
};

/// Recovers corrupt records through their checksums, which a corrupt leaf page still holds. It
/// serves one query at a time. If a query starts at an unreadable range, the matcher loads the
/// corrupt leaf and collects candidate records: first from each of the other sources, and then from
/// the WAL. A candidate that has the stored checksum is patched into `file_` in memory, and the
/// scan is repeated. A result of `{true, next}` means that the records before `next` are
/// unavailable.
class RecordMatcher : public std::enable_shared_from_this<RecordMatcher> {
 public:
  RecordMatcher(std::unique_ptr<File> file, const std::string& path, const bolt::Meta& meta,
                std::vector<RecordSource> other_sources, FileSystem& files, std::string wal_dir)
      : file_(std::move(file)),
        meta_(meta),
        reader_(file_, path, meta),
        other_sources_(std::move(other_sources)),
        files_(files),
        wal_dir_(std::move(wal_dir)) {}

  /// Returns whether the file is in the state `target`.
  bool load_state(const DatabaseState& target) {
    std::optional<std::uint64_t> index;
    const auto note = [&](ByteView key, ByteView value) {
      if (key == schema::kConsistentIndexKey) index = schema::decode_u64(value).value_or(0);
      if (key == schema::kFinishedCompactKey) {
        finished_ =
            schema::decode_revision(value).value_or(schema::DecodedRevision()).revision.main;
      }
      return true;
    };
    const auto unreadable = reader_.scan(schema::bucket_name(schema::BucketId::kMeta), "", note);
    return !unreadable && index == target.index && finished_ <= target.compacted;
  }

  void read(const RecordQuery& query, RecordSource::Done done) {
    // Below an unfinished compaction, the file has records that the target lacks.
    const auto compacted = BucketPosition::after_revision(query.target.compacted);
    if (query.bucket == schema::BucketId::kKey && finished_ != query.target.compacted &&
        query.from < compacted) {
      return done(RecordChunk{true, compacted});
    }
    query_ = query;
    file_.forget_patches();
    RecordChunk chunk = scan();
    if (!chunk.unavailable || !load_leaf()) return done(std::move(chunk));
    done_ = std::move(done);
    ask(0, {false, unreadable_range_->first});
  }

 private:
  /// Reads records up to the next unreadable range. The chunk is `unavailable` if the query starts
  /// in an unreadable range.
  RecordChunk scan() {
    RecordChunk chunk{.next = query_.end};
    std::size_t bytes = 0;
    const auto take = [&](ByteView key, ByteView value) {
      const BucketPosition position{false, std::string(key)};
      if (bytes >= kMatchedChunkBytes) chunk.next = std::min(chunk.next, position);
      if (position >= chunk.next) return false;
      bytes += key.size() + value.size();
      chunk.records.emplace_back(key, value);
      return true;
    };
    unreadable_range_ = reader_.scan(schema::bucket_name(query_.bucket), query_.from.key, take);
    if (!unreadable_range_) return chunk;
    if (unreadable_range_->bucket.empty()) return {true, BucketPosition::end()};
    if (unreadable_range_->first <= query_.from.key) return {true, unreadable_range_end()};
    chunk.next = std::min(chunk.next, BucketPosition{false, unreadable_range_->first});
    return chunk;
  }

  BucketPosition unreadable_range_end() const {
    return unreadable_range_->end ? BucketPosition{false, *unreadable_range_->end}
                                  : BucketPosition::end();
  }

  /// Reads the page of the unreadable range. Returns whether it is a leaf with corrupt records.
  bool load_leaf() {
    corrupt_.clear();
    if (unreadable_range_->bucket.empty()) return false;
    leaf_offset_ = unreadable_range_->page * meta_.page_size;
    if (!read_leaf(meta_.page_size)) return false;
    const std::uint64_t bytes = (std::uint64_t{leaf_.overflow()} + 1) * meta_.page_size;
    if (bytes > kMaxMatchedLeafBytes || !read_leaf(bytes) || !leaf_.has_trailer()) return false;
    for (std::uint32_t i = 0; i < leaf_.count; ++i) {
      bolt::KeyValue pair;
      if (leaf_.pair(i, pair) && !leaf_.record_matches(i, pair)) corrupt_.emplace_back(i, pair);
    }
    return !corrupt_.empty();
  }

  bool read_leaf(std::uint64_t bytes) {
    leaf_bytes_.resize(bytes);
    return file_.pread(leaf_bytes_, leaf_offset_).value_or(0) == bytes &&
           leaf_.read_header(leaf_bytes_.data(), bytes) && leaf_.leaf;
  }

  /// Completes the query if the unreadable range has been filled. Otherwise passes the next chunk
  /// of `source`, in whatever state that source has, to offer(), and repeats. The WAL is tried
  /// last.
  void ask(std::size_t source, const BucketPosition& from) {
    RecordChunk chunk = scan();
    if (!chunk.unavailable) return std::exchange(done_, nullptr)(std::move(chunk));
    if (source == other_sources_.size()) {
      offer_wal_puts();
      return std::exchange(done_, nullptr)(scan());
    }
    BucketPosition end = unreadable_range_end();
    if (query_.bucket == schema::BucketId::kKey) {
      end = std::min(end, BucketPosition::after_revision(query_.target.revision));
    }
    const BucketPosition first{false, unreadable_range_->first};
    if (from >= end) return ask(source + 1, first);
    other_sources_[source].read(
        {other_sources_[source].state, query_.bucket, from, end},
        [self = shared_from_this(), source, from, first](Result<RecordChunk> got) {
          if (!got || got->next <= from) return self->ask(source + 1, first);
          for (const auto& [key, value] : got->records) self->offer(key, value);
          self->ask(source, got->next);
        });
  }

  /// Builds candidates from the puts in the WAL. A put has no revisions or version, so those come
  /// from the corrupt record, whose key or value must also match the put's.
  void offer_wal_puts() {
    if (wal_dir_.empty() || query_.bucket != schema::BucketId::kKey) return;
    for_each_wal_put(files_, wal_dir_, [this](const mvcc::PutRequest& put) {
      for (const auto& [i, stored] : corrupt_) {
        auto kv = schema::decode_key_value(stored.value);
        if (!kv || kv->key.size() != put.key.size() || kv->value.size() != put.value.size() ||
            (kv->key != put.key && kv->value != put.value)) {
          continue;
        }
        kv->key = put.key;
        kv->value = put.value;
        offer(std::string(stored.key), std::string(mvcc::KeyValue::encode(*kv).record));
      }
    });
  }

  /// Patches the candidate record into the leaf if it has the checksum of a corrupt record.
  void offer(const std::string& key, const std::string& value) {
    for (const auto& [i, stored] : corrupt_) {
      if (stored.key.size() != key.size() || stored.value.size() != value.size()) continue;
      std::string bytes = key + value;
      bolt::KeyValue candidate = stored;
      candidate.key = ByteView(bytes).substr(0, key.size());
      candidate.value = ByteView(bytes).substr(key.size());
      if (!leaf_.record_matches(i, candidate)) continue;
      file_.patch(leaf_offset_ + static_cast<std::uint64_t>(stored.key.data() - leaf_.data),
                  std::move(bytes));
    }
  }

  PatchedFile file_;
  const bolt::Meta meta_;
  const bolt::IntactReader reader_;
  const std::vector<RecordSource> other_sources_;
  FileSystem& files_;
  const std::string wal_dir_;
  std::int64_t finished_ = 0;  ///< the last compaction that has finished in the file

  RecordQuery query_;
  RecordSource::Done done_;
  std::optional<bolt::Corruption> unreadable_range_;  ///< at which the last scan ended
  std::uint64_t leaf_offset_ = 0;
  std::string leaf_bytes_;
  bolt::PageRef leaf_;
  std::vector<std::pair<std::uint32_t, bolt::KeyValue>> corrupt_;  ///< elements of `leaf_`
};

}  // namespace

std::optional<RecordSource> matching_source(PeerRpcService& peer_rpc, FileSystem& files,
                                            const std::string& path, const DatabaseState& target,
                                            const std::vector<RecordSource>& other_sources,
                                            const std::string& wal_dir) {
  const auto choice =
      files.open(path, {})
          .and_then([](const auto& file) { return bolt::read_head(*file); })
          .and_then([&](const std::string& head) { return bolt::choose_meta(head, path); });
  if (!choice) return std::nullopt;
  const auto matcher_of = [&](const bolt::Meta& meta) -> std::shared_ptr<RecordMatcher> {
    auto file = files.open(path, {});
    if (!file || !meta.root_checksum) return nullptr;
    auto made = std::make_shared<RecordMatcher>(*std::move(file), path, meta, other_sources, files,
                                                wal_dir);
    return made->load_state(target) ? made : nullptr;
  };
  auto matcher = matcher_of(choice->meta);
  if (!matcher && choice->other_valid) matcher = matcher_of(choice->other);
  if (!matcher) return std::nullopt;
  return RecordSource{
      "other members or the WAL, matched by checksum", target,
      [&peer_rpc, matcher](const RecordQuery& query, RecordSource::Done done) {
        peer_rpc.executor().post([matcher, query, done = std::move(done)]() mutable {
          matcher->read(query, std::move(done));
        });
      }};
}

}  // namespace truss::recovery
