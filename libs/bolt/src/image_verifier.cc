#include "truss/bolt/image_verifier.h"

#include <algorithm>

#include "checksum_scan.h"
#include "truss/common/crc32c.h"
#include "tx_impl.h"

// Verifies a database file while it is streamed in chunks of any size. `pages_` lists the tree's
// pages in file order. consume() accumulates the CRC of `pages_[current_]`, and `offset_` is the
// file offset of the next expected byte.
namespace truss::bolt {

ImageVerifier::ImageVerifier(const Tx& tx) : tx_(Tx::Impl::of(tx)) {}

/// Collects the offset and checksum of each page from the branch pages.
Result<> ImageVerifier::list_pages() {
  std::vector<Page> pages;
  const auto note = [&](std::uint64_t id, PageChecksum checksum) {
    pages.push_back({id * tx_.view.page_size, *checksum});
    return false;  // the scan need not read the leaf
  };
  const std::vector<Corruption> corrupt = scan_all(tx_.view, tx_.meta, {.wants = note});
  if (!corrupt.empty()) return Unexpected(tx_.corrupt_page(corrupt.front().page));
  std::ranges::sort(pages, {}, &Page::offset);
  pages_ = std::move(pages);
  return {};
}

void ImageVerifier::restart(std::uint64_t offset) {
  const auto next = std::ranges::lower_bound(pages_, offset, {}, &Page::offset);
  current_ = static_cast<std::size_t>(next - pages_.begin());
  offset_ = offset;
  header_.clear();
  crc_ = 0;
}

Result<> ImageVerifier::check(std::uint64_t offset, ByteView bytes) {
  if (!tx_.view.checksums) return {};
  if (failure_) return Unexpected(*failure_);
  if (pages_.empty()) TRUSS_TRY(list_pages());
  if (offset != offset_) restart(offset);
  while (!bytes.empty() && current_ < pages_.size()) {
    if (consume(bytes)) continue;
    // Keep failing if the caller repeats the read, which would resume after the page's start.
    failure_ = tx_.corrupt_page(pages_[current_].offset / tx_.view.page_size);
    return Unexpected(*failure_);
  }
  return {};
}

/// Removes the bytes up to the end of the current page from `bytes`. Returns false if it is
/// corrupt.
bool ImageVerifier::consume(ByteView& bytes) {
  const auto take_until = [&](std::uint64_t end) {
    const ByteView piece = bytes.substr(0, end - std::min(end, offset_));
    bytes.remove_prefix(piece.size());
    offset_ += piece.size();
    return piece;
  };
  const Page& page = pages_[current_];
  take_until(page.offset);  // skips the free pages before this page
  header_ += take_until(page.offset + kHeaderBytes);
  if (header_.size() < kHeaderBytes) return true;
  if (offset_ == page.offset + kHeaderBytes) crc_ = crc32c(header_);
  // The header's overflow count gives the page's length. A page must not overlap the next one.
  const std::uint64_t overflow = load_le<std::uint32_t>(header_.data() + 12);
  const std::uint64_t end = page.offset + (overflow + 1) * tx_.view.page_size;
  const bool last = current_ + 1 == pages_.size();
  if (end > (last ? tx_.meta.high_water * tx_.view.page_size : pages_[current_ + 1].offset))
    return false;
  crc_ = crc32c(take_until(end), crc_);
  if (offset_ < end) return true;
  if (crc_ != page.checksum) return false;
  header_.clear();
  ++current_;
  return true;
}

}  // namespace truss::bolt
