#include "keep_alives.h"

#include <deque>
#include <utility>

#include "messages.h"
#include "truss/client/error_kind.h"

namespace truss::proxy {
namespace {

/// Streams per set of credentials. An etcd member handles the renewals on one stream sequentially,
/// and each takes a round trip to the leader.
constexpr std::uint64_t kStreamsPerUser = 8;
/// The proxy stops reading from a client that has this many renewals in flight. A client may renew
/// all of its leases at once, which must not take several round trips.
constexpr std::size_t kMaxWaiting = 65536;
/// The proxy also stops reading while this many bytes of responses wait for the client.
constexpr std::size_t kMaxUnreadRenewalBytes = 4u << 20;
/// Pending renewals fail after this many consecutive transport errors.
constexpr int kAttempts = 3;

/// Returns the lease ID in a request.
std::int64_t lease_of(ByteView message) {
  PbReader in(message);
  std::int64_t id = 0;
  while (in.next()) {
    if (in.field() == 1 && in.type() == WireType::kVarint) {
      id = static_cast<std::int64_t>(in.varint());
    }
  }
  return id;
}

SharedBytes request_for(std::int64_t lease) {
  std::string out;
  PbWriter(out).field_varint(1, static_cast<std::uint64_t>(lease));
  return SharedBytes::copy(out);
}

}  // namespace

/// One LeaseKeepAlive stream to the cluster. It opens with the first renewal. The member responds
/// in order, so each response belongs to the oldest entry of `waiting_`. If the stream ends with an
/// error that allows a retry, a new stream is opened and all waiting renewals are sent again.
class KeepAlives::UpstreamStream final
    : public net::ClientStreamHandler,
      public std::enable_shared_from_this<KeepAlives::UpstreamStream> {
 public:
  UpstreamStream(KeepAlives& owner, StreamKey key) : owner_(owner), key_(std::move(key)) {}

  void renew(std::int64_t lease, Upstream::Done done) {
    waiting_.push_back({lease, std::move(done)});
    if (stream_) {
      stream_.send(request_for(lease));
    } else {
      open();
    }
  }

  /// Cancels the stream. Called when no client is waiting for a response.
  void close() {
    closed_ = true;
    waiting_.clear();
    if (stream_) stream_.cancel();
  }

  void on_message(SharedBytes message) override {
    attempts_ = 0;
    refusals_ = 0;
    if (!waiting_.empty()) complete_oldest(std::move(message));
  }

  void on_done(const Error& status, const net::Metadata&) override {
    stream_ = {};
    if (closed_) return;
    // A rejected renewal ends the stream, but concerns only the client that sent it.
    const bool rejected = status.code == Code::kPermissionDenied && !waiting_.empty();
    if (rejected) complete_oldest(Unexpected(status));
    const bool broke = client::is_transport_error(status) && ++attempts_ < kAttempts;
    const bool misdirected =
        is_learner_rejection(status) && owner_.upstream_.may_find_voter(++refusals_);
    if (!waiting_.empty() && (rejected || broke || misdirected)) return open();
    end(status);
  }

 private:
  struct Renewal {
    std::int64_t lease = 0;
    Upstream::Done done;
  };

  void complete_oldest(Result<SharedBytes> response) {
    Upstream::Done done = std::move(waiting_.front().done);
    waiting_.pop_front();
    done(std::move(response));
  }

  void open() {
    if (std::exchange(opening_, true)) return;
    owner_.upstream_.open("/etcdserverpb.Lease/LeaseKeepAlive", shared_from_this(), key_.first,
                          [self = shared_from_this()](Result<net::ClientStream> stream) {
                            self->opening_ = false;
                            if (!stream) return self->end(stream.error());
                            self->stream_ = *std::move(stream);
                            if (self->closed_) return self->stream_.cancel();
                            for (const Renewal& renewal : self->waiting_) {
                              self->stream_.send(request_for(renewal.lease));
                            }
                          });
  }

  // Removes this stream from its owner, and fails all waiting renewals.
  void end(const Error& status) {
    const auto self = shared_from_this();
    if (!closed_) owner_.upstream_streams_.erase(key_);
    const Error why =
        status.code == Code::kOk ? Error{Code::kUnavailable, "transport is closing"} : status;
    for (Renewal& renewal : std::exchange(waiting_, {})) renewal.done(Unexpected(why));
  }

  KeepAlives& owner_;
  const StreamKey key_;
  net::ClientStream stream_;
  bool opening_ = false;
  bool closed_ = false;
  int attempts_ = 0;             ///< streams that failed since the last response
  int refusals_ = 0;             ///< streams that learners rejected since the last response
  std::deque<Renewal> waiting_;  ///< in the order in which the member responds
};

/// One client's LeaseKeepAlive call. All of its renewals use the same UpstreamStream, which
/// `number_` selects from the shared ones in `upstream_streams_`, so the responses arrive in order.
class KeepAlives::Client final : public net::StreamHandler,
                                 public std::enable_shared_from_this<KeepAlives::Client> {
 public:
  Client(KeepAlives& owner, net::Metadata metadata, Traffic::Port port)
      : owner_(owner),
        number_(owner.served_++),
        metadata_(std::move(metadata)),
        port_(std::move(port)) {}

  void on_message(SharedBytes message) override {
    port_.count_received();
    ++waiting_;
    update_pause();
    owner_.renew(
        lease_of(message.view()), metadata_,
        [self = shared_from_this()](Result<SharedBytes> answer) {
          self->answered(std::move(answer));
        },
        number_);
  }
  /// Renewals that the client sent before the half-close still get their responses.
  void on_half_close() override {
    ended_ = true;
    if (waiting_ == 0) port_.finish({Code::kOk, {}});
  }
  void on_writable() override {
    is_full_ = false;
    update_pause();
  }
  void on_done(const Error& why) override {
    over_ = true;
    port_.left(why);
    owner_.leave(metadata_);
  }

 private:
  void update_pause() {
    const bool pause = is_full_ || waiting_ >= kMaxWaiting;
    if (std::exchange(is_paused_, pause) != pause) port_.pause_receiving(pause);
  }

  void answered(Result<SharedBytes> answer) {
    if (over_) return;
    if (!answer) {
      over_ = true;
      return port_.finish({answer.error().code, answer.error().message});
    }
    --waiting_;
    if (port_.send(*std::move(answer)) >= kMaxUnreadRenewalBytes) is_full_ = true;
    update_pause();
    if (ended_ && waiting_ == 0) port_.finish({Code::kOk, {}});
  }

  KeepAlives& owner_;
  const std::uint64_t number_;
  const net::Metadata metadata_;
  Traffic::Port port_;
  std::size_t waiting_ = 0;  ///< renewals without a response
  bool is_full_ = false;     ///< kMaxUnreadRenewalBytes wait for the client
  bool is_paused_ = false;   ///< the proxy has stopped reading from the client
  bool ended_ = false;       ///< the client has half-closed the stream
  bool over_ = false;        ///< the call has ended
};

std::shared_ptr<net::StreamHandler> KeepAlives::serve(const net::CallContext& call,
                                                      Traffic::Port port) {
  net::Metadata metadata = forwarded_metadata(call);
  enter(metadata);
  return std::make_shared<Client>(*this, std::move(metadata), std::move(port));
}

void KeepAlives::renew(std::int64_t lease, const net::Metadata& metadata, Upstream::Done done,
                       std::uint64_t client) {
  const StreamKey key{metadata, client % kStreamsPerUser};
  auto& upstream_stream = upstream_streams_[key];
  if (upstream_stream == nullptr) upstream_stream = std::make_shared<UpstreamStream>(*this, key);
  // Hold a reference, because renew() may end the stream and remove it from the map.
  const std::shared_ptr<UpstreamStream> kept = upstream_stream;
  kept->renew(lease, std::move(done));
}

void KeepAlives::leave(const net::Metadata& metadata) {
  if (--clients_[metadata] > 0) return;
  clients_.erase(metadata);
  for (std::uint64_t i = 0; i < kStreamsPerUser; ++i) {
    const auto found = upstream_streams_.find({metadata, i});
    if (found == upstream_streams_.end()) continue;
    const std::shared_ptr<UpstreamStream> upstream_stream = std::move(found->second);
    upstream_streams_.erase(found);
    upstream_stream->close();
  }
}

}  // namespace truss::proxy
