#include "truss/tool/unlocked_files.h"

namespace truss::tool {
namespace {

Unexpected refused(const std::string& path) {
  return fail(Code::kPermissionDenied,
              path + ": cannot modify the file: this command has read-only access");
}

class UnlockedFile final : public File {
 public:
  explicit UnlockedFile(std::unique_ptr<File> file) : file_(std::move(file)) {}
  Result<std::size_t> pread(std::span<char> dst, std::uint64_t offset) override {
    return file_->pread(dst, offset);
  }
  Result<> pwrite(ByteView bytes, std::uint64_t offset) override {
    return file_->pwrite(bytes, offset);
  }
  Result<> pwritev(std::span<const ByteView> pieces, std::uint64_t offset) override {
    return file_->pwritev(pieces, offset);
  }
  Result<> sync_data() override { return file_->sync_data(); }
  Result<> sync() override { return file_->sync(); }
  Result<std::uint64_t> size() override { return file_->size(); }
  Result<> truncate(std::uint64_t bytes) override { return file_->truncate(bytes); }
  Result<> allocate(std::uint64_t bytes) override { return file_->allocate(bytes); }
  Result<> try_lock(LockKind, bool) override { return {}; }
  Result<std::unique_ptr<Mapping>> map(std::uint64_t length, MapOptions options) override {
    return file_->map(length, options);
  }

 private:
  std::unique_ptr<File> file_;
};

}  // namespace

Result<std::unique_ptr<File>> UnlockedFiles::open(const std::string& path, OpenOptions options) {
  if (options.write || options.create || options.truncate) return refused(path);
  return PrivateFiles(fs_).open(path, options);
}

Result<> UnlockedFiles::make_dir(const std::string& path, std::uint32_t) { return refused(path); }
Result<> UnlockedFiles::rename(const std::string& from, const std::string&) {
  return refused(from);
}
Result<> UnlockedFiles::remove(const std::string& path) { return refused(path); }
Result<> UnlockedFiles::sync_dir(const std::string& path) { return refused(path); }

Result<std::unique_ptr<File>> PrivateFiles::open(const std::string& path, OpenOptions options) {
  TRUSS_ASSIGN(auto file, fs_.open(path, options));
  return std::make_unique<UnlockedFile>(std::move(file));
}

}  // namespace truss::tool
