#include "truss/net/channel.h"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <cstring>
#include <mutex>
#include <utility>
#include <vector>

#include "grpc/grpc_client_session.h"
#include "io/connection.h"
#include "io/dialer.h"
#include "io/host_port.h"
#include "io/run_and_wait.h"
#include "tls/tls_stream.h"
#include "truss/net/server.h"
#include "truss/net/tls_renewal.h"

/// Channel, the gRPC client for one address. The first call dials the connection, and so does the
/// first call after that connection has closed or begun to drain. Calls from other threads wait in
/// `deferred` until the event loop starts them.
namespace truss::net {
namespace {

/// Returns the host name that the server's certificate must contain.
std::string certified_host(const std::string& address) {
  if (address.starts_with("unix:")) return "localhost";
  return split_address(address).first;
}

/// Ends a call that no session has taken.
void end_unstarted(ClientCall& call, const Error& error) {
  call.over.store(true);
  if (const auto handler = std::move(call.handler)) return handler->on_done(error, {});
  std::exchange(call.done, nullptr)(Unexpected(error));
}

/// Runs a task on the call's loop, unless the handle is empty or the loop no longer exists.
void post_for(const std::shared_ptr<ClientCall>& call, Task task) {
  if (call == nullptr) return;
  if (const auto loop = call->thread.lock()) loop->post(std::move(task));
}

/// Keeps a deadline that is computed from Duration::max() from overflowing.
Duration within_limits(Duration time) {
  return std::clamp<Duration>(time, Duration::zero(), std::chrono::years(10));
}

/// Replaces extreme values with equivalent ones that the session can compute with.
ChannelOptions within_limits(ChannelOptions options) {
  for (Duration* time : {&options.connect_timeout, &options.setup_timeout, &options.keepalive,
                         &options.keepalive_timeout}) {
    *time = within_limits(*time);
  }
  options.stream_window_bytes = std::min<std::uint32_t>(options.stream_window_bytes, INT32_MAX);
  options.stream_low_water = std::max<std::size_t>(options.stream_low_water, 1);
  options.max_calls_per_connection = std::min(options.max_calls_per_connection, (1u << 30) - 1);
  return options;
}

Result<> check_channel_options(const ChannelOptions& options) {
  const auto invalid = [](const std::string& rule) {
    return fail(Code::kInvalidArgument, "ChannelOptions::" + rule);
  };
  if (options.stream_window_bytes == 0) return invalid("stream_window_bytes must be positive");
  if (options.connection_window_bytes == 0)
    return invalid("connection_window_bytes must be positive");
  if (options.max_calls_per_connection == 0)
    return invalid("max_calls_per_connection must be positive");
  if (std::ranges::any_of(options.user_agent,
                          [](unsigned char c) { return (c < ' ' && c != '\t') || c == 0x7f; }))
    return invalid("user_agent must not contain control characters");
  return {};
}

}  // namespace

/// An unfinished call is on `connection`, on a `draining` connection or in `deferred`. close() ends
/// all three kinds, so no callback runs after the channel is destroyed.
///
/// Executor: the event loop, except for the constructor and defer().
struct Channel::Impl : std::enable_shared_from_this<Channel::Impl> {
  Impl(IoThread::Impl& loop, Clock& channel_clock, std::string where,
       ChannelOptions channel_options)
      : thread(loop),
        clock(channel_clock),
        address(std::move(where)),
        options(within_limits(std::move(channel_options))) {}

  std::shared_ptr<ClientCall> make_call(std::string_view path, const CallOptions& call_options);
  Result<void> connect();
  void dial();
  void dialed(Result<SocketPtr> socket);
  std::unique_ptr<ByteStream> stream_on(Socket& socket) const;
  void start(const std::shared_ptr<ClientCall>& call, bool half_close);
  /// Runs `step` for the call in a later task, unless close() ends the call first.
  template <class Step>
  void defer(const std::shared_ptr<ClientCall>& call, Step step);
  void close();

