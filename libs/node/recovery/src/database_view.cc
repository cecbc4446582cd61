#include "truss/recovery/database_view.h"

#include <algorithm>

#include "truss/bolt/meta.h"
#include "truss/bolt/meta_pages.h"
#include "truss/schema/key_value.h"
#include "truss/schema/records.h"
#include "truss/schema/stored_term.h"

/// A DatabaseView is one committed state of a database file. It supplies records to a repair, which
/// rebuilds a possibly different state, the "target". read() limits the query to the range in which
/// both states agree (see usable_from()), and then scans until the chunk is full or a corrupt page
/// makes a range of keys unreadable. Records that the target's compaction removes are left out.
/// `RecordChunk{true, next}` means "unavailable up to `next`".
namespace truss::recovery {
namespace {

constexpr std::size_t kRecordChunkBytes = 1 << 20;
constexpr ByteView kKeyBucket = schema::bucket_name(schema::BucketId::kKey);

BucketPosition start_of(const bolt::Corruption& unreadable) {
  if (unreadable.bucket.empty()) return {};
  // An unreadable range inside a leaf starts at an intact key plus a zero byte. No record can lie
  // between that position and the next sub-revision, so the range is narrowed to start there.
  if (unreadable.bucket == kKeyBucket && unreadable.first.ends_with('\0')) {
    const auto intact =
        schema::decode_revision(ByteView(unreadable.first).substr(0, unreadable.first.size() - 1));
    if (intact) {
      const schema::RevisionKey next({intact->revision.main, intact->revision.sub + 1});
      return {false, std::string(next.view())};
    }
  }
  return {false, unreadable.first};
}

BucketPosition end_of(const bolt::Corruption& unreadable) {
  if (unreadable.bucket.empty() || !unreadable.end) return BucketPosition::end();
  return {false, *unreadable.end};
}

bool is_before(ByteView key, const BucketPosition& position) {
  return position.at_end || key < position.key;
}

}  // namespace

DatabaseView::DatabaseView(std::shared_ptr<File> file, const std::string& path,
                           const bolt::Meta& meta)
    : file_(std::move(file)),
      reader_(*file_, path, meta),
      has_checksums_(meta.root_checksum.has_value()),
      state_{.size_bytes = meta.high_water * meta.page_size} {}

std::vector<std::shared_ptr<DatabaseView>> DatabaseView::of_file(FileSystem& files,
                                                                 const std::string& path) {
  auto opened = files.open(path, {});
  if (!opened) return {};
  const std::shared_ptr<File> file = *std::move(opened);
  const auto choice = bolt::read_head(*file).and_then(
      [&](const std::string& head) { return bolt::choose_meta(head, path); });
  if (!choice) return {};
  std::vector views = {std::make_shared<DatabaseView>(file, path, choice->meta)};
  // Without checksums, nothing would show that pages of the older state have been reused.
  if (choice->other_valid && choice->other.root_checksum &&
      choice->other.root != choice->meta.root) {
    views.push_back(std::make_shared<DatabaseView>(file, path, choice->other));
  }
  std::erase_if(views, [](const auto& view) { return !view->load_state(); });
  return views;
}

/// Commits the pending writes of a running member, and returns a view that keeps that state.
void DatabaseView::pin(mvcc::Backend& backend, const mvcc::Store& store, Executor& executor,
                       Pinned done) {
  const std::uint64_t term = backend.term();
  const auto open = [&backend, &store, term]() -> Result<std::shared_ptr<DatabaseView>> {
    TRUSS_ASSIGN(auto pinned, backend.committed());
    auto view = std::make_shared<DatabaseView>(pinned.readers().cached, backend.path(),
                                               bolt::meta_of(pinned.tx()));
    view->pinned_.emplace(std::move(pinned));
    view->store_ = &store;
    if (term == backend.term()) view->state_.term = term;  // level 3.4 does not store the term
    TRUSS_TRY(view->load_state());
    const std::int64_t revision = store.current_revision();
    if (backend.consistent_index() == view->state_.index) view->state_.revision = revision;
    return view;
  };
  backend.commit([open, &executor, done = std::move(done)]() mutable {
    executor.post([view = open(), done = std::move(done)]() mutable { done(std::move(view)); });
  });
}

Result<> DatabaseView::load_meta_record(ByteView key, ByteView value) {
  if (key == schema::kConsistentIndexKey) {
    TRUSS_ASSIGN(state_.index, schema::decode_u64(value));
  } else if (key == schema::kTermKey && state_.term == 0) {
    TRUSS_ASSIGN(state_.term, schema::decode_u64(value));
  } else if (key == schema::kScheduledCompactKey || key == schema::kFinishedCompactKey) {
    TRUSS_ASSIGN(const auto mark, schema::decode_revision(value));
    state_.compacted = std::max(state_.compacted, mark.revision.main);
    if (key == schema::kFinishedCompactKey) finished_compaction_ = mark.revision.main;
  }
  return {};
}

/// Reads `state_` from the file. The term and the revision are 0 if they cannot be trusted or read.
Result<> DatabaseView::load_state() {
  const bool has_live_term = state_.term != 0;
  Result<> loaded;
  const auto unreadable = reader_.scan(schema::bucket_name(schema::BucketId::kMeta), "",
                                       [&](ByteView key, ByteView value) {
                                         loaded = load_meta_record(key, value);
                                         return loaded.has_value();
                                       });
  if (unreadable) return fail(Code::kCorruption, unreadable->message);
  // A restore writes one entry per member, so the member count shows whether its term is outdated.
  std::uint64_t members = 0;
  std::string cluster_version;
  (void)reader_.scan(schema::bucket_name(schema::BucketId::kMembers), "",
                     [&](ByteView, ByteView) { return ++members < state_.index; });
  if (!has_live_term) {
    (void)reader_.scan(schema::bucket_name(schema::BucketId::kCluster), "",
                       [&](ByteView key, ByteView value) {
                         if (key == schema::kClusterVersionKey) cluster_version = value;
                         return true;
                       });
  }
  if (schema::term_may_be_outdated(state_.term, state_.index, std::max<std::uint64_t>(members, 1),
                                   cluster_version))
    state_.term = 0;
  const std::optional<std::string> last = reader_.last_key(kKeyBucket);
  if (!last) return loaded;
  const auto newest = schema::decode_revision(*last);
  if (!newest && !last->empty()) return loaded;
  state_.revision =
      std::max<std::int64_t>({1, state_.compacted, newest ? newest->revision.main : 0});
  return loaded;
}

/// Finds the newest revision of each key that changed between the last finished compaction and
/// `at`. Changes before `complete_from`, the end of the last unreadable range, may be missing.
const DatabaseView::Changes& DatabaseView::changes_until(std::int64_t at) {
  if (changes_ && changes_->at == at) return *changes_;
  Changes& changes = changes_.emplace(Changes{at});
  const BucketPosition end = BucketPosition::after_revision(at);
  const auto note = [&](ByteView key, ByteView value) {
    if (!is_before(key, end)) return false;
    const auto record = schema::decode_revision(key);
    const auto kv = schema::decode_key_value(value);
    if (record && kv) changes.newest.insert_or_assign(std::string(kv->key), record->revision);
    return true;
  };
  for (auto from = BucketPosition::after_revision(finished_compaction_); from < end;) {
    const auto unreadable = reader_.scan(kKeyBucket, from.key, note);
    if (!unreadable || start_of(*unreadable) >= end) break;
    from = end_of(*unreadable) > from ? end_of(*unreadable) : end;
    changes.complete_from = std::min(from, end);
  }
  return changes;
}

/// Returns the first position from which this view agrees with the target, or the end if it never
/// does. Buckets other than `key` change in place, so they need the same consistent index. Key
/// records differ only by compaction: this view must not have compacted them further than the
/// target, and must know which ones survive the target's compaction, from `store_` or a scan.
BucketPosition DatabaseView::usable_from(const RecordQuery& query) {
  const DatabaseState& target = query.target;
  if (query.bucket != schema::BucketId::kKey) {
    return state_.index == target.index ? BucketPosition() : BucketPosition::end();
  }
  if (state_.compacted > target.compacted) return BucketPosition::after_revision(state_.compacted);
  if (state_.revision != 0 && state_.revision < target.compacted) return BucketPosition::end();
  if (finished_compaction_ == target.compacted ||
      query.from >= BucketPosition::after_revision(target.compacted)) {
    return {};
  }
  if (store_ != nullptr && state_.revision != 0) return {};
  return changes_until(target.compacted).complete_from;
}

/// Whether a record of the bucket `key` remains after a compaction at `at`.
Result<bool> DatabaseView::survives(ByteView key, ByteView value, std::int64_t at) {
  if (finished_compaction_ >= at) return true;
  TRUSS_ASSIGN(const auto record, schema::decode_revision(key));
  if (record.revision.main > at) return true;
  if (record.tombstone && record.revision.main != at) return false;
  TRUSS_ASSIGN(const auto kv, schema::decode_key_value(value));
  if (store_ != nullptr && state_.revision != 0) {
    return store_->is_newest_at(kv.key, record.revision, at);
  }
  const auto& newest = changes_until(at).newest;
  const auto found = newest.find(std::string(kv.key));
  return found == newest.end() || found->second == record.revision;
}

Result<RecordChunk> DatabaseView::read_range(const RecordQuery& query, const BucketPosition& end) {
  RecordChunk chunk{.next = end};
  std::size_t bytes = 0;
  Result<bool> wanted = true;
  const auto take = [&](ByteView key, ByteView value) {
    if (!is_before(key, end)) return false;
    if (bytes >= kRecordChunkBytes) {
      chunk.next = {false, std::string(key)};
      return false;
    }
    bytes += key.size() + value.size();
    if (query.bucket == schema::BucketId::kKey) {
      wanted = survives(key, value, query.target.compacted);
    }
    if (wanted.value_or(false)) chunk.records.emplace_back(key, value);
    return wanted.has_value();
  };
  const auto unreadable = reader_.scan(schema::bucket_name(query.bucket), query.from.key, take);
  if (!wanted) return Unexpected(wanted.error());
  if (unreadable && start_of(*unreadable) <= query.from)
    return RecordChunk{true, end_of(*unreadable)};
  if (unreadable) chunk.next = std::min(end, start_of(*unreadable));
  return chunk;
}

Result<RecordChunk> DatabaseView::read(const RecordQuery& query) {
  BucketPosition end = query.end;
  if (query.bucket == schema::BucketId::kKey && state_.revision != 0) {
    end = std::min(end, BucketPosition::after_revision(state_.revision));
  }
  if (query.from >= end) return RecordChunk{true, BucketPosition::end()};
  if (BucketPosition first = usable_from(query); query.from < first) {
    return RecordChunk{true, std::move(first)};
  }
  return read_range(query, end);
}

Result<RecordChunk> DatabaseView::read_stored(RecordQuery query) {
  query.target.compacted = 0;
  return read_range(query, query.end);
}

}  // namespace truss::recovery
