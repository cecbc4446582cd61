#include "discard_files.h"

#include "truss/common/discard_file.h"

namespace truss::peertool {
namespace {}  // namespace

Result<std::unique_ptr<File>> DiscardFiles::open(const std::string& path, OpenOptions options) {
  if (!options.create)
    return fail(Code::kNotFound,
                path + ": not found, because peerbench's own test server stores no files");
  return std::make_unique<DiscardFile>();
}
Result<FileInfo> DiscardFiles::stat(const std::string& path) {
  return fail(Code::kNotFound,
              path + ": not found, because peerbench's own test server stores no files");
}
Result<std::vector<std::string>> DiscardFiles::list(const std::string&) {
  return std::vector<std::string>{};
}
Result<> DiscardFiles::make_dir(const std::string&, std::uint32_t) { return {}; }
Result<> DiscardFiles::rename(const std::string&, const std::string&) { return {}; }
Result<> DiscardFiles::remove(const std::string&) { return {}; }
Result<> DiscardFiles::sync_dir(const std::string&) { return {}; }

}  // namespace truss::peertool
