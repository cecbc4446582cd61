#pragma once

#include <mutex>
#include <string>

#include "calls/context.h"
#include "calls/method.h"
#include "gateway/json_message.h"
#include "truss/net/http.h"

namespace truss::api {

inline JsonDialect dialect_of(server::CompatLevel level) {
  return level >= server::CompatLevel::k36 ? JsonDialect::kV2 : JsonDialect::kV1;
}

/// Returns the response body for a failed unary call.
std::string error_body(const Error& error, server::CompatLevel level);
/// The line that ends a stream with an error.
std::string stream_error_line(const Error& error, server::CompatLevel level);
/// Sends the error response of a unary call. `from_call` is true if the error came from the method
/// and false if it came from decoding the request.
void reply_error(net::HttpReply& reply, const Error& error, server::CompatLevel level,
                 bool from_call);

/// Converts a JSON value to an encoded request. Errors: kInvalidArgument with Go's message.
Result<SharedBytes> encode_request(const Method& method, const JsonValue& value,
                                   JsonDialect dialect);

/// The destination of a stream's JSON lines. Thread: any; calls from one thread keep their order.
class LineSink {
 public:
  virtual ~LineSink() = default;
  /// Sends the status and the headers. Called before the first line.
  virtual void begin(int status, net::Metadata headers) = 0;
  /// Returns the bytes not yet handed to the kernel.
  virtual std::size_t write(std::string line) = 0;
  virtual std::size_t queued_bytes() const = 0;
  virtual void end() = 0;
  /// Rejects the call. Called instead of begin(), write() and end().
  virtual void refuse(const Error& error, server::CompatLevel level) = 0;
  /// Applies backpressure to a client that sends requests faster than they are served.
  virtual void pause_receiving(bool paused) = 0;
  virtual bool closed() const = 0;
};

/// Sends the lines as a chunked HTTP response.
class HttpLines final : public LineSink {
 public:
  explicit HttpLines(net::HttpReply reply) : reply_(std::move(reply)) {}
  void begin(int status, net::Metadata headers) override {
    reply_.begin(status, std::move(headers));
  }
  std::size_t write(std::string line) override { return reply_.write(line); }
  std::size_t queued_bytes() const override { return reply_.queued_bytes(); }
  void end() override { reply_.end(); }
  void refuse(const Error& error, server::CompatLevel level) override {
    reply_error(reply_, error, level, false);
  }
  void pause_receiving(bool paused) override { reply_.pause_body(paused); }
  bool closed() const override { return reply_.closed(); }

 private:
  net::HttpReply reply_;
};

/// Sends a stream's messages as lines of the form `{"result":…}`. The HTTP response starts with the
/// first message. The response of a unary call is sent without the wrapper.
/// Thread: the same rules as for StreamPort.
class JsonLines final : public StreamPort {
 public:
  JsonLines(const Method& method, std::shared_ptr<LineSink> sink, server::CompatLevel level)
      : method_(method), sink_(std::move(sink)), level_(level) {}
  std::size_t send(SharedBytes message) override;
  std::size_t queued_bytes() const override { return sink_->queued_bytes(); }
  void finish(Error status) override;
  void pause_receiving(bool paused) override { sink_->pause_receiving(paused); }
  bool cancelled() const override { return sink_->closed(); }
  /// Rejects the call because the request is invalid.
  void refuse(const Error& error) { sink_->refuse(error, level_); }
  /// Returns the final status code, or kOk before finish() is called.
  Code ended_with() const { return ended_with_; }

 private:
  void begin(const Error& status);

  const Method& method_;
  const std::shared_ptr<LineSink> sink_;
  const server::CompatLevel level_;
  std::mutex mutex_;  ///< keeps a finish() on another thread from overtaking the header
  std::atomic<bool> begun_{false};
  std::atomic<bool> finished_{false};
  std::atomic<Code> ended_with_{Code::kOk};
};

}  // namespace truss::api
