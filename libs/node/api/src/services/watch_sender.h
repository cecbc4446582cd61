#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "calls/context.h"
#include "calls/method.h"
#include "services/drain_round.h"
#include "truss/mvcc/watch.h"

namespace truss::api {

/// The watch ID of a response that is for the whole stream, or for a watch that was rejected.
inline constexpr std::int64_t kNoWatch = -1;

/// Returns how many bytes of events one watch stream may queue. Streams that catch up at the same
/// time fill the memory faster than it is sampled, so all streams divide a fixed part of the limit.
std::size_t watch_queue_capacity(const Context& context);

/// What the progress reports of a stream depend on. WatchSender updates it as it sends.
struct WatchProgress {
  /// For each watch with progress_notify: whether it has had no event since the last interval.
  std::map<std::int64_t, bool> is_quiet;
  std::int64_t reported_revision = 0;  ///< by the last report for the whole stream
};

/// Encodes the queued responses of one watch stream, and passes them to its connection in order. A
/// response can be for many watches, so sending it may take several slices. A slice is one short
/// turn of the stream on an executor that a DrainRound shares among streams.
///
/// Executor: that of the DrainRound which runs the stream's current slice.
class WatchSender {
 public:
  /// All references must outlive this object.
  WatchSender(Context& context, StreamPort& port, bool from_gateway, WatchProgress& progress)
      : context_(context), port_(port), from_gateway_(from_gateway), progress_(progress) {}

  /// Sends one slice of the responses in `queue`. It stops before a large response unless
  /// `may_send_large` is set. Returns whether more can be sent right away; if the connection is
  /// full, StreamHandler::on_writable() follows. Errors: this member's history is corrupt.
  Result<bool> send(mvcc::WatchQueue& queue, mvcc::WatchStream& watches, DrainRound& round,
                    bool may_send_large);

  /// Whether sending the current response to its next watch is too much work for a slice.
  bool has_large_response() const;
  /// Returns the size of the events in the current response.
  std::size_t response_bytes() const { return sending_ ? sending_->event_bytes : 0; }
  /// Whether the connection takes more output of this stream.
  bool has_room() const { return port_.queued_bytes() < send_limit(); }
  /// Returns the work of sending `bytes`, as a number of bytes over gRPC.
  std::size_t cost_of(std::size_t bytes) const;

 private:
  Result<bool> take_response(mvcc::WatchQueue& queue);
  std::int64_t next_watch();
  void send_to_next_watches(DrainRound& round);
  void send_shared_encoding(DrainRound& round);
  void send_fragments(const mvcc::WatchResponse& response);
  void record_send_time(const mvcc::WatchResponse& response);
  std::size_t send_limit() const;
  std::size_t fragment_limit() const;

  Context& context_;
  StreamPort& port_;
  const bool from_gateway_;
  WatchProgress& progress_;
  std::optional<mvcc::WatchResponse> sending_;  ///< taken, and not yet sent to all its watches
  std::optional<mvcc::WatchResponse> rest_;     ///< the revisions that were split off `sending_`
  std::optional<WatchFrame> frame_;             ///< the shared encoding of `sending_`
  std::size_t sent_ = 0;                        ///< the number of watches that have `sending_`
  MonoTime taken_at_{};
};

}  // namespace truss::api