  IoThread::Impl& thread;
  Clock& clock;
  const std::string address;
  ChannelOptions options;  ///< a session may raise `keepalive`; the other fields are constant
  std::shared_ptr<Connection> connection;             ///< the one that takes new calls
  GrpcClientSession* session = nullptr;               ///< on `connection`
  std::shared_ptr<Dialer> dialer;                     ///< while `connection` has no socket
  std::vector<std::shared_ptr<Connection>> draining;  ///< these end when their calls are done
  DialPosition position;                              ///< of the last connection
  std::size_t skip = 0;  ///< the next dial begins this many addresses after `position`
  bool closed = false;
  std::mutex deferred_mutex;
  absl::flat_hash_set<std::shared_ptr<ClientCall>> deferred;
};

template <class Step>
void Channel::Impl::defer(const std::shared_ptr<ClientCall>& call, Step step) {
  {
    const std::lock_guard lock(deferred_mutex);
    deferred.insert(call);
  }
  thread.post([self = shared_from_this(), call, step = std::move(step)] {
    std::unique_lock lock(self->deferred_mutex);
    if (self->deferred.erase(call) == 0) return;
    lock.unlock();
    step(*self, call);
  });
}

std::shared_ptr<ClientCall> Channel::Impl::make_call(std::string_view path,
                                                     const CallOptions& call_options) {
  auto call = std::make_shared<ClientCall>(thread, options.max_receive_message_bytes,
                                           options.stream_high_water);
  call->path = path;
  call->options = call_options;
  if (auto& timeout = call->options.timeout) timeout = within_limits(*timeout);
  return call;
}

std::unique_ptr<ByteStream> Channel::Impl::stream_on(Socket& socket) const {
  std::unique_ptr<ByteStream> stream = std::make_unique<SocketStream>(socket);
  if (options.tls == nullptr) return stream;
  return std::make_unique<TlsStream>(renewed(options.tls).context, std::move(stream),
                                     certified_host(address), "h2");
}

void Channel::Impl::dial() {
  const auto [host, port] =
      is_unix_address(address) ? std::pair(address, std::string()) : split_address(address);
  dialer = std::make_shared<Dialer>(thread, host, port,
                                    [weak = weak_from_this()](Result<SocketPtr> socket) {
                                      if (const auto self = weak.lock())
                                        self->dialed(std::move(socket));
                                    });
  dialer->prefer_ipv4();
  dialer->begin_at(position.address, skip);
  dialer->start(clock.now() + options.connect_timeout);
}

void Channel::Impl::dialed(Result<SocketPtr> socket) {
  position = std::exchange(dialer, nullptr)->position();
  skip = 0;
  if (socket) {
    session->report_activity();
    tune_socket(**socket);
    limit_unsent(**socket, kMultiplexedUnsentBytes);
    auto stream = stream_on(**socket);
    return connection->attach(*std::move(socket), std::move(stream));
  }
  // Set an errno by which never_sent() tells callers that they can safely retry on another server.
  if (!never_sent(socket.error())) socket.error().sys_errno = EDESTADDRREQ;
  session = nullptr;  // first, because a failed call's callback may start another call
  std::exchange(connection, nullptr)->close(socket.error());
}

Result<void> Channel::Impl::connect() {
  TRUSS_TRY(check_channel_options(options));
  if (is_unix_address(address)) {
    TRUSS_TRY(parse_unix_address(address));
  } else {
    TRUSS_TRY(check_host_port(address));
  }
  const auto fresh = std::make_shared<Connection>(thread);
  dial();
  ConnectionHooks hooks;
  hooks.closed = [self = shared_from_this(), raw = fresh.get()] {
    std::erase_if(self->draining, [raw](const auto& old) { return old.get() == raw; });
    if (self->connection.get() != raw) return;
    if (const auto pending = std::move(self->dialer)) pending->cancel();
    if (self->session->unresponsive()) self->skip = 1;
    self->session = nullptr;
    self->connection.reset();
  };
  fresh->set_hooks(std::move(hooks));
  const std::string authority = address.starts_with("unix:") ? "localhost" : address;
  auto made = std::make_unique<GrpcClientSession>(options, clock, authority, *fresh);
  session = made.get();
  connection = fresh;
  fresh->start(std::move(made));
  return {};
}

void Channel::Impl::start(const std::shared_ptr<ClientCall>& call, bool half_close) {
  // There is only one dialer, so a connection is not replaced before it has its socket.
  if (session != nullptr && dialer == nullptr && session->draining()) {
    session = nullptr;
    draining.emplace_back(std::exchange(connection, nullptr));
  }
  Result<void> connected;
  if (closed) {
    connected = fail(Code::kUnavailable, "channel to " + address + " is closed");
  } else if (session == nullptr) {
    connected = connect();
  }
  if (connected) return session->start(call, half_close);
  defer(call,
        [error = connected.error()](Impl&, const auto& failed) { end_unstarted(*failed, error); });
}

void Channel::Impl::close() {
  closed = true;
  if (const auto pending = std::move(dialer)) pending->cancel();
  session = nullptr;
  const Error why{Code::kUnavailable, "channel to " + address + " is closed"};
  if (const auto last = std::move(connection)) last->close(why);
  for (const auto& old : std::exchange(draining, {})) old->close(why);
  // A callback may make another call, which is deferred too.
  for (std::unique_lock lock(deferred_mutex); !deferred.empty(); lock.lock()) {
    const auto calls = std::exchange(deferred, {});
    lock.unlock();
    for (const auto& call : calls) end_unstarted(*call, why);
  }
}

Channel::Channel(IoThread& thread, Clock& clock, std::string address, ChannelOptions options)
    : impl_(std::make_shared<Impl>(thread.impl(), clock, std::move(address), std::move(options))) {}

Channel::~Channel() {
  run_and_wait(impl_->thread, [this] { impl_->close(); });
}

ClientStream Channel::cancellable_unary(std::string_view path, SharedBytes request, Done done,
                                        const CallOptions& options) {
  auto call = impl_->make_call(path, options);
  call->out().push(std::move(request));
  call->queued.store(call->out().size_bytes());
  call->done = std::move(done);
  if (impl_->thread.is_current()) {
    impl_->start(call, true);
  } else {
    impl_->defer(call, [](Impl& impl, const auto& next) { impl.start(next, true); });
  }
  return ClientStream(std::move(call));
}

ClientStream Channel::open(std::string_view path, std::shared_ptr<ClientStreamHandler> handler,
                           const CallOptions& options) {
  auto call = impl_->make_call(path, options);
  call->handler = std::move(handler);
  impl_->defer(call, [](Impl& impl, const auto& next) { impl.start(next, false); });
  return ClientStream(std::move(call));
}

void Channel::replace_connection() {
  if (impl_->dialer != nullptr) return;  // The dialer is already trying all addresses.
  impl_->skip = 1;
  if (impl_->session != nullptr) impl_->session->retire();
}

std::unique_ptr<Channel> Channel::duplicate(IoThread& thread) const {
  auto copy = alternative(thread, 0);
  // The copy may reach another server, whose silence the calls of this channel would not reveal.
  if (impl_->options.keepalive == Duration::zero())
    copy->impl_->options.keepalive = std::chrono::seconds(6);
  return copy;
}

std::unique_ptr<Channel> Channel::alternative(IoThread& thread, std::size_t skip) const {
  auto copy = std::make_unique<Channel>(thread, impl_->clock, impl_->address, impl_->options);
  copy->impl_->position = impl_->position;
  copy->impl_->skip = impl_->skip + skip;
  return copy;
}

bool Channel::has_calls() const {
  const std::lock_guard lock(impl_->deferred_mutex);
  return (impl_->session != nullptr && impl_->session->has_calls()) || !impl_->draining.empty() ||
         !impl_->deferred.empty();
}

std::uint32_t Channel::stream_limit() const {
  return impl_->session != nullptr ? impl_->session->stream_limit() : kAssumedStreamLimit;
}

std::size_t Channel::other_addresses() const { return impl_->position.alternatives; }

std::size_t ClientStream::send(SharedBytes message) {
  if (call_ == nullptr || call_->over.load()) return 0;
  const std::size_t size = message.size() + GrpcDeframer::kPrefixBytes;
  const std::size_t queued = call_->queued.fetch_add(size) + size;
  if (queued >= call_->high_water_bytes) call_->above_high.store(true);
  post_for(call_, [call = call_, message = std::move(message)]() mutable {
    if (call->session != nullptr) call->session->send(*call, std::move(message));
  });
  return queued;
}

void ClientStream::half_close() {
  post_for(call_, [call = call_] {
    if (call->session != nullptr) call->session->half_close(*call);
  });
}

void ClientStream::pause_receiving(bool paused) {
  post_for(call_, [call = call_, paused] {
    if (call->session != nullptr) call->session->pause_receiving(*call, paused);
  });
}

void ClientStream::cancel() {
  post_for(call_, [call = call_] {
    if (call->session != nullptr) {
      call->session->cancel(*call, {Code::kCanceled, "context canceled"});
    }
  });
}

}  // namespace truss::net
