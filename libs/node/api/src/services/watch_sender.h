#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "calls/context.h"
#include "calls/method.h"
#include "services/drain_round.h"
#include "services/watch_memory.h"
#include "truss/mvcc/watch.h"

namespace truss::api {

/// The watch ID of a response that is for the whole stream, or for a watch that was rejected.
inline constexpr std::int64_t kNoWatch = -1;

/// What the progress reports of a stream depend on. WatchSender updates it as it sends.
struct WatchProgress {
  /// For each watch with progress_notify: whether it has had no event since the last interval.
  std::map<std::int64_t, bool> is_quiet;
  std::int64_t reported_revision = 0;  ///< by the last report for the whole stream
};

/// Encodes the queued responses of one watch stream, and passes them to its connection in order. A
/// response can be for many watches, so sending it may take several time slices.
///
/// Executor: that of the DrainRound which runs the stream's current time slice. Responses without
/// events can be sent from any thread.
class WatchSender {
 public:
  /// The largest responses that a time slice may send.
  enum class Reach : std::uint8_t { kWithoutEvents, kSmall, kLarge };

  /// All references must outlive this object.
  WatchSender(Context& context, StreamPort& port, bool from_gateway, WatchProgress& progress,
              WatchMemory& memory)
      : context_(context),
        port_(port),
        from_gateway_(from_gateway),
        progress_(progress),
        memory_(memory) {}

  /// Sends the responses in `queue` for one time slice, and stops before one that exceeds `reach`.
  /// Returns whether more can be sent right away; if the connection is full,
  /// StreamHandler::on_writable() follows, unless needs_polling(). Errors: this member's history is
  /// corrupt.
  Result<bool> send(mvcc::WatchQueue& queue, mvcc::WatchStream& watches, DrainRound& round,
                    Reach reach);

  /// Whether sending the current response to its next watch is too much work for a time slice.
  bool has_large_response() const;
  /// Returns the size of the events in the current response.
  std::size_t response_bytes() const { return sending_ ? sending_->event_bytes : 0; }
  /// Whether the connection takes more output of this stream.
  bool has_room() const { return port_.queued_bytes() < memory_.buffers().unsent_bytes(); }
  /// Whether memory was so short that the last time slice found the stream full below the mark at
  /// which the connection reports progress.
  bool needs_polling() const { return needs_polling_; }
  std::uint64_t sent_bytes() const { return sent_bytes_; }
  bool is_sending() const { return sending_ || rest_; }
  /// Returns the work of sending `bytes`, as a number of bytes over gRPC.
  std::size_t cost_of(std::size_t bytes) const;

 private:
  Result<bool> send_time_slice(mvcc::WatchQueue& queue, mvcc::WatchStream& watches,
                               DrainRound& round, Reach reach);
  void check_unsent();
  Result<bool> take_response(mvcc::WatchQueue& queue);
  Result<bool> prepare(mvcc::WatchStream& watches);
  bool needs_fragments() const;
  std::size_t bytes_to_allocate();
  std::int64_t next_watch();
  void send_to_next_watches(DrainRound& round);
  bool may_send_as_list(const mvcc::WatchResponse& response) const;
  void send_list(DrainRound& round);
  void encode_frame(DrainRound& round);
  void send_shared_encoding();
  void send_fragments(const mvcc::WatchResponse& response);
  void record_send_time(const mvcc::WatchResponse& response);
  std::size_t fragment_limit() const;

  Context& context_;
  StreamPort& port_;
  const bool from_gateway_;
  WatchProgress& progress_;
  WatchMemory& memory_;
  std::optional<mvcc::WatchResponse> sending_;  ///< taken, and not yet sent to all its watches
  std::optional<mvcc::WatchResponse> rest_;     ///< the revisions that were split off `sending_`
  std::optional<WatchFrame> frame_;             ///< the shared encoding of `sending_`
  std::size_t sent_ = 0;                        ///< the number of watches that have `sending_`
  bool is_prepared_ = false;  ///< `sending_` has its previous values, and is not too large
  bool is_list_ = false;      ///< `sending_` needs one message for each of its revisions
  bool needs_polling_ = false;
  std::uint64_t sent_bytes_ = 0;                ///< of all events
  std::vector<WatchBuffers::Encoding> unsent_;  ///< keeps unsent encodings known to other streams
  MonoTime taken_at_{};
};

}  // namespace truss::api
