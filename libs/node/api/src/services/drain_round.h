#pragma once

#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "codec/kv_codec.h"
#include "truss/common/executor.h"

namespace truss::api {

/// Drains all streams with pending output in one task. Output for the same connection is then sent
/// in one write, and the thread is woken only once.
class DrainRound {
 public:
  class Stream {
   public:
    virtual ~Stream() = default;
    /// Lives on: the executor.
    virtual void drain() = 0;
  };
  /// The DrainRound must outlive the executor's thread.
  explicit DrainRound(Executor& executor) : executor_(executor) {}

  /// Drains `stream` in the next round, if it still exists. The round starts when the caller's
  /// current task ends, or immediately if `bytes`, the size of the pending output, is large.
  /// Otherwise that task could overflow the stream's queue, and its watches would have to catch up
  /// from history.
  /// Thread: any.
  void add(std::weak_ptr<Stream> stream, std::size_t bytes) {
    {
      const std::lock_guard lock(mutex_);
      streams_.push_back(std::move(stream));
      if (streams_.size() > 1) return;
    }
    Task round = [this] { run(); };
    bytes < kManyBytes ? executor_.dispatch(std::move(round)) : executor_.post(std::move(round));
  }

  Executor& executor() const { return executor_; }

  /// Returns the encoding of a response with events. It is computed once for all streams that send
  /// the same events in one round. Lives on: the executor.
  WatchFrame frame_of(const Header& header, const mvcc::WatchResponse& response) {
    for (const Encoded& known : encoded_) {
      if (known.events.shares(response.events) && known.revision == response.revision)
        return known.frame;
    }
    WatchFrame frame = encode_watch_frame(header, response);
    if (others_follow_ && encoded_.size() < kMostEncoded)
      encoded_.push_back({response.events, response.revision, frame});
    return frame;
  }

 private:
  static constexpr std::size_t kManyBytes = 64 << 10;
  static constexpr std::size_t kMostEncoded = 32;
  struct Encoded {
    mvcc::EventList events;
    std::int64_t revision;
    WatchFrame frame;
  };

  void run() {
    std::vector<std::weak_ptr<Stream>> streams;
    {
      const std::lock_guard lock(mutex_);
      streams.swap(streams_);
    }
    for (const auto& weak : streams) {
      others_follow_ = &weak != &streams.back();
      if (const auto stream = weak.lock()) stream->drain();
    }
    encoded_.clear();
  }

  Executor& executor_;
  std::vector<Encoded> encoded_;
  bool others_follow_ = false;
  std::mutex mutex_;  // guards streams_
  std::vector<std::weak_ptr<Stream>> streams_;
};

}  // namespace truss::api
