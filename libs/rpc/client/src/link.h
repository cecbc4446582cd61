#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "identity.h"
#include "loop.h"
#include "retry_policy.h"
#include "truss/client/client.h"
#include "watch_channels.h"

namespace truss::client {

struct Request {
  std::string path;
  SharedBytes body = {};
  Route route = Route::kOnce;
  bool with_token = true;
  bool needs_leader = false;
  bool streaming = false;  ///< The method is a stream, of which one response is read.
  MonoTime deadline = MonoTime::max();
  /// The request fails with kDataLoss once every endpoint belongs to another cluster.
  bool ends_with_cluster = false;
};

/// The connection to one endpoint. It renews the token, but never repeats a request otherwise.
/// Thread: the loop, unless noted. Each `done` runs in a task of its own.
class Link {
 public:
  using Done = std::function<void(Result<SharedBytes>)>;
  Link(Loop& loop, Identity& identity, std::string endpoint, const ClientOptions& options);

  /// Thread: any.
  const std::string& endpoint() const { return endpoint_; }
  /// Sends a request, and sends it again after a login if it lacked only a valid token.
  void call(const Request& request, Done done) { call(request, 1, std::move(done)); }
  /// Sends a request once.
  void send(const Request& request, Duration timeout, Done done) {
    send(*channel_, request, timeout, std::move(done));
  }
  void send(net::Channel& channel, const Request& request, Duration timeout, Done done);
  /// After close(), the handler's on_done() runs inside this call. Thread: any.
  net::ClientStream open(std::string_view path, std::shared_ptr<net::ClientStreamHandler> handler,
                         const net::CallOptions& options);
  /// Returns the channel for a watch's stream. Release it when the stream has ended.
  net::Channel& acquire_watch_channel() { return watch_channels_.acquire(*channel_); }
  void release_watch_channel(const net::Channel* channel) { watch_channels_.release(channel); }
  /// Sends later requests over a new connection, beginning with the next address of the name.
  void replace_connection();
  net::Channel& main_channel() const { return *channel_; }
  /// Adds a spare channel, which begins `skip` addresses after the main channel's.
  net::Channel& add_spare(std::size_t skip);
  /// Makes `spare` the main channel. The former main channel becomes a spare, and keeps its calls.
  void promote(const net::Channel& spare);
  /// Closes the channel, unless it has been promoted.
  void drop_spare(const net::Channel& spare);
  /// Returns the number of calls of replace_connection() and promote().
  std::uint64_t generation() const { return generation_; }
  std::size_t other_addresses() const { return channel_->other_addresses(); }
  void close();

 private:
  void call(const Request& request, int logins_left, Done done);
  void log_in(std::function<void(const Result<>&)> done);

  Loop& loop_;
  Identity& identity_;
  const std::string endpoint_;
  const Duration timeout_;
  /// By generation. An entry ends with its login's timeout at the latest.
  std::map<std::uint64_t, std::vector<std::function<void(const Result<>&)>>> login_waiters_;
  std::mutex channel_mutex_;  ///< Keeps `channel_` from changing during another thread's open().
  std::unique_ptr<net::Channel> channel_;
  std::vector<std::unique_ptr<net::Channel>> spares_;
  WatchChannels watch_channels_{loop_};
  std::uint64_t generation_ = 0;
};

}  // namespace truss::client
