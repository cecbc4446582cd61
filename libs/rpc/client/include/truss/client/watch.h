#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "truss/client/client.h"
#include "truss/client/keys.h"

namespace truss::client {

struct Event {
  bool deleted = false;
  KeyValue kv;  ///< A deletion has only `key` and `mod_revision`.
  std::optional<KeyValue> previous;
};

struct WatchOptions {
  std::int64_t start_revision = 0;  ///< 0 starts after the current revision.
  bool previous = false;            ///< Fills Event::previous, unless that version was compacted.
};

/// The changes of some keys in revision order, without a gap or a duplicate. The watch resumes in
/// the background after a member fails or a token expires, however long that takes. If the
/// application stops reading, the watch stops receiving. Thread: any.
class Watch {
 public:
  /// Returns when a member has accepted the watch. Errors: those of Client.
  [[nodiscard]] static Result<Watch> start(Client& client, Keys keys, WatchOptions options = {});

  /// Waits for the events of one or more complete revisions. Errors: kDeadlineExceeded after
  /// `timeout`, which leaves the watch usable and names the last connection error. All other errors
  /// are final: kOutOfRange if a compaction may have removed the next events; kDataLoss if the
  /// cluster's revision went back, or if every endpoint belongs to another cluster;
  /// kCanceled after cancel() or the client's destruction; the member's rejection of the watch.
  [[nodiscard]] Result<std::vector<Event>> next(Duration timeout = Duration::max());
  /// Returns the revision of the compaction that ended the watch, or 0.
  std::int64_t compact_revision() const;
  /// Ends the watch and interrupts next(). The destructor also ends the watch.
  void cancel();

  Watch(Watch&&) noexcept = default;
  Watch& operator=(Watch&&) noexcept = default;

 private:
  friend class Mirror;
  struct Impl;
  explicit Watch(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<Impl> impl_;
};

/// An up-to-date copy of a small set of keys, such as the instances of a service. Unlike a Watch,
/// a mirror may skip intermediate states, and it survives a compaction by reading all keys again.
/// Thread: one for next(), and any for cancel().
class Mirror {
 public:
  /// Reads the keys and starts to watch them. Errors: those of Client.
  [[nodiscard]] static Result<Mirror> start(Client& client, Keys keys);

  /// Returns all keys as of one revision, in key order. The first call returns immediately, and
  /// later calls wait for a change. Errors: as for Watch::next(), but neither a compaction nor an
  /// older revision ends a mirror.
  [[nodiscard]] Result<std::vector<KeyValue>> next(Duration timeout = Duration::max());
  /// Ends the mirror and interrupts next(). The destructor also ends the mirror.
  void cancel() { watch_.cancel(); }

 private:
  friend class Leader;
  struct Copy;
  Mirror(Watch watch, std::shared_ptr<Copy> copy)
      : watch_(std::move(watch)), copy_(std::move(copy)) {}
  Watch watch_;
  std::shared_ptr<Copy> copy_;
  bool oldest_only_ = false;
};

}  // namespace truss::client
