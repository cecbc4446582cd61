#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/net/drain_policy.h"
#include "truss/net/memory_policy.h"

namespace truss::net {

/// When a peer closed its sending side, by the kernel's clock. The times are right even if this
/// process did not run or did not accept connections meanwhile.
struct InputEnd {
  Duration waited{};   ///< from the peer's last bytes to its close
  Duration age{};      ///< from the peer's last bytes until now
  bool total = false;  ///< the peer cannot receive either
};

/// Whoever carries a session's bytes.
class SessionOwner {
 public:
  virtual ~SessionOwner() = default;
  /// Something changed outside receive(): pull(), finished() and next_time() want to be asked.
  virtual void session_changed() = 0;
  /// Returns the end of the peer's input, even if the session has not read up to it. Returns
  /// nullopt if there is no end yet, or if nothing is known about it.
  virtual std::optional<InputEnd> input_end() { return std::nullopt; }
};

/// One end of one connection's protocol, as bytes in and bytes out: knows no socket, no timer.
/// Destroy only after lost().
///
/// Lives on: one net thread.
class Session {
 public:
  virtual ~Session() = default;
  /// Bytes of the peer. Errors: close after flushing what pull() gives.
  virtual Result<void> receive(ByteView bytes) = 0;
  /// The peer sent its end. True: the connection may stay half open for what is still to be said.
  virtual bool receive_end() { return false; }
  /// False while the session can't take bytes (a pipelined request waits for the answer before).
  virtual bool wants_input() const { return true; }
  /// Appends output until there is none or `out` holds about `limit_bytes`.
  virtual void pull(std::string& out, std::size_t limit_bytes) = 0;
  /// The kernel has taken `bytes` more of what pull() gave.
  virtual void wrote(std::size_t bytes) { (void)bytes; }
  /// How long the peer may take nothing of the output before the connection is closed with
  /// kDeadlineExceeded; zero: for ever.
  virtual Duration write_timeout() const { return Duration::zero(); }
  /// True if what the peer says matters even while it takes nothing, or never will again.
  virtual bool hears_while_blocked() const { return false; }
  /// Whether input is read while the socket takes no output. The session must bound what it queues.
  virtual bool reads_while_blocked() const { return hears_while_blocked(); }
  /// False if nobody cares what the peer does with the last output: close at once when finished().
  virtual bool lingers() const { return true; }
  /// Flush what pull() gives, then close.
  virtual bool finished() const = 0;
  /// When on_time wants to be called, if ever.
  virtual std::optional<MonoTime> next_time() const = 0;
  virtual void on_time(MonoTime now) = 0;
  /// Starts a graceful end: finished() turns true when the running calls are done.
  virtual void begin_shutdown() = 0;
  /// Follows begin_shutdown(): takes no further calls, and ends those that the argument covers.
  virtual void finish_shutdown(const DrainPolicy& /*open_ended*/) {}
  /// Whether the last output of a finished session may hold a response. The peer may then read it
  /// as slowly as any other response.
  virtual bool ends_with_response() const { return false; }
  /// Sends the client to another server, or stops doing so if the argument is null.
  virtual void set_drain_policy(std::shared_ptr<const DrainPolicy> /*drain_policy*/) {}
  /// Returns the unsent output and the unfinished requests. Backlog::drop must run on the net
  /// thread, and is empty if only closing the connection frees the backlog.
  virtual std::vector<Backlog> backlogs(MonoTime /*now*/) { return {}; }
  /// Returns the memory of the complete requests whose calls have not ended.
  virtual std::size_t running_request_bytes() const { return 0; }
  /// Whether a request is running that will end soon, unlike a stream.
  virtual bool has_short_request() const { return false; }
  /// The connection is gone: ends every call with `why`. Idempotent; nothing else may be
  /// called after it.
  virtual void lost(const Error& why) = 0;
};

}  // namespace truss::net
