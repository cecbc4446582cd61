#include "truss/snaptool/scratch_database.h"

#include <utility>

#include "truss/bolt/meta_pages.h"
#include "truss/bolt/unused_space.h"
#include "truss/snaptool/cut.h"
#include "truss/snaptool/temporary_name.h"
#include "truss/tool/unfinished.h"

namespace truss::snaptool {
namespace {

/// A handle of a temporary file that another object owns.
class ScratchHandle final : public File {
 public:
  explicit ScratchHandle(File& file) : file_(file) {}
  Result<std::size_t> pread(std::span<char> dst, std::uint64_t offset) override {
    return file_.pread(dst, offset);
  }
  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    return file_.pwrite(bytes, offset);
  }
  Result<> pwritev(std::span<const ByteView> chunks, std::uint64_t offset) override {
    return file_.pwritev(chunks, offset);
  }
  Result<> sync_data() override { return {}; }
  Result<> sync() override { return {}; }
  Result<std::uint64_t> size() override { return file_.size(); }
  /// Only claims extend the file. bolt extends it ahead of need, and cannot survive a failure
  /// there.
  Result<> truncate(std::uint64_t bytes) override {
    TRUSS_ASSIGN(const std::uint64_t present, file_.size());
    return bytes < present ? file_.truncate(bytes) : Result<>();
  }
  Result<> allocate(std::uint64_t bytes) override { return file_.allocate(bytes); }
  Result<> try_lock(LockKind, bool) override { return {}; }
  Result<std::unique_ptr<Mapping>> map(std::uint64_t length, MapOptions options) override {
    return file_.map(length, options);
  }

 private:
  File& file_;
};

Result<std::unique_ptr<File>> create_unlinked(FileSystem& fs, const std::string& path) {
  const tool::Unfinished unfinished(path);
  TRUSS_ASSIGN(auto file, fs.open(path, {.write = true, .create = true, .exclusive = true}));
  TRUSS_TRY(fs.remove(path));
  return file;
}

/// The replay leaves free pages, which may hold the data that its compactions have deleted.
Result<> trim_and_erase(File& file, const std::string& path) {
  TRUSS_ASSIGN(const std::string head, bolt::read_head(file));
  TRUSS_ASSIGN(const auto choice, bolt::choose_meta(head, path));
  TRUSS_TRY(file.truncate(choice.meta.high_water * choice.meta.page_size));
  return bolt::erase_unused_space(file, path).transform([](bool) {});
}

}  // namespace

Result<std::unique_ptr<ScratchDatabase>> ScratchDatabase::create(FileSystem& fs, DbFile& source,
                                                                 const std::string& path, Use use,
                                                                 const Replay& replay,
                                                                 const Progress& progress) {
  TRUSS_ASSIGN(auto file, use == Use::kTemporary
                              ? create_unlinked(fs, path)
                              : fs.open(path, {.write = true, .create = true, .truncate = true}));
  TRUSS_TRY(check_size_and_trailer(fs, source));
  TRUSS_TRY(check_pages(source));
  std::uint64_t offset = 0;
  const auto append = [&](ByteView chunk) {
    return file->pwrite(chunk, std::exchange(offset, offset + chunk.size()));
  };
  TRUSS_TRY(send_image(source, append, progress));
  // A store removes leftovers from the directory of its database, so the replay sees the copy in a
  // directory that exists only in this file system.
  std::unique_ptr<ScratchDatabase> copy(new ScratchDatabase(fs, path + ".replay", std::move(file)));
  if (const Result<> replayed = source.if_unchanged(replay(*copy, copy->path_)); !replayed) {
    // A failed system call concerns the copy's volume. All other errors concern the contents.
    const std::string& name = replayed.error().sys_errno != 0 ? path : source.path();
    return Unexpected(without_temporary_name(fs, replayed.error(), copy->path_, name));
  }
  if (use == Use::kOutput) TRUSS_TRY(trim_and_erase(*copy->file_, path));
  copy->path_ = source.path();
  return copy;
}

Result<std::unique_ptr<File>> ScratchDatabase::open(const std::string& path, OpenOptions options) {
  if (path != path_) return files_.open(path, options);
  return std::make_unique<ScratchHandle>(*file_);
}

Result<FileInfo> ScratchDatabase::stat(const std::string& path) {
  if (path != path_) return files_.stat(path);
  TRUSS_ASSIGN(const std::uint64_t size, file_->size());
  return FileInfo{.size = size, .mode = 0600};
}

Result<std::vector<std::string>> ScratchDatabase::list(const std::string& path) {
  if (path != parent_path(path_)) return files_.list(path);
  return std::vector<std::string>{kName};
}

Result<> ScratchDatabase::claim(const std::string& path, std::uint64_t end) {
  if (path != path_) return {};
  const Result<> allocated = file_->allocate(end);
  if (allocated) return {};
  // A store ends the process after any other error in a commit.
  return fail(Code::kResourceExhausted, allocated.error().message, ENOSPC);
}

}  // namespace truss::snaptool
