#pragma once

#include <functional>
#include <memory>
#include <string>

#include "remote/control.h"
#include "truss/net/http_client.h"

namespace truss::peertool {

/// The client's two control connections (see control.h). open() starts the GET that receives
/// records. Once the listener accepts it, on_head() starts the POST that sends records. Thread:
/// that of the HTTP client.
class ControlClient final : public net::HttpResponseHandler,
                            public net::HttpBodySource,
                            public std::enable_shared_from_this<ControlClient> {
 public:
  using Received = std::function<void(const control::Record&)>;

  ControlClient(net::HttpClient& http, std::string url, Received received)
      : http_(http), url_(std::move(url)), received_(std::move(received)) {}

  void open() {
    http_.open(
        {.url = url_, .times = {.connect = control::kSilenceLimit, .read = control::kSilenceLimit}},
        shared_from_this());
  }

  /// Returns false, and drops the record, if too many records are waiting.
  bool send(const control::Record& record) {
    if (ended_ || unsent_.size() >= control::kMaxBacklogBytes) return false;
    control::append(record, unsent_);
    if (unsent_.size() == control::kRecordBytes && upload_) upload_.body_ready();
    return true;
  }

  /// Nothing is sent or reported after this call. The HTTP client closes the connections.
  void end() {
    ended_ = true;
    upload_ = {};
  }
  bool ended() const { return ended_; }
  bool timed_out() const { return timed_out_; }
  bool was_accepted() const { return status_ == 200; }
  bool is_busy() const { return status_ == control::kBusyStatus; }
  /// Returns the address of the client that a busy listener serves.
  const std::string& other_client() const { return rejection_; }

  void on_head(net::HttpResponse head) override {
    status_ = head.status;
    if (ended_ || !was_accepted()) return;
    upload_ = http_.upload(
        {.method = "POST", .url = url_, .times = {.connect = control::kSilenceLimit}},
        shared_from_this(),
        [self = shared_from_this()](const Result<net::HttpResponse>&) { self->end(); });
  }

  void on_body(ByteView piece) override {
    constexpr std::size_t kMaxAddressBytes = 64;
    if (!was_accepted()) rejection_.append(piece.substr(0, kMaxAddressBytes - rejection_.size()));
    if (ended_ || !was_accepted()) return;
    const auto records = reader_.read(piece);
    if (!records) return end();
    for (const control::Record& record : *records) received_(record);
  }

  void on_end(Result<> how) override {
    timed_out_ = !how && how.error().code == Code::kDeadlineExceeded;
    end();
  }

  Result<Pull> pull(SharedBytes& piece) override {
    if (unsent_.empty()) return Pull::kLater;
    piece = SharedBytes::copy(std::exchange(unsent_, {}));
    return Pull::kPiece;
  }

 private:
  net::HttpClient& http_;
  const std::string url_;
  const Received received_;
  net::HttpExchange upload_;
  control::Reader reader_;
  std::string unsent_;
  std::string rejection_;
  int status_ = 0;
  bool ended_ = false;
  bool timed_out_ = false;
};

}  // namespace truss::peertool
