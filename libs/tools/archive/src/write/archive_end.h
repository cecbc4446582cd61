#pragma once

#include <string>

#include "write/appender.h"
#include "write/standby.h"

namespace truss::archive {

/// Finds out where the archive ends, and whether its last timeline (history) can be continued.
/// All arguments are borrowed. *Thread:* the archiver's.
class ArchiveEnd {
 public:
  ArchiveEnd(Context& context, Appender& appender, Standby& standby)
      : context_(context), appender_(appender), standby_(standby) {}

  /// Reads the archive, and sets `catalog`, `new_timeline_reason` and the last segment in
  /// Appender::last_segment().
  /// *Errors:* the store's; kFailedPrecondition if the archive is encrypted and there is no key;
  /// that of vanished_archive() if this archiver has seen a segment and the archive is now empty.
  Result<> read();
  std::uint64_t next_timeline() const;
  /// Returns the UID of the last timeline, or "" if the archive is empty.
  std::string timeline_uid() const;

  Catalog catalog;
  /// Why no cluster can continue the last timeline. Empty if one can.
  std::string new_timeline_reason;

 private:
  Result<> check_encryption(const ObjectHeader& header) const;
  Result<> check_last_timeline();

  Context& context_;
  Appender& appender_;
  Standby& standby_;
  bool has_existed_ = false;
};

}  // namespace truss::archive
