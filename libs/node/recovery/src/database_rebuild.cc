#include "truss/recovery/database_rebuild.h"

#include <algorithm>

#include "truss/common/text.h"
#include "truss/schema/revision.h"

/// Writes a new database in the state `target_`, one bucket after another. advance() asks the first
/// source whose `usable_from` is not beyond `position_`. take() then either writes the returned
/// chunk and moves `position_`, or moves `usable_from` past the range that the source lacks. The
/// rebuild fails if no source is left for a range. With an empty `path_`, there is no `builder_`,
/// and nothing is written.
namespace truss::recovery {
namespace {

constexpr int kMaxSourceFailures = 3;
/// Writing back in steps keeps the final sync from delaying the syncs of the WAL.
constexpr std::uint64_t kRebuildWriteBackBytes = 8 << 20;

std::string range_text(schema::BucketId bucket, const BucketPosition& from,
                       const BucketPosition& end) {
  if (bucket == schema::BucketId::kKey) {
    const auto first = schema::decode_revision(from.key).value_or(schema::DecodedRevision{{1, 0}});
    const auto next = schema::decode_revision(end.key).value_or(first).revision;
    return "revisions " + std::to_string(first.revision.main) + " to " +
           std::to_string(next.sub == 0 ? next.main - 1 : next.main);
  }
  std::string text = "the records of bucket " + std::string(schema::bucket_name(bucket));
  if (!from.key.empty()) text += " from key " + to_hex(from.key);
  if (!end.at_end) text += " before key " + to_hex(end.key);
  return text;
}

/// Returns whether `chunk` makes progress, holds values, and stays within the requested range.
bool fits_query(const RecordChunk& chunk, const RecordQuery& query) {
  if (chunk.next <= query.from || chunk.checksums) return false;
  if (chunk.unavailable) return true;
  if (chunk.next > query.end) return false;
  return chunk.records.empty() || (chunk.records.front().first >= query.from.key &&
                                   BucketPosition{false, chunk.records.back().first} < chunk.next);
}

}  // namespace

std::string rebuilt_db_path(const std::string& snap_dir) {
  return join_path(snap_dir, "db.tmp.repair");
}

void DatabaseRebuild::begin(const Services& environment, std::string path,
                            const DatabaseState& target, std::vector<RecordSource> sources,
                            Done done) {
  const auto rebuild = std::make_shared<DatabaseRebuild>(environment.files, std::move(path), target,
                                                         std::move(done));
  for (RecordSource& source : sources) rebuild->sources_.push_back({std::move(source)});
  const Result<> created = rebuild->create(environment);
  created ? rebuild->advance() : rebuild->finish(created);
}

Result<> DatabaseRebuild::create(const Services& environment) {
  // The revision is 0 if the page with the newest revision is corrupt.
  if (target_.revision == 0) {
    return fail(Code::kDataLoss,
                std::string(path_.empty() ? "this member has no" : "no member has an") +
                    " intact copy of the newest revisions");
  }
  if (path_.empty()) return begin_bucket();
  const std::string dir = parent_path(path_);
  (void)files_.remove(path_);
  const auto room = environment.free_bytes ? environment.free_bytes(dir) : std::nullopt;
  if (room && *room < target_.size_bytes) {
    return fail(Code::kResourceExhausted,
                dir + ": a repair needs " + std::to_string(target_.size_bytes) +
                    " bytes for the new database, but only " + std::to_string(*room) + " are free");
  }
  TRUSS_ASSIGN(file_, files_.open(path_, {.write = true, .create = true, .truncate = true}));
  builder_ = std::make_unique<bolt::Builder>(*file_, path_, bolt::Builder::Options{.copy = true});
  return begin_bucket();
}

Result<> DatabaseRebuild::begin_bucket() {
  position_ = {};
  for (SourceProgress& progress : sources_) {
    if (progress.failures < kMaxSourceFailures) progress.usable_from = {};
  }
  return builder_ ? builder_->begin_bucket(schema::bucket_name(bucket()), 0) : Result<>();
}

Result<> DatabaseRebuild::end_bucket() {
  if (!builder_) return next_bucket();
  if (bucket() == schema::BucketId::kMeta) {
    // The sources have omitted the compacted records, so the compaction is marked as finished.
    if (target_.compacted > 0) {
      meta_[std::string(schema::kFinishedCompactKey)] =
          schema::RevisionKey({target_.compacted, 0}).view();
    }
    for (const auto& [key, value] : meta_) TRUSS_TRY(builder_->put(key, value));
  }
  TRUSS_TRY(builder_->end_bucket());
  if (bucket_ + 1 == schema::kBucketCount) return builder_->finish().transform([](const auto&) {});
  return next_bucket();
}

Result<> DatabaseRebuild::next_bucket() {
  if (bucket_ + 1 == schema::kBucketCount) return {};
  ++bucket_;
  return begin_bucket();
}

BucketPosition DatabaseRebuild::bucket_end() const {
  if (bucket() != schema::BucketId::kKey) return BucketPosition::end();
  return BucketPosition::after_revision(target_.revision);
}

void DatabaseRebuild::advance() {
  if (position_ >= bucket_end()) {
    const bool last = bucket_ + 1 == schema::kBucketCount;
    if (Result<> ended = end_bucket(); last || !ended) return finish(std::move(ended));
  }
  query_next_source();
}

void DatabaseRebuild::query_next_source() {
  RecordQuery query{target_, bucket(), position_, bucket_end()};
  for (SourceProgress& progress : sources_) {
    if (progress.usable_from > position_) {
      query.end = std::min(query.end, progress.usable_from);
      continue;
    }
    return progress.source.read(
        query, [self = shared_from_this(), &progress, query](Result<RecordChunk> chunk) {
          const Result<> taken = self->take(progress, query, std::move(chunk));
          taken ? self->advance() : self->finish(taken);
        });
  }
  finish(missing(query.end));
}

Result<> DatabaseRebuild::take(SourceProgress& progress, const RecordQuery& query,
                               Result<RecordChunk> chunk) {
  if (chunk && !fits_query(*chunk, query)) {
    chunk = fail(Code::kInvalidArgument, "the records lie outside the requested range");
  }
  if (!chunk) {
    if (++progress.failures < kMaxSourceFailures) return {};
    progress.usable_from = BucketPosition::end();
    failure_ = progress.source.name + ": " + chunk.error().message;
    return {};
  }
  progress.failures = 0;
  (chunk->unavailable ? progress.usable_from : position_) = chunk->next;
  if (chunk->unavailable || !builder_) return {};
  progress.records += chunk->records.size();
  if (bucket() == schema::BucketId::kMeta) {
    meta_.insert(chunk->records.begin(), chunk->records.end());
    return {};
  }
  for (const auto& [key, value] : chunk->records) TRUSS_TRY(builder_->put(key, value));
  const std::uint64_t fresh = builder_->bytes_written() - written_back_;
  if (fresh < kRebuildWriteBackBytes) return {};
  const std::uint64_t offset = std::exchange(written_back_, builder_->bytes_written());
  TRUSS_TRY(file_->begin_write_back(offset, fresh));
  return file_->await_write_back(offset, fresh);
}

Unexpected DatabaseRebuild::missing(const BucketPosition& end) const {
  const std::string range = range_text(bucket(), position_, end);
  if (!failure_.empty()) return fail(Code::kUnavailable, "cannot fetch " + range + ": " + failure_);
  // A rehearsal has asked no other member.
  if (path_.empty()) return fail(Code::kDataLoss, "this member has no intact copy of " + range);
  return fail(Code::kDataLoss, "no reachable member has an intact copy of " + range);
}

void DatabaseRebuild::finish(Result<> status) {
  builder_.reset();
  file_.reset();
  if (!status && !path_.empty()) (void)files_.remove(path_);
  Outcome outcome{std::move(status), bucket()};
  for (const SourceProgress& progress : std::exchange(sources_, {})) {
    if (progress.records == 0) continue;
    if (!outcome.records_by_source.empty()) outcome.records_by_source += ", ";
    outcome.records_by_source += std::to_string(progress.records) + " from " + progress.source.name;
  }
  done_(std::move(outcome));
}

}  // namespace truss::recovery
