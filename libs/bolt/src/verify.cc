#include "truss/bolt/verify.h"

#include <algorithm>

#include "checksum_scan.h"
#include "truss/bolt/meta_pages.h"

namespace truss::bolt {

Verified verify_some(const Tx& tx, VerifyPosition& position, std::uint64_t max_bytes, File* disk) {
  return scan(view_of(tx), meta_of(tx), position, {.max_bytes = max_bytes, .disk = disk});
}

std::vector<Corruption> verify(const Tx& tx, File* disk) {
  return scan_all(view_of(tx), meta_of(tx), {.disk = disk});
}

std::vector<Corruption> verify(const View& view, const Meta& meta) { return scan_all(view, meta); }

Result<std::vector<Corruption>> verify_file(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const auto file, fs.open(path, {}));
  TRUSS_ASSIGN(const std::uint64_t bytes, file->size());
  TRUSS_ASSIGN(const std::string head, read_head(*file));
  TRUSS_ASSIGN(const MetaChoice choice, choose_meta(head, path));
  View view;
  view.page_size = choice.meta.page_size;
  view.page_limit = std::min(choice.meta.high_water, bytes / view.page_size);
  view.path = &path;
  return scan_all(view, choice.meta, {.disk = file.get()});
}

}  // namespace truss::bolt
