#pragma once

#include <absl/functional/any_invocable.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/net/call.h"
#include "truss/net/io_thread.h"
#include "truss/net/tls.h"

namespace truss::net {

struct ChannelOptions {
  Duration connect_timeout = std::chrono::seconds(5);
  /// etcd's client takes any size; a hostile server must not fill our memory.
  std::size_t max_receive_message_bytes = 512u << 20;
  /// The window of a unary call grows to the size of its response.
  std::uint32_t stream_window_bytes = 8u << 20;
  std::uint32_t connection_window_bytes = 1u << 30;
  std::size_t stream_high_water = 1u << 20;
  std::size_t stream_low_water = 256u << 10;
  std::string user_agent = "truss/0.1";
  std::shared_ptr<const TlsContext> tls = nullptr;  ///< null: plain
  /// After this long without a byte from the server, while calls are open, it is pinged; zero:
  /// never. The channel doubles this time whenever the server complains about too many pings.
  Duration keepalive{0};
  /// The time to wait for the response to a ping. Zero means the same time as `keepalive`.
  Duration keepalive_timeout{0};
  /// The time for the whole setup of a connection, including TLS and the server's settings, if it
  /// is longer than `connect_timeout`. That timeout then limits only the lookup and the connect.
  Duration setup_timeout{0};
  /// Later calls go to a new connection, because HTTP/2 has only 2^30 stream numbers for them.
  std::uint32_t max_calls_per_connection = 3u << 28;
};

struct CallOptions {
  Metadata metadata;                ///< lower-case names; `-bin` values in the clear
  std::optional<Duration> timeout;  ///< sent as grpc-timeout and enforced here
  /// Ends the call with kUnavailable as soon as the server asks for a new connection.
  bool ends_on_goaway = false;
};

/// The answer side of a client's streaming call.
///
/// Thread: callbacks come on the channel's net thread, never inside a method of Channel or
/// ClientStream, except for the channel's destructor.
class ClientStreamHandler {
 public:
  virtual ~ClientStreamHandler() = default;
  virtual void on_message(SharedBytes message) = 0;
  /// The sender's queue is below `stream_low_water` again.
  virtual void on_writable() {}
  /// The call is over; the last callback. `status.code` is kOk for success.
  virtual void on_done(const Error& status, const Metadata& trailers) = 0;
};

struct ClientCall;

/// The sending side of a client's streaming call. A handle. Thread: any; one thread's calls keep
/// their order.
class ClientStream {
 public:
  ClientStream() = default;
  explicit ClientStream(std::shared_ptr<ClientCall> call) : call_(std::move(call)) {}
  /// Queues a message; returns bytes not yet written (see ServerStream::send).
  std::size_t send(SharedBytes message);
  /// No more messages will follow.
  void half_close();
  /// Resets the call; on_done follows with kCanceled.
  void cancel();
  /// Holds the server back, or lets it go on. While paused at most a window of bytes
  /// (`stream_window_bytes`) still comes.
  void pause_receiving(bool paused);
  explicit operator bool() const { return call_ != nullptr; }

 private:
  std::shared_ptr<ClientCall> call_;
};

/// Whether a call failed before the server began to process it, so that another server may be
/// asked.
inline bool never_sent(const Error& error) {
  return error.sys_errno == ECONNREFUSED || error.sys_errno == EDESTADDRREQ;
}

/// One HTTP/2 connection to one address, with any number of calls at a time. Connects on the first
/// call and again on the first call after it broke; never retries a call by itself.
///
/// Thread: any. Unary calls made on the net thread itself start without a queue.
class Channel {
 public:
  /// `address`: `127.0.0.1:2379`, `localhost:2379`, `unix:/path`. The thread must outlive this.
  Channel(IoThread& thread, Clock& clock, std::string address, ChannelOptions options = {});
  /// Closes; unfinished calls end with kUnavailable, on the net thread, before this returns.
  ~Channel();
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  /// Gets the response message, or the status as error: what the server sent, kUnavailable when
  /// the connection failed (also for a certificate that isn't trusted; see never_sent()),
  /// kDeadlineExceeded. Called once, on the net thread.
  using Done = absl::AnyInvocable<void(Result<SharedBytes>)>;
  /// `path`: `/etcdserverpb.KV/Put`; must stay valid until `done` (literals do).
  void unary(std::string_view path, SharedBytes request, Done done,
             const CallOptions& options = {}) {
    (void)cancellable_unary(path, std::move(request), std::move(done), options);
  }
  /// Like unary(). The result serves only to cancel the call.
  ClientStream cancellable_unary(std::string_view path, SharedBytes request, Done done,
                                 const CallOptions& options = {});
  ClientStream open(std::string_view path, std::shared_ptr<ClientStreamHandler> handler,
                    const CallOptions& options = {});

  // Only the net thread may call the following functions.
  /// Sends later calls to a new connection, which begins with the next address of the host's name.
  /// Unfinished calls continue on the old connection.
  void replace_connection();
  /// Returns a channel with the same options, which begins with the address that this one uses.
  std::unique_ptr<Channel> duplicate(IoThread& thread) const;
  /// Returns a channel with the same options, which begins `skip` addresses after this one's.
  std::unique_ptr<Channel> alternative(IoThread& thread, std::size_t skip) const;
  /// Returns whether any call is unfinished.
  bool has_calls() const;
  /// Returns how many concurrent calls the server accepts, or 100 while that is unknown.
  std::uint32_t stream_limit() const;
  /// Returns how many other addresses of the same family the last dial could have used.
  std::size_t other_addresses() const;

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::net
