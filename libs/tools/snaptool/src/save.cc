#include "truss/snaptool/save.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "free_pages.h"
#include "image_sink.h"
#include "truss/common/coding.h"
#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"
#include "truss/snaptool/records.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"

namespace truss::snaptool {
namespace {

/// *Errors:* kCorruption unless the last bytes are the SHA-256 of all before.
Result<snap::ImageHash> compare(TrailingHasher& hasher, std::uint64_t bytes,
                                const std::string& from) {
  const std::string& said = hasher.trailer();
  if (said.size() < snap::kImageHashBytes || !snap::has_image_hash(bytes)) {
    return fail(Code::kCorruption,
                "snapshot from " + from + " is incomplete: the " + std::to_string(bytes) +
                    " bytes received do not end with a SHA-256 trailer; save it again");
  }
  const snap::ImageHash own = hasher.finish();
  if (ByteView(own.data(), own.size()) == said) return own;
  return fail(Code::kCorruption, "snapshot from " + from +
                                     " was corrupted in transit: the member sent sha256 " +
                                     to_hex(said) + ", but the received data has " +
                                     to_hex({own.data(), own.size()}) + "; save it again");
}

bool has_many_free_pages(client::Client& member, std::uint64_t image_bytes) {
  constexpr std::uint64_t kWorthwhileBytes = 1 << 20;
  if (image_bytes < kWorthwhileBytes) return false;
  const auto status = member.status();
  if (!status || status->db_size_in_use_bytes <= 0) return false;
  const auto in_use = static_cast<std::uint64_t>(status->db_size_in_use_bytes);
  return in_use + std::max(image_bytes / 4, kWorthwhileBytes) <= image_bytes;
}

/// The copy is optional, so it is no error if it cannot be made.
Result<> drop_free_pages(FileSystem& fs, const std::string& path, Saved& saved) {
  const std::string dense = path + ".dense";
  if (fs.stat(dense).value_or(FileInfo()).directory) return {};
  const tool::Unfinished unfinished(dense);
  const auto made = copy_without_free_pages(fs, path, dense);
  const bool smaller = made && made->image_bytes < saved.image_bytes;
  const Result<> renamed = smaller ? rename_over(fs, dense, path) : Result<>();
  if (!smaller || !renamed) {
    (void)fs.remove(dense);
    return !renamed && renamed.error().code == Code::kAborted ? renamed : Result<>();
  }
  saved.dropped_bytes = saved.image_bytes - made->image_bytes;
  saved.image_bytes = made->image_bytes;
  saved.hash = made->hash;
  return {};
}

/// Returns the revision that a snapshot must have, or 0 if any snapshot will do.
Result<std::int64_t> required_revision(client::Client& member, const SaveOptions& options) {
  if (!options.from.quorum_key) return std::int64_t{0};
  return confirmed_revision(member, *options.from.quorum_key);
}

/// A proxy may pass the read and the request for the snapshot to different members.
Unexpected stale_snapshot(const std::string& from, std::int64_t revision) {
  return fail(Code::kUnavailable,
              "snapshot from " + from + " ends before revision " + std::to_string(revision) +
                  ", which the cluster had reached; save from a member and not through a proxy, or "
                  "pass --consistency s");
}

/// The most bytes that shows_revision() needs in one piece.
constexpr std::size_t kRevisionEvidenceBytes = 10 + schema::kRevisionKeyBytes;

/// Returns whether a part of a database has the key of the first record of `revision`, or the mark
/// of a compaction that may have removed that record. A stream cannot be read as a tree, because a
/// page may precede its parent.
bool shows_revision(ByteView bytes, std::int64_t revision) {
  constexpr std::size_t kNumberBytes = 8;
  const auto wanted = static_cast<std::uint64_t>(revision);
  for (std::size_t at = bytes.find('_', kNumberBytes);
       at != ByteView::npos && at + kNumberBytes < bytes.size(); at = bytes.find('_', at + 1)) {
    if (load_be64(bytes.data() + at + 1) != 0) continue;
    const std::uint64_t found = load_be64(bytes.data() + at - kNumberBytes);
    const bool is_compaction = bytes.substr(0, at - kNumberBytes).ends_with("CompactRev");
    if (found == wanted || (is_compaction && found > wanted)) return true;
  }
  return false;
}

Result<> check_reaches(FileSystem& fs, const std::string& path, std::int64_t revision,
                       const std::string& from) {
  auto file = DbFile::open(fs, path, DbFile::Lock::kNone);
  const auto saved = file ? read_revisions(file->tx()) : Unexpected(file.error());
  if (!saved) return fail("snapshot from " + from, saved.error());
  if (saved->current >= revision) return {};
  return stale_snapshot(from, revision);
}

Result<Saved> save_once(FileSystem& fs, client::Client& member, const SaveOptions& options,
                        const Progress& progress) {
  const std::string part = options.path + ".part";
  TRUSS_ASSIGN(const auto sink,
               ImageSink::create(
                   fs, part, {.trailer_bytes = snap::kImageHashBytes, .threads = options.threads}));
  Saved out;
  out.from = member.endpoint();
  TRUSS_ASSIGN(const std::int64_t confirmed, required_revision(member, options));
  std::uint64_t total = 0;
  auto streamed = member.snapshot([&](const client::Client::SnapshotPiece& piece) -> Result<> {
    if (total == 0) total = piece.bytes.size() + piece.remaining_bytes;
    if (out.version.empty()) out.version = piece.version;
    TRUSS_TRY(sink->write(piece.bytes));
    if (progress) progress(sink->bytes(), total);
    return {};
  });
  if (!streamed) return Unexpected(streamed.error());
  TRUSS_TRY(sink->finish());
  TRUSS_ASSIGN(out.hash, compare(sink->hasher(), sink->bytes(), member.endpoint()));
  out.image_bytes = sink->bytes() - snap::kImageHashBytes;
  if (confirmed > 0) TRUSS_TRY(check_reaches(fs, part, confirmed, out.from));
  if (options.drop_free_pages && has_many_free_pages(member, out.image_bytes)) {
    TRUSS_TRY(drop_free_pages(fs, part, out));
  }
  if (options.drop_free_pages) {
    TRUSS_ASSIGN(const auto file, fs.open(part, {.write = true}));
    TRUSS_ASSIGN(const bool erased, erase_free_pages(*file, out.hash));
    if (erased) TRUSS_TRY(file->sync());
  }
  const tool::InterruptGuard steps;
  TRUSS_TRY(rename_over(fs, part, options.path));
  TRUSS_TRY(fs.sync_dir(parent_path(options.path)));
  return out;
}

/// Passes a snapshot on to a sink, either as it arrives or after its free pages have been erased.
class SnapshotRelay {
 public:
  /// The snapshot must have `revision`. Revision 1 is the empty store, which has no record.
  SnapshotRelay(const SaveOptions& options, const ByteSink& sink, std::int64_t revision)
      : options_(options), sink_(sink), revision_(revision), is_current_(revision <= 1) {}

