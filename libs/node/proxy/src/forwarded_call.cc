#include "forwarded_call.h"

#include <cerrno>
#include <utility>

namespace truss::proxy {
namespace {

/// Reading from the cluster pauses at this many bytes queued for the client.
constexpr std::size_t kPauseAt = 1u << 20;

/// One forwarded call. It opens a stream to the cluster, sends the client's single request when
/// both the stream and the request are there, and relays the responses. If the request was never
/// sent, or a learner rejected it, the call starts again on a new stream.
/// Lives on: the proxy's thread.
class ForwardedCall final : public std::enable_shared_from_this<ForwardedCall> {
 public:
  ForwardedCall(Upstream& upstream, std::string_view path, const net::CallContext& call,
                Traffic::Port port, Rewrite request, Rewrite answer)
      : upstream_(upstream),
        path_(path),
        metadata_(forwarded_metadata(call)),
        port_(std::move(port)),
        request_(std::move(request)),
        answer_(std::move(answer)) {
    name_client(metadata_, call);
  }

  void open();

  // Events from the client.
  void asked(SharedBytes message);
  void client_writable();
  void client_left(const Error& why);
  // Events from the cluster.
  void answered(SharedBytes message);
  void ended(const Error& status, const net::Metadata& trailers);

 private:
  void opened(Result<net::ClientStream> stream);
  void send_request();
  bool rewrite(const Rewrite& how, SharedBytes& message);

  Upstream& upstream_;
  const std::string_view path_;
  net::Metadata metadata_;
  Traffic::Port port_;
  const Rewrite request_;
  const Rewrite answer_;
  net::ClientStream stream_;
  SharedBytes request_message_;  ///< kept so that it can be sent again
  int refusals_ = 0;             ///< attempts that learners rejected
  bool asked_ = false;           ///< the client's request has arrived
  bool answers_ = false;         ///< the cluster has sent a response
  bool held_ = false;            ///< reading from the cluster is paused
  bool over_ = false;            ///< the call has ended, and later events are ignored
};

class ClientSide final : public net::StreamHandler {
 public:
  explicit ClientSide(std::shared_ptr<ForwardedCall> forwarded)
      : forwarded_(std::move(forwarded)) {}
  void on_message(SharedBytes message) override { forwarded_->asked(std::move(message)); }
  void on_writable() override { forwarded_->client_writable(); }
  void on_done(const Error& why) override { forwarded_->client_left(why); }

 private:
  const std::shared_ptr<ForwardedCall> forwarded_;
};

class ClusterSide final : public net::ClientStreamHandler {
 public:
  explicit ClusterSide(std::shared_ptr<ForwardedCall> forwarded)
      : forwarded_(std::move(forwarded)) {}
  void on_message(SharedBytes message) override { forwarded_->answered(std::move(message)); }
  void on_done(const Error& status, const net::Metadata& trailers) override {
    forwarded_->ended(status, trailers);
  }

 private:
  const std::shared_ptr<ForwardedCall> forwarded_;
};

void ForwardedCall::open() {
  upstream_.open(path_, std::make_shared<ClusterSide>(shared_from_this()), metadata_,
                 [self = shared_from_this()](Result<net::ClientStream> stream) {
                   self->opened(std::move(stream));
                 });
}

void ForwardedCall::opened(Result<net::ClientStream> stream) {
  if (!stream) return ended(stream.error(), {});
  stream_ = *std::move(stream);
  if (over_) return stream_.cancel();
  if (asked_) send_request();
}

void ForwardedCall::asked(SharedBytes message) {
  port_.count_received();
  if (std::exchange(asked_, true)) return;  // these calls have one request
  if (!rewrite(request_, message)) return;
  request_message_ = std::move(message);
  if (stream_) send_request();
}

/// Rewrites `message`. If that fails, ends the call and returns false.
bool ForwardedCall::rewrite(const Rewrite& how, SharedBytes& message) {
  if (!how) return true;
  Result<SharedBytes> changed = how(message);
  if (changed) {
    message = *changed;
  } else if (!std::exchange(over_, true)) {
    port_.finish(changed.error(), {});
    if (stream_) stream_.cancel();
  }
  return changed.has_value();
}

void ForwardedCall::send_request() {
  stream_.send(request_message_);
  stream_.half_close();
}

void ForwardedCall::answered(SharedBytes message) {
  if (over_) return;
  answers_ = true;
  if (!rewrite(answer_, message)) return;
  if (port_.send(std::move(message)) < kPauseAt) return;
  held_ = true;
  stream_.pause_receiving(true);
}

void ForwardedCall::client_writable() {
  if (std::exchange(held_, false)) stream_.pause_receiving(false);
}

void ForwardedCall::ended(const Error& status, const net::Metadata& trailers) {
  if (over_) return;
  const bool misdirected = is_learner_rejection(status) && upstream_.may_find_voter(++refusals_);
  if ((net::never_sent(status) || misdirected) && !answers_ && stream_) {
    stream_ = {};
    return open();
  }
  over_ = true;
  port_.finish({status.code, status.message}, trailers);
}

void ForwardedCall::client_left(const Error& why) {
  port_.left(why);
  if (!std::exchange(over_, true) && stream_) stream_.cancel();
}

}  // namespace

std::shared_ptr<net::StreamHandler> forward_call(Upstream& upstream, std::string_view path,
                                                 const net::CallContext& call, Traffic::Port port,
                                                 Rewrite request, Rewrite answer) {
  const auto forwarded = std::make_shared<ForwardedCall>(upstream, path, call, std::move(port),
                                                         std::move(request), std::move(answer));
  forwarded->open();
  return std::make_shared<ClientSide>(forwarded);
}

}  // namespace truss::proxy
