#include "truss/snaptool/save.h"

#include <algorithm>
#include <optional>

#include "free_pages.h"
#include "image_sink.h"
#include "truss/common/own_files.h"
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

void drop_free_pages(FileSystem& fs, const std::string& path, Saved& saved) {
  const std::string dense = path + ".dense";
  if (fs.stat(dense).value_or(FileInfo()).directory) return;
  const tool::Unfinished unfinished(dense);
  const auto made = copy_without_free_pages(fs, path, dense);
  if (!made || made->image_bytes >= saved.image_bytes || !fs.rename(dense, path)) {
    (void)fs.remove(dense);
    return;
  }
  saved.dropped_bytes = saved.image_bytes - made->image_bytes;
  saved.image_bytes = made->image_bytes;
  saved.hash = made->hash;
}

Result<Saved> save_once(FileSystem& fs, client::Client& member, const SaveOptions& options,
                        const Progress& progress) {
  const std::string part = options.path + ".part";
  TRUSS_ASSIGN(const auto sink,
               ImageSink::create(
                   fs, part, {.trailer_bytes = snap::kImageHashBytes, .threads = options.threads}));
  Saved out;
  out.from = member.endpoint();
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
  if (options.drop_free_pages && has_many_free_pages(member, out.image_bytes)) {
    drop_free_pages(fs, part, out);
  }
  if (options.drop_free_pages) TRUSS_TRY(erase_free_pages(fs, part, out.hash));
  TRUSS_TRY(fs.rename(part, options.path));
  TRUSS_TRY(fs.sync_dir(parent_path(options.path)));
  return out;
}

Result<Saved> stream_once(client::Client& member, const ByteSink& sink, const Progress& progress) {
  Saved out;
  out.from = member.endpoint();
  TrailingHasher hasher(snap::kImageHashBytes);
  std::string held;
  const auto forward = [&](const client::Client::SnapshotPiece& piece) -> Result<> {
    if (out.version.empty()) out.version = piece.version;
    hasher.update(piece.bytes);
    held += piece.bytes;
    // One more byte is held back, so that an unverified image does not pass as a database file.
    const std::size_t ready = held.size() - std::min(held.size(), snap::kImageHashBytes + 1);
    TRUSS_TRY(sink(ByteView(held).substr(0, ready)));
    held.erase(0, ready);
    out.image_bytes += piece.bytes.size();
    if (progress) progress(out.image_bytes, out.image_bytes + piece.remaining_bytes);
    return {};
  };
  TRUSS_TRY(member.snapshot(forward));
  TRUSS_ASSIGN(out.hash, compare(hasher, out.image_bytes, out.from));
  TRUSS_TRY(sink(held));
  out.image_bytes -= snap::kImageHashBytes;
  return out;
}

/// What another try may help against: the member went away, or the stream broke.
bool passing(const Error& error) {
  return error.code == Code::kUnavailable || error.code == Code::kInternal ||
         error.code == Code::kDeadlineExceeded || error.code == Code::kCorruption;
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
    auto saved = stream_once(*member, tracked, progress);
    if (saved) saved->broken = broken;
    if (!saved && started) return fail("the snapshot is incomplete", saved.error());
    if (saved || broken == options.retries || !passing(saved.error())) return saved;
    if (options.before_retry) options.before_retry(saved.error(), options.retries - broken - 1);
  }
}

}  // namespace truss::snaptool
