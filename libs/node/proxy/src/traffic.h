#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "truss/common/log.h"
#include "truss/common/metrics_text.h"
#include "truss/net/server.h"
#include "upstream.h"

namespace truss::proxy {

/// Counts client calls by method, with the same metrics as go-grpc-prometheus.
///
/// Lives on: the proxy's thread.
class Traffic {
 public:
  /// \param log_calls  whether to log every finished call
  Traffic(Logger& logger, bool log_calls) : logger_(logger), log_calls_(log_calls) {}

  struct Counts {
    std::string service;
    std::string method;
    std::string_view type;
    std::uint64_t started = 0;
    std::uint64_t received = 0;
    std::uint64_t sent = 0;
    std::array<std::uint64_t, 17> handled{};  ///< by gRPC code
  };

  using Unary = std::function<void(const net::CallContext&, SharedBytes request, Upstream::Done)>;
  void serve(net::Server& server, const std::string& path, Unary method);

  /// A handle to the client's side of a streaming call. It counts the messages.
  class Port {
   public:
    Port(Traffic& traffic, Counts& counts, net::ServerStream stream)
        : traffic_(&traffic), counts_(&counts), stream_(std::move(stream)) {}
    /// Both overloads return the number of bytes that are queued for the client.
    std::size_t send(SharedBytes message);
    std::size_t send(net::MessageSeries messages);
    void finish(Error status, net::Metadata trailers = {});
    void pause_receiving(bool paused) { stream_.pause_receiving(paused); }
    void count_received() { ++counts_->received; }
    /// Records that the client ended the call early.
    void left(const Error& why) { ended(why.code); }

   private:
    void ended(Code code);

    Traffic* traffic_;
    Counts* counts_;
    net::ServerStream stream_;
    bool ended_ = false;
  };
  using Stream =
      std::function<std::shared_ptr<net::StreamHandler>(const net::CallContext&, Port port)>;
  /// Installs a streaming handler. `type` is `server_stream` or `bidi_stream`, or `unary` for a
  /// unary method that may block for long and must notice when its client disconnects.
  void serve(net::Server& server, const std::string& path, std::string_view type, Stream method);

  void show(MetricsText& out) const;

 private:
  Counts& counts_of(const std::string& path, std::string_view type);
  void handled(Counts& counts, Code code);

  Logger& logger_;
  const bool log_calls_;
  std::map<std::string, Counts> counts_;  ///< by path
};

}  // namespace truss::proxy
