#include "truss/snaptool/cut.h"

#include "truss/common/own_files.h"
#include "truss/schema/meta.h"
#include "truss/snap/snap_file.h"
#include "truss/snaptool/records.h"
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

Result<Cut> copy(FileSystem& fs, DbFile& file, const CutOptions& options,
                 const Progress& progress) {
  TRUSS_TRY(check_pages(file));
  Cut out;
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(file.tx()));
  TRUSS_TRY(check_no_newer_database(fs, options.source, meta.consistent_index));
  TRUSS_ASSIGN(const Revisions revisions, read_revisions(file.tx()));
  out.consistent_index = meta.consistent_index;
  out.revision = revisions.newest;
  TRUSS_ASSIGN(snap::ImageWriter writer, snap::ImageWriter::create(fs, options.path));
  MemorySparer memory(file.tx());
  std::uint64_t done = 0;
  const auto write = [&](ByteView piece) -> Result<> {
    done += piece.size();
    TRUSS_TRY(writer.append(piece));
    memory.touched(piece.size() / 8);  // neighbours: nothing is mapped around them in vain
    if (progress) progress(done, file.tx().size_bytes());
    return {};
  };
  TRUSS_TRY(file.tx().write_to(write));
  TRUSS_TRY(file.unchanged());
  TRUSS_ASSIGN(const snap::ImageInfo info, writer.finish());
  out.image_bytes = info.image_bytes;
  out.hash = info.hash;
  return out;
}

Result<Cut> cut_once(FileSystem& fs, const CutOptions& options, DbFile::Lock lock,
                     const Progress& progress) {
  TRUSS_ASSIGN(DbFile file, DbFile::open(fs, options.source, lock));
  TRUSS_ASSIGN(const auto part, tool::Unfinished::claimed(claim_file, fs, options.path + ".part"));
  auto out = copy(fs, file, options, progress);
  if (out) return out;
  (void)fs.remove(options.path + ".part");
  return file.if_unchanged(std::move(out));  // a commit that overtook the copy looks like damage
}

}  // namespace

Result<Cut> cut(FileSystem& fs, const CutOptions& options, const Progress& progress) {
  TRUSS_TRY(check_replaceable(fs, options.path));
  auto out = cut_once(fs, options, DbFile::Lock::kShared, progress);
  if (out || out.error().code != Code::kUnavailable || !options.in_use) return out;
  for (std::uint64_t i = 1; i <= kTries; ++i) {
    out = cut_once(fs, options, DbFile::Lock::kNone, progress);
    if (out) out->tries = i;
    if (out || out.error().code != Code::kUnavailable) return out;
  }
  return fail(Code::kUnavailable,
              options.source + ": the database changed during each of " + std::to_string(kTries) +
                  " attempts to copy it; use `snapctl save` to back up a running member" +
                  tool::next_line({"snapctl", "save", "--help"}));
}

}  // namespace truss::snaptool
