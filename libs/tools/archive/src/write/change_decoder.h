#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "truss/archive/times.h"
#include "truss/common/bytes.h"

namespace truss::archive {

/// One revision, whole.
struct Change {
  std::int64_t revision = 0;
  Time seen{};
  std::string records{};               ///< its kPut and kDelete, in the order of the transaction
  std::vector<std::int64_t> leases{};  ///< that its puts name
  bool from_history = false;           ///< first of an answer to a watcher that had fallen behind
};

/// The WatchRequest for all keys from `revision` on.
std::string watch_request(std::int64_t revision);

/// Turns the answers of a watch on all keys into whole revisions, one after the other.
class ChangeDecoder {
 public:
  explicit ChangeDecoder(std::int64_t first_revision) : open_{.revision = first_revision} {}

  /// Appends the revisions that a WatchResponse completes.
  /// *Errors:* kDataLoss if revisions are compacted or left out; kAborted if the member ended the
  /// watch; kInternal.
  Result<> take(ByteView response, Time arrived, std::deque<Change>& out);
  /// The member has confirmed the watch.
  bool created() const { return created_; }

 private:
  Result<> take_event(ByteView event, Time arrived, std::deque<Change>& out);
  void close_revision(std::deque<Change>& out);

  Change open_;
  bool created_ = false;
  bool in_fragments_ = false;
  std::string room_;
};

}  // namespace truss::archive
