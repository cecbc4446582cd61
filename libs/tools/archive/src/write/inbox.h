#pragma once

#include <memory>
#include <optional>

#include "truss/archive/times.h"
#include "truss/client/client.h"

namespace truss::archive {

/// Queues the responses of one gRPC call. When a few megabytes are waiting, flow control pauses the
/// member. The destructor cancels the call. *Thread:* one.
class Inbox {
 public:
  struct Message {
    SharedBytes bytes;
    MonoTime arrived;
  };
  /// `clock` and `member` are borrowed, and `path` must be a string literal.
  /// \param more_requests  the call is a bidirectional stream, whose request side stays open
  Inbox(const Clock& clock, client::Client& member, std::string_view path, ByteView request,
        bool more_requests = false);
  ~Inbox();
  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;

  /// Returns the next message, or nullopt. *Errors:* the call's error, after its last message.
  Result<std::optional<Message>> take();
  /// Waits for `timeout`, or until many bytes are queued or the call has ended. A single message
  /// does not wake the caller, because batches are cheaper.
  void wait(Duration timeout);
  /// Returns the call's status once it has ended, even if messages are still queued.
  std::optional<Error> status() const;
  /// Returns when the call ended, on the same scale as Message::arrived.
  std::optional<MonoTime> ended_at() const;
  /// Returns whether the call has succeeded and all messages have been taken.
  bool finished() const;

 private:
  struct Queue;
  std::shared_ptr<Queue> queue_;
};

}  // namespace truss::archive
