#include "truss/snaptool/db_file.h"

#include <optional>

#include "revision_of.h"
#include "truss/bolt/inspection.h"
#include "truss/bolt/meta_pages.h"
#include "truss/datadir/database_owner.h"
#include "truss/recovery/database_end.h"
#include "truss/schema/buckets.h"
#include "truss/snap/image.h"
#include "truss/tool/file_kind.h"
#include "truss/tool/member_files.h"
#include "truss/tool/next.h"
#include "truss/tool/unlocked_files.h"

namespace truss::snaptool {
namespace {

/// The meta pages of a file. Nothing is known about them if the file cannot be opened.
struct MetaPages {
  MetaPages(FileSystem& fs, const std::string& path) : db(db_path_of(fs, path).value_or(path)) {
    const auto file = fs.open(db, {});
    const std::string head = file ? bolt::read_head(**file).value_or("") : "";
    const auto choice = bolt::choose_meta(head, db);
    if (!choice) return;
    newest = choice->meta;
    faults = bolt::check_meta_pages(head, newest.page_size);
  }

  std::string db;
  bolt::Meta newest;
  std::vector<bolt::MetaFault> faults;
};

}  // namespace

struct DbFile::Impl {
  std::shared_ptr<FileSystem> files;
  std::unique_ptr<tool::UnlockedFiles> unlocked;
  std::unique_ptr<File> watched;
  std::optional<bolt::CommitWatch> watch;
  std::unique_ptr<bolt::DB> db;
  std::optional<bolt::Tx> tx;  // ends before the db
  std::uint64_t file_bytes = 0;
};

DbFile::DbFile(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
DbFile::~DbFile() = default;
DbFile::DbFile(DbFile&&) noexcept = default;
DbFile& DbFile::operator=(DbFile&&) noexcept = default;

Result<std::string> db_path_of(FileSystem& fs, const std::string& path) {
  return tool::db_of(fs, path);
}

bool is_members_own(FileSystem& fs, const std::string& path) {
  const auto db = tool::db_of(fs, path);
  return db && !datadir::owner_of_database(fs, *db).db.empty();
}

Result<DbFile> DbFile::open(FileSystem& fs, const std::string& path, Lock lock) {
  auto impl = std::make_unique<Impl>();
  TRUSS_ASSIGN(const std::string db_path, db_path_of(fs, path));
  FileSystem* files = &fs;
  if (lock == Lock::kNone) {
    impl->unlocked = std::make_unique<tool::UnlockedFiles>(fs);
    files = impl->unlocked.get();
  }
  TRUSS_ASSIGN(impl->watched, fs.open(db_path, {}));
  TRUSS_ASSIGN(impl->watch, bolt::CommitWatch::begin(*impl->watched));
  TRUSS_ASSIGN(impl->file_bytes, impl->watched->size());
  auto db = bolt::DB::open(*files, db_path, {.read_only = true, .low_memory = true});
  if (!db && db.error().code == Code::kUnavailable)
    return fail(Code::kUnavailable, db_path + ": in use");
  if (!db) return Unexpected(tool::with_file_kind(fs, db_path, db.error()));
  impl->db = *std::move(db);
  TRUSS_ASSIGN(impl->tx, impl->db->begin_read());
  return DbFile(std::move(impl));
}

Result<DbFile> DbFile::open(std::shared_ptr<FileSystem> fs, const std::string& path) {
  TRUSS_ASSIGN(DbFile file, open(*fs, path));
  file.impl_->files = std::move(fs);
  return file;
}

const std::string& DbFile::path() const { return impl_->db->path(); }
std::uint64_t DbFile::file_bytes() const { return impl_->file_bytes; }
DbFile::Lock DbFile::lock() const { return impl_->unlocked ? Lock::kNone : Lock::kShared; }
bolt::DB& DbFile::db() { return *impl_->db; }
bolt::Tx& DbFile::tx() { return *impl_->tx; }

Result<> DbFile::unchanged() const {
  if (!impl_->watch->moved_on()) return {};
  return fail(Code::kUnavailable, path() + ": the file changed while it was being read");
}

bool is_another_programs(DbFile& file) {
  const auto lacks = [&](schema::BucketId id) {
    const auto bucket = file.tx().bucket(schema::bucket_name(id));
    return bucket && !*bucket;
  };
  return lacks(schema::BucketId::kKey) && lacks(schema::BucketId::kMembersRemoved);
}

Result<> check_trailer(FileSystem& fs, const std::string& path, bool required,
                       const Progress& progress) {
  TRUSS_ASSIGN(const snap::ImageInfo info, snap::verify_image(fs, path, progress));
  if (info.hashed || !required) return {};
  return fail(Code::kCorruption,
              path + ": cannot verify the snapshot because it " + tool::kLacksTrailer +
                  "; for a plain database file, pass --skip-hash-check",
              tool::retry_with({"--skip-hash-check"}));
}

Result<> check_size_and_trailer(FileSystem& fs, DbFile& file, const Progress& progress) {
  TRUSS_TRY(recovery::verify_end(fs, file.path(), progress));
  return {};
}

Result<> check_has_keys(DbFile& file) {
  TRUSS_TRY(key_bucket(file));
  return {};
}

std::string lost_meta_page(FileSystem& fs, const std::string& path) {
  const MetaPages pages(fs, path);
  for (const bolt::MetaFault& fault : pages.faults) {
    if (!fault.may_hide_commit) continue;
    return pages.db + ": meta page " + std::to_string(fault.slot) +
           " is corrupt, so snapctl read transaction " + std::to_string(pages.newest.txid) +
           ", which may not be the latest";
  }
  return {};
}

std::vector<std::string> meta_page_faults(FileSystem& fs, const std::string& path) {
  if (std::string lost = lost_meta_page(fs, path); !lost.empty()) return {std::move(lost)};
  const MetaPages pages(fs, path);
  std::vector<std::string> out;
  out.reserve(pages.faults.size());
  for (const bolt::MetaFault& fault : pages.faults)
    out.push_back(fault.message(pages.db, pages.newest.page_size));
  return out;
}

Result<> check_pages(DbFile& file) {
  std::string first;
  TRUSS_ASSIGN(const std::uint64_t faults, file.db().check([&](const std::string& fault) {
    if (first.empty()) first = fault;
  }));
  if (faults == 0) return {};
  return fail(Code::kCorruption,
              first + (faults > 1 ? " (and " + std::to_string(faults - 1) + " more errors)" : ""));
}

}  // namespace truss::snaptool
