#include "truss/snaptool/cut.h"

#include "truss/bolt/live_check.h"
#include "truss/bolt/meta.h"
#include "truss/common/file_writes.h"
#include "truss/common/own_files.h"
#include "truss/schema/meta.h"
#include "truss/snap/snap_file.h"
#include "truss/snaptool/records.h"
#include "truss/snaptool/scratch_database.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"

namespace truss::snaptool {
namespace {

constexpr std::uint64_t kTries = 10;

/// The state of a member may be in a database that it has received but not installed. The WAL
/// decides whether the member would use that file, so the user has to choose.
Result<> check_no_newer_database(FileSystem& fs, const std::string& source, std::uint64_t applied) {
  TRUSS_ASSIGN(const std::string db, db_path_of(fs, source));
  if (db == source) return {};
  const std::string dir = parent_path(db);
  TRUSS_ASSIGN(const auto names, fs.list(dir));
  for (const std::string& name : names) {
    const auto index = snap::parse_snap_db_file_name(name);
    if (!index || index->value() <= applied) continue;
    return fail(Code::kFailedPrecondition,
                "a newer database from the leader has not been installed yet: pass " +
                    join_path(dir, name) + " as the source, or pass " + db +
                    " to copy the older state");
  }
  return {};
}

Result<Cut> position_of(DbFile& file) {
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(file.tx()));
  TRUSS_ASSIGN(const Revisions revisions, read_revisions(file.tx()));
  return Cut{.consistent_index = meta.consistent_index, .revision = revisions.current};
}

Result<Cut> check_source(FileSystem& fs, DbFile& file, const std::string& source,
                         DbFile::Lock lock) {
  // This walk ends at the writer's next commit, so a hopeless attempt is short and writes nothing.
  if (lock == DbFile::Lock::kNone) {
    TRUSS_TRY(bolt::check_live(
        fs, file.path(), [](const std::string&) {}, [&](double) { return file.unchanged(); }));
  }
  TRUSS_TRY(check_size_and_trailer(fs, file));
  TRUSS_TRY(check_pages(file));
  TRUSS_ASSIGN(const Cut out, position_of(file));
  TRUSS_TRY(check_no_newer_database(fs, source, out.consistent_index));
  return out;
}

Result<snap::ImageInfo> cut_to_stream(DbFile& file, const ByteSink& stream,
                                      const Progress& progress) {
  snap::ImageInfo info;
  snap::ImageHasher hasher;
  const auto write = [&](ByteView piece) {
    hasher.update(piece);
    info.image_bytes += piece.size();
    return stream(piece);
  };
  TRUSS_TRY(send_image(file, write, progress));
  info.hash = hasher.finish();
  TRUSS_TRY(stream({info.hash.data(), info.hash.size()}));
  return info;
}

Result<snap::ImageInfo> cut_to_file(FileSystem& fs, DbFile& file, const std::string& path,
                                    const Progress& progress) {
  TRUSS_ASSIGN(const auto part, tool::Unfinished::claimed(claim_file, fs, path + ".part"));
  const auto write = [&]() -> Result<snap::ImageInfo> {
    TRUSS_ASSIGN(snap::ImageWriter writer, snap::ImageWriter::create(fs, path));
    TRUSS_TRY(send_image(
        file, [&](ByteView piece) { return writer.append(piece); }, progress));
    return writer.finish();
  };
  auto info = write();
  if (!info) (void)fs.remove(path + ".part");
  return info;
}

Result<Cut> cut_with_replay(FileSystem& fs, DbFile& source, const CutOptions& options,
                            const Progress& progress) {
  const std::string part = options.path + ".part";
  TRUSS_ASSIGN(const auto claim, tool::Unfinished::claimed(claim_file, fs, part));
  const auto write = [&]() -> Result<Cut> {
    TRUSS_ASSIGN(const auto copy,
                 ScratchDatabase::create(fs, source, part, ScratchDatabase::Use::kOutput,
                                         options.replay, progress));
    TRUSS_ASSIGN(DbFile replayed, DbFile::open(*copy, copy->path()));
    TRUSS_ASSIGN(Cut out, position_of(replayed));
    out.image_bytes = replayed.file_bytes();
    // With the meta pages of a snapshot, the file equals what a stream would have received.
    TRUSS_ASSIGN(const std::string head, bolt::image_head(replayed.tx()));
    TRUSS_TRY(copy->file().pwrite(head, 0));
    TRUSS_ASSIGN(out.hash, snap::write_image_hash(copy->file(), out.image_bytes));
    TRUSS_TRY(commit_file(fs, copy->file(), part, options.path));
    return out;
  };
  auto made = write();
  if (!made) (void)fs.remove(part);
  return made;
}

Result<Cut> cut_once(FileSystem& fs, const CutOptions& options, DbFile::Lock lock,
                     const Progress& progress) {
  TRUSS_ASSIGN(DbFile file, DbFile::open(fs, options.source, lock));
  if (options.replay) return cut_with_replay(fs, file, options, progress);
  TRUSS_ASSIGN(Cut out, file.if_unchanged(check_source(fs, file, options.source, lock)));
  const auto info = options.stream ? cut_to_stream(file, options.stream, progress)
                                   : cut_to_file(fs, file, options.path, progress);
  // A commit that overtook the copy looks like damage.
  if (!info) return Unexpected(file.if_unchanged(info).error());
  out.image_bytes = info->image_bytes;
  out.hash = info->hash;
  return out;
}

}  // namespace

Result<> send_image(DbFile& file, const ByteSink& sink, const Progress& progress) {
  constexpr std::size_t kChunkBytes = 256 << 10;
  MemorySparer memory(file.tx());
  std::uint64_t done = 0;
  std::string chunk;
  const auto flush = [&]() -> Result<> {
    TRUSS_TRY(file.unchanged());
    TRUSS_TRY(sink(chunk));
    done += chunk.size();
    memory.touched(chunk.size() / 8);  // neighbours: nothing is mapped around them in vain
    chunk.clear();
    if (progress) progress(done, file.tx().size_bytes());
    return {};
  };
  TRUSS_TRY(file.tx().write_to([&](ByteView piece) {
    chunk += piece;
    return chunk.size() < kChunkBytes ? Result<>() : flush();
  }));
  return file.if_unchanged(flush());
}

Result<Cut> cut(FileSystem& fs, const CutOptions& options, const Progress& progress) {
  if (!options.stream) TRUSS_TRY(check_replaceable(fs, options.path));
  bool streamed = false;
  const Progress track = [&](std::uint64_t done, std::uint64_t total) {
    streamed = options.stream != nullptr;
    if (progress) progress(done, total);
  };
  const auto is_final = [&](const Result<Cut>& result) {
    return result || result.error().code != Code::kUnavailable || !options.in_use || streamed;
  };
  auto out = cut_once(fs, options, DbFile::Lock::kShared, track);
  if (is_final(out)) return out;
  for (std::uint64_t i = 1; i <= kTries; ++i) {
    out = cut_once(fs, options, DbFile::Lock::kNone, track);
    if (out) out->tries = i;
    if (is_final(out)) return out;
  }
  return fail(Code::kUnavailable,
              options.source + ": the database changed during each of " + std::to_string(kTries) +
                  " attempts to copy it; use `snapctl save` to back up a running member",
              tool::suggest({"snapctl", "save", "--help"}));
}

}  // namespace truss::snaptool
