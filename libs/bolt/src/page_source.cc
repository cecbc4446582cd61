#include "truss/bolt/page_source.h"

#include <algorithm>

#include "truss/common/crc32c.h"

namespace truss::bolt {

/// Reads and verifies page `id`. `run` is the number of consecutive pages that the caller will
/// load.
Result<PageRef> PageSource::load(std::uint64_t id, PageChecksum checksum, std::uint64_t run,
                                 std::string& storage) {
  constexpr std::uint64_t kLargePageBytes = 8 << 20;
  if (id < kFirstDataPage || id >= view_.page_limit) return Unexpected(view_.explain(id));
  // A page header starts with the page's ID, and has its number of overflow pages at offset 12.
  TRUSS_ASSIGN(storage, fetch(id, run));
  const std::uint64_t pages = std::uint64_t{load_le<std::uint32_t>(storage.data() + 12)} + 1;
  if (load_le<std::uint64_t>(storage.data()) != id || pages > view_.page_limit - id) {
    return Unexpected(view_.explain(id, storage.data()));
  }
  // Verify a large page before buffering it, so that a corrupt overflow count cannot cause an
  // allocation as large as the file.
  if (checksum && pages * view_.page_size > kLargePageBytes)
    TRUSS_TRY(verify_in_pieces({id, pages}, *checksum));
  for (std::uint64_t i = 1; i < pages; ++i) {
    TRUSS_ASSIGN(const ByteView more, fetch(id + i, pages - i));
    storage += more;
  }
  PageRef page;
  if (page.read_header(storage.data(), storage.size()) && page.matches(checksum)) return page;
  return Unexpected(view_.explain(id, storage.data()));
}

Result<> PageSource::verify_in_pieces(Run pages, std::uint32_t checksum) {
  std::uint32_t crc = 0;
  for (std::uint64_t i = 0; i < pages.count; ++i) {
    TRUSS_ASSIGN(const ByteView piece, fetch(pages.first + i, pages.count - i));
    crc = crc32c(piece, crc);
  }
  if (crc == checksum) return {};
  return Unexpected(view_.corrupt_page(pages.first, "checksum mismatch"));
}

/// Serves the page from the window, a buffer of up to kMaxRun adjacent pages that is aligned for
/// direct I/O.
Result<ByteView> PageSource::fetch(std::uint64_t id, std::uint64_t run) {
  if (id < in_window_.first || id >= in_window_.first + in_window_.count) {
    // The second attempt excludes the neighbors of the page, and survives a transient error.
    if (!fill_window({id, std::min({run, kMaxRun, view_.page_limit - id})}))
      TRUSS_TRY(fill_window({id, 1}));
  }
  return ByteView(window_ + (id - in_window_.first) * view_.page_size, view_.page_size);
}

Result<> PageSource::fill_window(Run pages) {
  const std::uint64_t bytes = pages.count * view_.page_size;
  in_window_ = {};
  buffer_.resize(std::max<std::uint64_t>(buffer_.size(), bytes + kDirectAlign));
  window_ = buffer_.data() +
            (kDirectAlign - reinterpret_cast<std::uintptr_t>(buffer_.data()) % kDirectAlign);
  const auto got = disk_.pread({window_, bytes}, pages.first * view_.page_size);
  if (!got) return Unexpected(view_.corrupt_page(pages.first, got.error().message));
  if (*got < bytes) return Unexpected(view_.corrupt_page(pages.first, "the file is truncated"));
  in_window_ = pages;
  return {};
}

}  // namespace truss::bolt
