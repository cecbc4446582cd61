#include "truss/tool/unlocked_files.h"

namespace truss::tool {
namespace {

Unexpected refused(const std::string& path) {
  return fail(Code::kPermissionDenied,
              path + ": cannot modify the file: this command has read-only access");
}

class UnlockedFile final : public ForwardingFile {
 public:
  explicit UnlockedFile(std::unique_ptr<File> file) : ForwardingFile(std::move(file)) {}
  Result<> try_lock(LockKind, bool) override { return {}; }
  Result<> begin_write_back(std::uint64_t, std::uint64_t) override { return {}; }
  Result<> await_write_back(std::uint64_t, std::uint64_t) override { return {}; }
};

}  // namespace

Result<std::unique_ptr<File>> UnlockedFiles::open(const std::string& path, OpenOptions options) {
  if (options.write || options.create || options.truncate) return refused(path);
  return PrivateFiles(files_).open(path, options);
}

Result<> UnlockedFiles::make_dir(const std::string& path, std::uint32_t) { return refused(path); }
Result<> UnlockedFiles::rename(const std::string& from, const std::string&) {
  return refused(from);
}
Result<> UnlockedFiles::remove(const std::string& path) { return refused(path); }
Result<> UnlockedFiles::sync_dir(const std::string& path) { return refused(path); }

Result<std::unique_ptr<File>> PrivateFiles::open(const std::string& path, OpenOptions options) {
  TRUSS_ASSIGN(auto file, files_.open(path, options));
  return std::make_unique<UnlockedFile>(std::move(file));
}

}  // namespace truss::tool
