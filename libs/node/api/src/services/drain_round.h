#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <memory>
#include <mutex>
#include <tuple>
#include <vector>

#include "codec/kv_codec.h"
#include "truss/common/executor.h"
#include "truss/common/round_robin_queue.h"

namespace truss::api {

/// Gives the watch streams that have work their turns on one executor.
///
/// Each turn calls Stream::drain() for one time slice. A stream is light or heavy, depending on
/// how much it has to send. These two classes share the executor equally, and so do the clients
/// within a class and the connections of a client. A light stream therefore overtakes any number of
/// heavy ones, even on its own connection. Many streams run in one task, so that output for the
/// same connection is sent in one write.
class DrainRound {
 public:
  class Stream {
   public:
    virtual ~Stream() = default;
    /// Works for one short time slice. A stream with more to do adds itself again.
    /// Lives on: the executor of `round`.
    virtual void drain(DrainRound& round) = 0;
  };
  struct Handle {
    std::weak_ptr<Stream> stream;
    /// Hashes of the client's name and of its connection's address.
    std::size_t client = 0;
    std::size_t connection = 0;
  };
  /// A time slice sends at most about this many bytes.
  static constexpr std::size_t kTimeSliceBytes = 128 << 10;

  /// The DrainRound must outlive the executor's thread.
  explicit DrainRound(Executor& executor) : executor_(executor) {}

  /// Queues one time slice of a stream, which runs if the stream still exists. `bytes` is the size
  /// of its pending output. The round starts when the caller's current task ends, or immediately if
  /// `bytes` is large. Otherwise that task could overflow the stream's queue, and its watches would
  /// have to catch up from history. Thread: any.
  void add(Handle handle, std::size_t bytes);

  Executor& executor() const { return executor_; }

  /// Returns the encoding of a response. It is computed once for the streams that send the same
  /// events at about the same time. With `as_list`, the tail has one message for each revision.
  /// Lives on: the executor.
  WatchFrame frame_of(const Header& header, const mvcc::WatchResponse& response,
                      bool as_list = false);

 private:
  struct Turn {
    Handle handle;
    std::size_t bytes;
  };
  struct Encoded {
    mvcc::EventList events;  ///< keeps the address in the key from being reused
    WatchFrame frame;
  };
  /// The address and the number of the events, the revision in the header, and `as_list`.
  using FrameKey = std::tuple<const void*, std::size_t, std::int64_t, bool>;

  void run();
  void run_fairly();

  Executor& executor_;
  std::vector<Turn> arrived_;  // taken from `added_` for the current task
  /// By class, client and connection. The quanta are in bytes.
  RoundRobinQueue<Turn, 3> turns_{{kTimeSliceBytes, 32 << 10, 16 << 10}};
  absl::flat_hash_map<FrameKey, Encoded> encoded_;  // the cache of frame_of()
  std::size_t encoded_bytes_ = 0;
  std::mutex mutex_;  // guards the next two
  std::vector<Turn> added_;
  bool is_scheduled_ = false;
};

}  // namespace truss::api
