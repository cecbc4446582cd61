#pragma once

#include <functional>
#include <optional>
#include <string>

#include "truss/bolt/corruption.h"
#include "truss/bolt/meta.h"
#include "truss/common/file_system.h"

namespace truss::bolt {

/// Reads the intact pairs of one commit in a file that may be corrupt, truncated or unreadable in
/// places. Every page is verified. The file is neither locked nor mapped, so a read error is
/// reported like any other corrupt page. Nested buckets are skipped. A page that is corrupt only in
/// its unused space, or in one bit outside its records, is restored in memory.
/// Thread: any.
class IntactReader {
 public:
  /// Returns false to stop. The views are valid only during the call.
  using Visitor = std::function<bool(ByteView key, ByteView value)>;

  /// `file` is borrowed.
  IntactReader(File& file, std::string path, const Meta& meta)
      : file_(file), path_(std::move(path)), meta_(meta) {}

  /// Visits the pairs of a top-level bucket in order, from the key `from` on. If the scan ends at a
  /// corrupt page, returns that page with the keys that it affects. An absent bucket is empty.
  std::optional<Corruption> scan(ByteView bucket, ByteView from, const Visitor& visit) const;
  /// Returns the last key of a top-level bucket, which is empty if the bucket is. Returns nullopt
  /// if a corrupt page hides it.
  std::optional<std::string> last_key(ByteView bucket) const;

 private:
  File& file_;
  const std::string path_;
  const Meta meta_;
};

}  // namespace truss::bolt