  std::uint64_t received() const { return received_; }

  Result<> append(ByteView bytes) {
    const std::uint64_t offset = std::exchange(received_, received_ + bytes.size());
    if (offset == 0 && options_.drop_free_pages && may_hold_deleted_data(bytes)) {
      TRUSS_ASSIGN(scratch_, options_.scratch_file().transform_error(explain));
    }
    return scratch_ ? scratch_->pwrite(bytes, offset).transform_error(explain) : forward(bytes);
  }

  /// `hash` is the verified trailer. It is updated if the snapshot changes.
  Result<> finish(snap::ImageHash& hash, const std::string& from) {
    if (scratch_) {
      TRUSS_TRY(erase_free_pages(*scratch_, hash).transform_error(explain));
      std::string chunk(1 << 20, '\0');
      for (std::uint64_t offset = 0; offset < received_; offset += chunk.size()) {
        TRUSS_ASSIGN(const std::size_t got, scratch_->pread(chunk, offset));
        TRUSS_TRY(forward({chunk.data(), got}));
      }
    }
    if (!is_current_) return stale_snapshot(from, revision_);
    return sink_(held_);
  }

 private:
  static Error explain(Error error) {
    error.message +=
        "; erasing the snapshot's free pages needs a temporary copy, so choose another --scratch "
        "directory, or pass --keep-free-pages to keep their deleted data";
    tool::add_suggestion(error, tool::retry_with({"--keep-free-pages"}));
    return error;
  }

