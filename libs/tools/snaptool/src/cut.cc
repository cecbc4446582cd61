#include "truss/snaptool/cut.h"

#include "truss/schema/meta.h"
#include "truss/snaptool/records.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"

namespace truss::snaptool {
namespace {

constexpr std::uint64_t kTries = 10;

Result<Cut> copy(FileSystem& fs, DbFile& file, const CutOptions& options,
                 const Progress& progress) {
  TRUSS_TRY(check_pages(file));
  Cut out;
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(file.tx()));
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
