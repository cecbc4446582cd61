#pragma once

#include <string>

#include "calls/context.h"
#include "calls/method.h"
#include "gateway/json_message.h"
#include "truss/net/http.h"

namespace truss::api {

inline JsonDialect dialect_of(server::CompatLevel level) {
  return level >= server::CompatLevel::k36 ? JsonDialect::kV2 : JsonDialect::kV1;
}

/// Body of a unary error.
std::string error_body(const Error& error, server::CompatLevel level);
/// The line that ends a stream with an error.
std::string stream_error_line(const Error& error, server::CompatLevel level);
/// Answers a unary call with an error; `from_call`: it came from the method, not from decoding.
void reply_error(net::HttpReply& reply, const Error& error, server::CompatLevel level,
                 bool from_call);

/// The encoded request that one JSON value is. Errors: kInvalidArgument with Go's text.
Result<SharedBytes> encode_request(const Method& method, const JsonValue& value,
                                   JsonDialect dialect);
/// The JSON form of an encoded response. Errors: kInternal if it doesn't parse.
Result<std::string> response_json(const Method& method, ByteView encoded, JsonDialect dialect);

/// Where the lines of a stream go. Thread: any; calls of one thread keep their order.
class LineSink {
 public:
  virtual ~LineSink() = default;
  /// Status and header fields, before the first line.
  virtual void begin(int status, net::Metadata headers) = 0;
  /// Returns the bytes not yet handed to the kernel.
  virtual std::size_t write(std::string line) = 0;
  virtual void end() = 0;
  /// Instead of all that: the call is refused.
  virtual void refuse(const Error& error, server::CompatLevel level) = 0;
  /// Holds back a client whose requests come faster than they are answered.
  virtual void pause_receiving(bool paused) = 0;
  virtual bool closed() const = 0;
};

/// A plain HTTP answer in chunks.
class HttpLines final : public LineSink {
 public:
  explicit HttpLines(net::HttpReply reply) : reply_(std::move(reply)) {}
  void begin(int status, net::Metadata headers) override {
    reply_.begin(status, std::move(headers));
  }
  std::size_t write(std::string line) override { return reply_.write(line); }
  void end() override { reply_.end(); }
  void refuse(const Error& error, server::CompatLevel level) override {
    reply_error(reply_, error, level, false);
  }
  void pause_receiving(bool paused) override { reply_.pause_body(paused); }
  bool closed() const override { return reply_.closed(); }

 private:
  net::HttpReply reply_;
};

/// Sends a stream's messages as lines `{"result":…}`. The HTTP answer begins with the first.
/// The answer of a single call goes bare.
/// Thread: as StreamPort.
class JsonLines final : public StreamPort {
 public:
  JsonLines(const Method& method, std::shared_ptr<LineSink> sink, server::CompatLevel level)
      : method_(method), sink_(std::move(sink)), level_(level) {}
  std::size_t send(SharedBytes message) override;
  std::size_t queued_bytes() const override { return queued_; }
  void finish(Error status) override;
  void pause_receiving(bool paused) override { sink_->pause_receiving(paused); }
  bool cancelled() const override { return sink_->closed(); }
  /// The reply has room again.
  void drained() { queued_ = 0; }
  /// Answers with an error of the request itself.
  void refuse(const Error& error) { sink_->refuse(error, level_); }
  /// kOk until finish().
  Code ended_with() const { return ended_with_; }

 private:
  void begin(const Error& status);

  const Method& method_;
  const std::shared_ptr<LineSink> sink_;
  const server::CompatLevel level_;
  std::atomic<bool> begun_{false};
  std::atomic<bool> finished_{false};
  std::atomic<Code> ended_with_{Code::kOk};
  std::atomic<std::size_t> queued_{0};
};

}  // namespace truss::api
