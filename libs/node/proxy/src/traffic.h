#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "truss/api/metrics_text.h"
#include "truss/common/log.h"
#include "truss/net/server.h"
#include "upstream.h"

namespace truss::proxy {

/// What clients asked of the proxy, by method, as go-grpc-prometheus counts it.
///
/// Lives on: the proxy's thread.
class Traffic {
 public:
  /// \param log_calls  also say each call in the log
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

  /// The client's side of a streaming call, counted. A handle.
  class Port {
   public:
    Port(Traffic& traffic, Counts& counts, net::ServerStream stream)
        : traffic_(&traffic), counts_(&counts), stream_(std::move(stream)) {}
    std::size_t send(SharedBytes message);
    std::size_t send(net::MessageSeries messages);
    void finish(Error status, net::Metadata trailers = {});
    void pause_receiving(bool paused) { stream_.pause_receiving(paused); }
    void count_received() { ++counts_->received; }
    /// The client has left before the end.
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
  /// `type`: `server_stream`, `bidi_stream`; `unary` for methods that may wait long, so that they
  /// hear when their client leaves.
  void serve(net::Server& server, const std::string& path, std::string_view type, Stream method);

  void show(api::MetricsText& out) const;

 private:
  Counts& counts_of(const std::string& path, std::string_view type);
  void handled(Counts& counts, Code code);

  Logger& logger_;
  const bool log_calls_;
  std::map<std::string, Counts> counts_;  ///< by path
};

}  // namespace truss::proxy
