#include "passage.h"

#include <cerrno>
#include <utility>

namespace truss::proxy {
namespace {

constexpr std::size_t kPauseAt = 1u << 20;  // bytes that wait for the client

/// Lives on: the proxy's thread.
class Passage final : public std::enable_shared_from_this<Passage> {
 public:
  Passage(Upstream& upstream, std::string_view path, const net::CallContext& call,
          Traffic::Port port, Rewrite request, Rewrite answer)
      : upstream_(upstream),
        path_(path),
        metadata_(passed_on(call)),
        port_(std::move(port)),
        request_(std::move(request)),
        answer_(std::move(answer)) {}

  void open();

  // Of the client.
  void asked(SharedBytes message);
  void client_takes();
  void client_left(const Error& why);
  // Of the cluster.
  void answered(SharedBytes message);
  void ended(const Error& status, const net::Metadata& trailers);

 private:
  void opened(Result<net::ClientStream> stream);
  void say();
  bool rewrite(const Rewrite& how, SharedBytes& message);

  Upstream& upstream_;
  const std::string_view path_;
  const net::Metadata metadata_;
  Traffic::Port port_;
  const Rewrite request_;
  const Rewrite answer_;
  net::ClientStream stream_;
  SharedBytes question_;
  bool asked_ = false;
  bool answers_ = false;  ///< the cluster has said something
  bool held_ = false;     ///< the cluster is held back
  bool over_ = false;
};

class ClientSide final : public net::StreamHandler {
 public:
  explicit ClientSide(std::shared_ptr<Passage> passage) : passage_(std::move(passage)) {}
  void on_message(SharedBytes message) override { passage_->asked(std::move(message)); }
  void on_writable() override { passage_->client_takes(); }
  void on_done(const Error& why) override { passage_->client_left(why); }

 private:
  const std::shared_ptr<Passage> passage_;
};

class ClusterSide final : public net::ClientStreamHandler {
 public:
  explicit ClusterSide(std::shared_ptr<Passage> passage) : passage_(std::move(passage)) {}
  void on_message(SharedBytes message) override { passage_->answered(std::move(message)); }
  void on_done(const Error& status, const net::Metadata& trailers) override {
    passage_->ended(status, trailers);
  }

 private:
  const std::shared_ptr<Passage> passage_;
};

void Passage::open() {
  upstream_.open(path_, std::make_shared<ClusterSide>(shared_from_this()), metadata_,
                 [self = shared_from_this()](Result<net::ClientStream> stream) {
                   self->opened(std::move(stream));
                 });
}

void Passage::opened(Result<net::ClientStream> stream) {
  if (!stream) return ended(stream.error(), {});
  stream_ = *std::move(stream);
  if (over_) return stream_.cancel();
  if (asked_) say();
}

void Passage::asked(SharedBytes message) {
  port_.count_received();
  if (std::exchange(asked_, true)) return;  // these calls have one request
  if (!rewrite(request_, message)) return;
  question_ = std::move(message);
  if (stream_) say();
}

/// False if the message may not pass: the call is over then.
bool Passage::rewrite(const Rewrite& how, SharedBytes& message) {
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

void Passage::say() {
  stream_.send(question_);
  stream_.half_close();
}

void Passage::answered(SharedBytes message) {
  if (over_) return;
  answers_ = true;
  if (!rewrite(answer_, message)) return;
  if (port_.send(std::move(message)) < kPauseAt) return;
  held_ = true;
  stream_.pause_receiving(true);
}

void Passage::client_takes() {
  if (std::exchange(held_, false)) stream_.pause_receiving(false);
}

void Passage::ended(const Error& status, const net::Metadata& trailers) {
  if (over_) return;
  upstream_.note_end(status);
  if (net::never_sent(status) && !answers_ && stream_) {
    stream_ = {};
    return open();
  }
  over_ = true;
  port_.finish({status.code, status.message}, trailers);
}

void Passage::client_left(const Error& why) {
  port_.left(why);
  if (!std::exchange(over_, true) && stream_) stream_.cancel();
}

}  // namespace

std::shared_ptr<net::StreamHandler> pass_on(Upstream& upstream, std::string_view path,
                                            const net::CallContext& call, Traffic::Port port,
                                            Rewrite request, Rewrite answer) {
  const auto passage = std::make_shared<Passage>(upstream, path, call, std::move(port),
                                                 std::move(request), std::move(answer));
  passage->open();
  return std::make_shared<ClientSide>(passage);
}

}  // namespace truss::proxy
