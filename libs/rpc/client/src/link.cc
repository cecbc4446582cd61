#include "link.h"

#include <algorithm>
#include <utility>

#include "truss/client/endpoint.h"
#include "truss/common/check.h"

namespace truss::client {
namespace {

/// Reads one response of a stream. A gRPC proxy may drop the response if the client half-closes
/// earlier, and etcd counts a canceled keep-alive stream as a failed request.
struct FirstResponse final : net::ClientStreamHandler {
  void on_message(SharedBytes message) override {
    if (done) std::exchange(done, nullptr)(std::move(message));
    stream.half_close();
  }
  void on_done(const Error& status, const net::Metadata&) override {
    if (!done) return;
    done(status.code == Code::kOk ? fail(Code::kUnavailable, "the stream ended without a response")
                                  : Unexpected(status));
  }

  Link::Done done;
  net::ClientStream stream;
};

/// As in etcdctl, a TLS endpoint without TLS options trusts the system's CAs.
net::ChannelOptions with_default_tls(const std::string& endpoint, net::ChannelOptions options) {
  if (options.tls != nullptr || !scheme_wants_tls(endpoint).value_or(false)) return options;
  const auto tls = net::TlsContext::make({}, {});
  TRUSS_CHECK(tls.has_value(), "the default TLS options must be valid");
  options.tls = *tls;
  return options;
}

}  // namespace

Link::Link(Loop& loop, Identity& identity, std::string endpoint, const ClientOptions& options)
    : loop_(loop),
      identity_(identity),
      endpoint_(std::move(endpoint)),
      timeout_(bounded(options.timeout)) {
  if (!loop.check_has_thread()) return;
  channel_ = std::make_unique<net::Channel>(loop.thread(), loop, dial_address(endpoint_),
                                            with_default_tls(endpoint_, options.channel));
}

void Link::send(net::Channel& channel, const Request& request, Duration timeout, Done done) {
  const auto path = std::make_shared<const std::string>(request.path);  // The channel borrows it.
  Done finish = [this, path, done = std::move(done)](Result<SharedBytes> response) mutable {
    loop_.post(std::bind_front(std::move(done), std::move(response)));
  };
  if (timeout <= Duration::zero())
    return finish(fail(Code::kDeadlineExceeded, "context deadline exceeded"));
  net::CallOptions options{request.with_token ? identity_.metadata() : net::Metadata(), timeout};
  if (request.needs_leader) options.metadata.emplace_back("hasleader", "true");
  if (!request.streaming) return channel.unary(*path, request.body, std::move(finish), options);
  const auto handler = std::make_shared<FirstResponse>();
  handler->done = std::move(finish);
  handler->stream = channel.open(*path, handler, options);
  handler->stream.send(request.body);
}

void Link::call(const Request& request, int logins_left, Done done) {
  const Duration timeout = std::min(timeout_, request.deadline - loop_.now());
  send(request, timeout, [=, this](Result<SharedBytes> response) {
    const bool may_log_in = logins_left > 0 && request.with_token && identity_.has_user();
    if (response || !may_log_in || !needs_login(response.error())) return done(std::move(response));
    log_in([=, this](const Result<>& login) {
      // The router repeats a write itself, after it has checked the connection's cluster again.
      if (login && request.needs_leader && request.route == Route::kOnce) return done(response);
      if (login) return call(request, logins_left - 1, done);
      done(had_no_effect(login.error()) ? Unexpected(login.error()) : unsent(login.error()));
    });
  });
}

/// Concurrent calls share one login, because the server spends a password hash on each. A new
/// connection does not wait for the login on an earlier one, whose member may be frozen.
void Link::log_in(std::function<void(const Result<>&)> done) {
  auto& waiters = login_waiters_[generation_];
  waiters.push_back(std::move(done));
  if (waiters.size() > 1) return;
  send({.path = kLoginPath, .body = identity_.login_request(), .with_token = false}, timeout_,
       [this, generation = generation_](const Result<SharedBytes>& response) {
         const Result<> login = identity_.accept_login(response);
         const auto ended = login_waiters_.extract(generation);
         for (const auto& waiter : ended.mapped()) waiter(login);
       });
}

net::ClientStream Link::open(std::string_view path,
                             std::shared_ptr<net::ClientStreamHandler> handler,
                             const net::CallOptions& options) {
  if (const std::lock_guard lock(channel_mutex_); channel_ != nullptr)
    return channel_->open(path, std::move(handler), options);
  handler->on_done(client_closed().error(), {});
  return {};
}

void Link::replace_connection() {
  ++generation_;
  channel_->replace_connection();
  watch_channels_.retire();
}

net::Channel& Link::add_spare(std::size_t skip) {
  return *spares_.emplace_back(channel_->alternative(loop_.thread(), skip));
}

void Link::promote(const net::Channel& spare) {
  ++generation_;
  watch_channels_.retire();
  const std::lock_guard lock(channel_mutex_);
  channel_.swap(
      *std::ranges::find_if(spares_, [&](const auto& one) { return one.get() == &spare; }));
}

void Link::drop_spare(const net::Channel& spare) {
  std::erase_if(spares_, [&](const auto& one) { return one.get() == &spare; });
}

void Link::close() {
  spares_.clear();
  watch_channels_.close();
  std::unique_lock lock(channel_mutex_);
  const auto channel = std::move(channel_);
  lock.unlock();  // The channel's destructor calls handlers, which may call open().
}

}  // namespace truss::client
