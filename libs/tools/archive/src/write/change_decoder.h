#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "truss/archive/times.h"
#include "truss/common/bytes.h"

namespace truss::archive {

/// One complete revision.
struct Change {
  std::int64_t revision = 0;
  MonoTime arrived{};
  std::string records{};               ///< Its kPut and kDelete records, in transaction order.
  std::vector<std::int64_t> leases{};  ///< The leases that its puts refer to.
  bool from_history = false;  ///< It is the first revision of a response to a lagging watcher.
};

/// Returns the WatchRequest for all keys, starting at `revision`.
std::string watch_request(std::int64_t revision);

/// Turns the responses of a watch on all keys into complete, consecutive revisions.
class ChangeDecoder {
 public:
  explicit ChangeDecoder(std::int64_t first_revision) : open_{.revision = first_revision} {}

  /// Appends the revisions that a WatchResponse completes to `out`.
  /// *Errors:* kOutOfRange if the next revision was compacted; kDataLoss if a revision is skipped
  /// or repeated; kAborted if the member canceled the watch; kInternal for a malformed response.
  Result<> take(ByteView response, MonoTime arrived, std::deque<Change>& out);
  /// Returns whether the member has confirmed the watch.
  bool created() const { return created_; }

 private:
  Result<> take_event(ByteView event, MonoTime arrived, std::deque<Change>& out);
  void close_revision(std::deque<Change>& out);

  Change open_;  ///< The revision whose events are being collected.
  bool created_ = false;
  bool in_fragments_ = false;  ///< The last response was a fragment, which the next one continues.
  std::string buffer_;
};

}  // namespace truss::archive
