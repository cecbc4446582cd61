#pragma once

#include <functional>
#include <vector>

#include "truss/bolt/meta.h"
#include "truss/bolt/page.h"
#include "truss/bolt/verify.h"

/// The walk in key order that verifies pages and finds the keys that a corrupt page affects.
namespace truss::bolt {

struct ScanOptions {
  std::uint64_t max_bytes = UINT64_MAX;
  File* disk = nullptr;  ///< see verify_some()
  /// If set, it is called for every page before the page is read. If it returns false for a leaf of
  /// a bucket, the scan may skip that leaf, and any bucket nested in it.
  std::function<bool(std::uint64_t id, PageChecksum checksum)> wants{};
};

/// Scans the state `meta` from `position` on, and advances `position`.
Verified scan(const View& view, const Meta& meta, VerifyPosition& position,
              const ScanOptions& options);
std::vector<Corruption> scan_all(const View& view, const Meta& meta,
                                 const ScanOptions& options = {});

/// Describes the corrupt page `id`, and other corrupt pages on the way. Reads few leaves. The
/// result is never empty: if the page cannot be located, the whole file counts as affected.
std::vector<Corruption> locate_corruption(const View& view, const Meta& meta, std::uint64_t id);

}  // namespace truss::bolt
