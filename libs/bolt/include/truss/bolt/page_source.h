#pragma once

#include <string>
#include <vector>

#include "truss/bolt/page.h"

namespace truss::bolt {

/// Loads and verifies pages with pread(). Unlike a memory mapping, it reports an I/O error as an
/// error instead of raising SIGBUS. Thread: one.
class PageSource {
 public:
  /// `view` needs no mapping. Both arguments are borrowed.
  PageSource(const View& view, File& disk) : view_(view), disk_(disk) {}

  /// Returns page `id`, which may point into `storage`. `run` is the number of consecutive pages
  /// from `id` on that the caller will load. Errors: kCorruption, also if the page cannot be read.
  Result<PageRef> load(std::uint64_t id, PageChecksum checksum, std::uint64_t run,
                       std::string& storage);

  static constexpr std::uint64_t kMaxRun = 32;

 private:
  Result<> verify_in_pieces(Run pages, std::uint32_t checksum);
  /// The bytes of one page, valid until the next call.
  Result<ByteView> fetch(std::uint64_t id, std::uint64_t run);
  Result<> fill_window(Run pages);

  const View& view_;
  File& disk_;
  std::vector<char> buffer_;
  char* window_ = nullptr;  ///< an aligned address in `buffer_`
  Run in_window_;           ///< the consecutive pages that `window_` holds
};

}  // namespace truss::bolt
