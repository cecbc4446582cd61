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
Result<snap::ImageHash> compare(ImageSink& sink, const std::string& from) {
  const std::string& said = sink.hasher().trailer();
  if (said.size() < snap::kImageHashBytes || !snap::has_image_hash(sink.bytes())) {
    return fail(Code::kCorruption,
                "snapshot from " + from + " is incomplete: the " + std::to_string(sink.bytes()) +
                    " bytes received do not end with a SHA-256 trailer; save it again");
  }
  const snap::ImageHash own = sink.hasher().finish();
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
  TRUSS_ASSIGN(out.hash, compare(*sink, member.endpoint()));
  out.image_bytes = sink->bytes() - snap::kImageHashBytes;
  if (options.drop_free_pages && has_many_free_pages(member, out.image_bytes)) {
    drop_free_pages(fs, part, out);
  }
  TRUSS_TRY(fs.rename(part, options.path));
  TRUSS_TRY(fs.sync_dir(parent_path(options.path)));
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

}  // namespace truss::snaptool
