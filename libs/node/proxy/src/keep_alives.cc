#include "keep_alives.h"

#include <utility>
#include <vector>

#include "messages.h"

namespace truss::proxy {
namespace {

/// A member renews what comes on one stream one after the other, each after a way to the leader.
constexpr std::uint64_t kLines = 8;
/// A client with more renewals under way has to wait.
constexpr std::size_t kMostWaiting = 1000;
constexpr int kAttempts = 3;

/// Field 1 of a request, field 2 of an answer.
std::int64_t lease_of(ByteView message, std::uint32_t field) {
  PbReader in(message);
  std::int64_t id = 0;
  while (in.next()) {
    if (in.field() == field && in.type() == WireType::kVarint) {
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

/// One stream to the cluster.
class KeepAlives::Line final : public net::ClientStreamHandler,
                               public std::enable_shared_from_this<KeepAlives::Line> {
 public:
  Line(KeepAlives& owner, LineKey key) : owner_(owner), key_(std::move(key)) {}

  void renew(std::int64_t lease, Upstream::Done done) {
    std::vector<Upstream::Done>& waiting = waiting_[lease];
    waiting.push_back(std::move(done));
    if (waiting.size() > 1) return;
    if (stream_) {
      stream_.send(request_for(lease));
    } else if (!std::exchange(opening_, true)) {
      open();
    }
  }

  /// Nobody waits any more.
  void close() {
    closed_ = true;
    waiting_.clear();
    if (stream_) stream_.cancel();
  }

  void on_message(SharedBytes message) override {
    attempts_ = 0;
    const auto it = waiting_.find(lease_of(message.view(), 2));
    if (it == waiting_.end()) return;
    std::vector<Upstream::Done> all = std::move(it->second);
    waiting_.erase(it);
    for (Upstream::Done& done : all) done(message);
  }

  void on_done(const Error& status, const net::Metadata&) override {
    stream_ = {};
    if (closed_) return;
    owner_.upstream_.note_end(status);
    const bool broke = status.code == Code::kUnavailable &&
                       !status.message.starts_with("etcdserver: ") && ++attempts_ < kAttempts;
    if (!waiting_.empty() && broke) return open();
    end(status);
  }

 private:
  void open() {
    opening_ = true;
    owner_.upstream_.open("/etcdserverpb.Lease/LeaseKeepAlive", shared_from_this(), key_.first,
                          [self = shared_from_this()](Result<net::ClientStream> stream) {
                            self->opening_ = false;
                            if (!stream) return self->end(stream.error());
                            self->stream_ = *std::move(stream);
                            if (self->closed_) return self->stream_.cancel();
                            for (const auto& [lease, waiting] : self->waiting_) {
                              self->stream_.send(request_for(lease));
                            }
                          });
  }

  void end(const Error& status) {
    const auto self = shared_from_this();
    if (!closed_) owner_.lines_.erase(key_);
    const Error why =
        status.code == Code::kOk ? Error{Code::kUnavailable, "transport is closing"} : status;
    auto all = std::exchange(waiting_, {});
    for (auto& [lease, waiting] : all) {
      for (Upstream::Done& done : waiting) done(Unexpected(why));
    }
  }

  KeepAlives& owner_;
  const LineKey key_;
  net::ClientStream stream_;
  bool opening_ = false;
  bool closed_ = false;
  int attempts_ = 0;  ///< streams that broke since the last answer
  std::map<std::int64_t, std::vector<Upstream::Done>> waiting_;
};

/// One client's stream.
class KeepAlives::Client final : public net::StreamHandler,
                                 public std::enable_shared_from_this<KeepAlives::Client> {
 public:
  Client(KeepAlives& owner, net::Metadata metadata, Traffic::Port port)
      : owner_(owner), metadata_(std::move(metadata)), port_(std::move(port)) {}

  void on_message(SharedBytes message) override {
    port_.count_received();
    if (++waiting_ == kMostWaiting) port_.pause_receiving(true);
    owner_.renew(lease_of(message.view(), 1), metadata_,
                 [self = shared_from_this()](Result<SharedBytes> answer) {
                   self->answered(std::move(answer));
                 });
  }
  /// What was asked before is answered still.
  void on_half_close() override {
    ended_ = true;
    if (waiting_ == 0) port_.finish({Code::kOk, {}});
  }
  void on_done(const Error& why) override {
    over_ = true;
    port_.left(why);
    owner_.leave(metadata_);
  }

 private:
  void answered(Result<SharedBytes> answer) {
    if (over_) return;
    if (!answer) {
      over_ = true;
      return port_.finish({answer.error().code, answer.error().message});
    }
    if (waiting_-- == kMostWaiting) port_.pause_receiving(false);
    port_.send(*std::move(answer));
    if (ended_ && waiting_ == 0) port_.finish({Code::kOk, {}});
  }

  KeepAlives& owner_;
  const net::Metadata metadata_;
  Traffic::Port port_;
  std::size_t waiting_ = 0;
  bool ended_ = false;  ///< the client asks no more
  bool over_ = false;
};

std::shared_ptr<net::StreamHandler> KeepAlives::serve(const net::CallContext& call,
                                                      Traffic::Port port) {
  net::Metadata metadata = passed_on(call);
  enter(metadata);
  return std::make_shared<Client>(*this, std::move(metadata), std::move(port));
}

void KeepAlives::renew(std::int64_t lease, const net::Metadata& metadata, Upstream::Done done) {
  const LineKey key{metadata, static_cast<std::uint64_t>(lease) % kLines};
  auto& line = lines_[key];
  if (line == nullptr) line = std::make_shared<Line>(*this, key);
  // A copy: the line may end, and leave the table, in there.
  const std::shared_ptr<Line> kept = line;
  kept->renew(lease, std::move(done));
}

void KeepAlives::leave(const net::Metadata& metadata) {
  if (--clients_[metadata] > 0) return;
  clients_.erase(metadata);
  for (std::uint64_t i = 0; i < kLines; ++i) {
    const auto found = lines_.find({metadata, i});
    if (found == lines_.end()) continue;
    const std::shared_ptr<Line> line = std::move(found->second);
    lines_.erase(found);
    line->close();
  }
}

}  // namespace truss::proxy
