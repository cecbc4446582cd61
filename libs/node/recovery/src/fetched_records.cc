#include "truss/recovery/fetched_records.h"

#include <algorithm>
#include <array>

#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/common/own_files.h"
#include "truss/recovery/database_rebuild.h"
#include "truss/schema/revision.h"

namespace truss::recovery {
namespace {

/// The file caches the chunks of key records that a repair has fetched from peers, so that an
/// interrupted repair need not fetch them again. Each chunk is one frame: four little-endian words
/// and an encoded DatabaseResponse, which has its own CRC. The words are the first revision, the
/// revision at which the next chunk starts, the length, and the CRC-32C of those three.
constexpr std::size_t kFrameWordBytes = 8;
constexpr std::size_t kFrameHeaderBytes = 4 * kFrameWordBytes;
constexpr std::uint64_t kMaxFrameBytes = 256 << 20;

std::string frame_header(std::uint64_t first, std::uint64_t next, std::uint64_t length) {
  std::string header(kFrameHeaderBytes, '\0');
  store_le(header.data(), first);
  store_le(header.data() + kFrameWordBytes, next);
  store_le(header.data() + 2 * kFrameWordBytes, length);
  store_le<std::uint64_t>(header.data() + 3 * kFrameWordBytes,
                          crc32c(ByteView(header).substr(0, 3 * kFrameWordBytes)));
  return header;
}

std::uint64_t main_revision_at(const BucketPosition& position) {
  if (position.at_end) return UINT64_MAX;
  const auto decoded = schema::decode_revision(position.key);
  return decoded ? static_cast<std::uint64_t>(decoded->revision.main) : 0;
}

}  // namespace

FetchedRecords::FetchedRecords(FileSystem& files, const std::string& snap_dir,
                               std::optional<std::uint64_t> free_bytes)
    : files_(files), path_(join_path(snap_dir, "db.tmp.fetched")) {
  load_frames();
  // The cache and the new database can also use the space of their files from an earlier attempt.
  if (free_bytes) {
    disk_bytes_ =
        *free_bytes + end_ + files_.stat(rebuilt_db_path(snap_dir)).value_or(FileInfo()).size;
  }
}

void FetchedRecords::load_frames() {
  auto file = files_.open(path_, {.write = true});
  if (!file) return;
  const std::uint64_t size = (*file)->size().value_or(0);
  std::string header(kFrameHeaderBytes, '\0');
  while ((*file)->pread(header, end_) == kFrameHeaderBytes) {
    const auto word = [&header](std::size_t i) {
      return load_le<std::uint64_t>(header.data() + i * kFrameWordBytes);
    };
    const Frame frame{word(0), word(1), end_ + kFrameHeaderBytes, word(2)};
    if (header != frame_header(frame.first, frame.next, frame.length)) break;
    if (frame.length > kMaxFrameBytes || frame.offset + frame.length > size) break;
    frames_.push_back(frame);
    end_ = frame.offset + frame.length;
  }
  // A file without a valid frame is not reused, because its name could be a link to another file.
  if (end_ > 0) file_ = *std::move(file);
}

/// Limits the cache to the disk space that remains after a new database of `bytes` plus 25%. A
/// cache of twice the database's size holds mostly compacted records, so it is emptied.
void FetchedRecords::set_database_size(std::uint64_t bytes) {
  bytes = std::min(bytes, UINT64_MAX / 2);
  max_bytes_ = disk_bytes_ - std::min(disk_bytes_, bytes + bytes / 4);
  enough_bytes_ = 2 * bytes;
  truncate(end_ >= enough_bytes_ ? 0 : max_bytes_);
}

/// Drops the frames that end after `bytes`, and whatever follows the last frame.
void FetchedRecords::truncate(std::uint64_t bytes) {
  if (!file_) return;
  std::erase_if(frames_, [bytes](const Frame& f) { return f.offset + f.length > bytes; });
  end_ = frames_.empty() ? 0 : frames_.back().offset + frames_.back().length;
  if (file_->size() != end_) (void)file_->truncate(end_);
}

void FetchedRecords::discard() {
  truncate(0);  // This frees the blocks at once, which a removal may not do.
  file_.reset();
  discarded_ = true;
  if (exists(files_, path_)) (void)files_.remove(path_);
}

RecordSource FetchedRecords::cached(RecordSource peer) {
  peer.read = [this, read = std::move(peer.read)](const RecordQuery& query,
                                                  RecordSource::Done done) {
    if (query.bucket != schema::BucketId::kKey) return read(query, std::move(done));
    const std::uint64_t from = main_revision_at(query.from);
    if (std::ranges::any_of(frames_, [from](const Frame& frame) { return frame.covers(from); })) {
      return resume(read, query, std::move(done));
    }
    fetch(read, query, std::move(done));
  };
  return peer;
}

void FetchedRecords::fetch(const Read& read, const RecordQuery& query, RecordSource::Done done) {
  read(query, [this, from = query.from, done = std::move(done)](Result<RecordChunk> chunk) mutable {
    if (chunk) append(from, *chunk);
    done(std::move(chunk));
  });
}

/// Asks the peer only for checksums, and takes the values from the file. Falls back to fetch() if
/// the file cannot supply the first record.
void FetchedRecords::resume(const Read& read, const RecordQuery& query, RecordSource::Done done) {
  RecordQuery listing = query;
  listing.checksums = true;
  read(listing, [this, read, query, done = std::move(done)](Result<RecordChunk> chunk) mutable {
    if (!chunk) return fetch(read, query, std::move(done));
    // A peer that cannot verify its records sends no listing, and reports them as unavailable.
    if (!chunk->checksums) return done(std::move(chunk));
    fill_in_values(query.from, *chunk);
    if (chunk->next > query.from) return done(std::move(chunk));
    const std::uint64_t from = main_revision_at(query.from);
    std::erase_if(frames_, [from](const Frame& frame) { return frame.covers(from); });
    fetch(read, query, std::move(done));
  });
}

/// Replaces the checksums with kept values. The chunk then ends before the first record whose value
/// is not kept.
void FetchedRecords::fill_in_values(const BucketPosition& from, RecordChunk& chunk) {
  auto& records = chunk.records;
  std::vector<bool> filled(records.size());
  const std::uint64_t first = main_revision_at(from);
  const std::uint64_t next = main_revision_at(chunk.next);
  for (const Frame& frame : frames_) {
    if (frame.next < first || frame.first > next) continue;
    std::string bytes(frame.length, '\0');
    bytes.resize(file_->pread(bytes, frame.offset).value_or(0));
    auto kept = decode_database_response(bytes);
    if (!kept) continue;
    for (auto& [key, value] : kept->chunk.records) {
      const auto listed =
          std::ranges::lower_bound(records, key, {}, &std::pair<std::string, std::string>::first);
      if (listed == records.end() || listed->first != key) continue;
      const auto i = static_cast<std::size_t>(listed - records.begin());
      if (filled[i] || listed->second != value_checksum(value)) continue;
      listed->second = std::move(value);
      filled[i] = true;
    }
  }
  const auto count =
      static_cast<std::size_t>(std::find(filled.begin(), filled.end(), false) - filled.begin());
  if (count < records.size()) chunk.next = {false, records[count].first};
  records.resize(count);
  chunk.checksums = false;
}

void FetchedRecords::append(const BucketPosition& from, const RecordChunk& chunk) {
  if (discarded_ || chunk.records.empty() || end_ >= enough_bytes_) return;
  const std::string body = encode(DatabaseResponse{.chunk = chunk});
  const Frame frame{main_revision_at(from), main_revision_at(chunk.next), end_ + kFrameHeaderBytes,
                    body.size()};
  if (frame.length > kMaxFrameBytes || frame.offset + frame.length > max_bytes_) return;
  if (!file_) file_ = create_anew(files_, path_).value_or(nullptr);
  const std::string header = frame_header(frame.first, frame.next, frame.length);
  if (!file_ || !file_->pwritev(std::array<ByteView, 2>{header, body}, end_)) return;
  frames_.push_back(frame);
  end_ = frame.offset + frame.length;
}

}  // namespace truss::recovery