  Result<> forward(ByteView bytes) {
    held_ += bytes;
    static_assert(kRevisionEvidenceBytes <= snap::kImageHashBytes, "it may span two pieces");
    is_current_ = is_current_ || shows_revision(held_, revision_);
    // One more byte is held back, so that an unverified image does not pass as a database file.
    const std::size_t ready = held_.size() - std::min(held_.size(), snap::kImageHashBytes + 1);
    TRUSS_TRY(sink_(ByteView(held_).substr(0, ready)));
    held_.erase(0, ready);
    return {};
  }

  const SaveOptions& options_;
  const ByteSink& sink_;
  const std::int64_t revision_;
  bool is_current_;
  std::unique_ptr<File> scratch_;
  std::uint64_t received_ = 0;
  std::string held_;
};

Result<Saved> stream_once(client::Client& member, const SaveOptions& options, const ByteSink& sink,
                          const Progress& progress) {
  Saved out;
  out.from = member.endpoint();
  TrailingHasher hasher(snap::kImageHashBytes);
  TRUSS_ASSIGN(const std::int64_t confirmed, required_revision(member, options));
  SnapshotRelay relay(options, sink, confirmed);
  const auto forward = [&](const client::Client::SnapshotPiece& piece) -> Result<> {
    if (out.version.empty()) out.version = piece.version;
    hasher.update(piece.bytes);
    TRUSS_TRY(relay.append(piece.bytes));
    if (progress) progress(relay.received(), relay.received() + piece.remaining_bytes);
    return {};
  };
  TRUSS_TRY(member.snapshot(forward));
  TRUSS_ASSIGN(out.hash, compare(hasher, relay.received(), out.from));
  TRUSS_TRY(relay.finish(out.hash, out.from));
  out.image_bytes = relay.received() - snap::kImageHashBytes;
  return out;
}

/// What another try may help against: the member went away, the stream broke, or the member found
/// a corrupt page, which it then repairs.
bool passing(const Error& error) {
  return error.code == Code::kUnavailable || error.code == Code::kInternal ||
         error.code == Code::kDeadlineExceeded || error.code == Code::kCorruption ||
         error.code == Code::kDataLoss;
}

}  // namespace

Result<Saved> save(FileSystem& fs, Clock& clock, const SaveOptions& options,
                   const Progress& progress) {
  TRUSS_TRY(check_replaceable(fs, options.path));
  auto member = connect(fs, clock, options.from);
  if (!member) return Unexpected(std::move(member).error());
  for (std::uint64_t broken = 0;; ++broken) {
    TRUSS_ASSIGN(const auto part,
                 tool::Unfinished::claimed(claim_file, fs, options.path + ".part"));
    auto saved = member ? save_once(fs, **member, options, progress)
                        : Result<Saved>(Unexpected(member.error()));
    if (saved) {
      saved->broken = broken;
      return saved;
    }
    (void)fs.remove(options.path + ".part");
    if (broken == options.retries || !passing(saved.error())) return saved;
    if (options.before_retry) options.before_retry(saved.error(), options.retries - broken - 1);
    member = connect(fs, clock, options.from);
  }
}

Result<Saved> save_to_stream(FileSystem& fs, Clock& clock, const SaveOptions& options,
                             const ByteSink& sink, const Progress& progress) {
  bool started = false;
  const ByteSink tracked = [&](ByteView bytes) {
    started = true;
    return sink(bytes);
  };
  for (std::uint64_t broken = 0;; ++broken) {
    TRUSS_ASSIGN(const auto member, connect(fs, clock, options.from));
    auto saved = stream_once(*member, options, tracked, progress);
    if (saved) saved->broken = broken;
    if (!saved && started) return fail("the snapshot is incomplete", saved.error());
    if (saved || broken == options.retries || !passing(saved.error())) return saved;
    if (options.before_retry) options.before_retry(saved.error(), options.retries - broken - 1);
  }
}

}  // namespace truss::snaptool
