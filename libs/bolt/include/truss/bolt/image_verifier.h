#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/bolt/bolt.h"

namespace truss::bolt {

/// Verifies page checksums while the caller copies a transaction's image, which is the database
/// file as Tx::write_to() streams it. If the tree has no checksums, every image passes. Pages of
/// nested buckets are not verified. Memory: 16 bytes per page.
/// Thread: one at a time, while the read transaction is open.
class ImageVerifier {
 public:
  explicit ImageVerifier(const Tx& tx);

  /// Checks the `bytes` at `offset`. If they do not continue the previous call, checking resumes
  /// with the next page that starts in them. Errors: kCorruption if they complete a corrupt page.
  Result<> check(std::uint64_t offset, ByteView bytes);

 private:
  struct Page {
    std::uint64_t offset = 0;
    std::uint32_t checksum = 0;
  };
  Result<> list_pages();
  void restart(std::uint64_t offset);
  /// Consumes the bytes that belong to the current page. Returns false if that page is corrupt.
  bool consume(ByteView& bytes);

  const Tx::Impl& tx_;
  std::vector<Page> pages_;  ///< in file order
  std::size_t current_ = 0;
  std::uint64_t offset_ = UINT64_MAX;  ///< the offset of the next expected byte
  std::string header_;                 ///< the current page's header, as far as it has arrived
  std::uint32_t crc_ = 0;
  std::optional<Error> failure_;
};

}  // namespace truss::bolt
