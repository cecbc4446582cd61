#pragma once

#include "calls/context.h"
#include "calls/dispatcher.h"
#include "gateway/json_message.h"
#include "truss/net/server.h"

namespace truss::api {

class GatewayStream;
class LineSink;

/// The JSON gateway. It maps POST /v3/… to the API's methods and follows the rules of grpc-gateway
/// v1 (compatibility levels 3.4 and 3.5) or v2 (later levels).
class Gateway {
 public:
  Gateway(Context& context, Dispatcher& dispatcher) : context_(context), dispatcher_(dispatcher) {}
  void install(net::Server& net);

 private:
  void add_route(net::Server& net, const std::string& path, const Method& method);
  /// Starts a unary call. A large body first waits for admission, because parsing it takes long.
  void unary(const Method& method, net::HttpRequest request, net::HttpReply reply,
             MonoTime deadline);
  void call_unary(const Method& method, const CallInfo& info, ByteView json, net::HttpReply reply);
  void respond(const Method& method, net::HttpReply reply, const Result<SharedBytes>& answer);
  void stream(const Method& method, const net::HttpRequest& request, net::HttpReply reply,
              MonoTime deadline);
  void web_socket(const Method& method, net::HttpRequest request, net::HttpReply reply,
                  MonoTime deadline);
  std::shared_ptr<GatewayStream> open_stream(const Method& method, const net::HttpRequest& request,
                                             net::HttpReply& reply, std::shared_ptr<LineSink> sink,
                                             MonoTime deadline);
  std::shared_ptr<net::StreamHandler> open_call(const Method& method, const CallInfo& info,
                                                const std::shared_ptr<StreamPort>& port);
  Executor& json_writer(const Result<SharedBytes>& answer);
  static void end_with(net::HttpReply& reply, const std::shared_ptr<net::StreamHandler>& handler);
  TimerId answer_at(MonoTime deadline, net::HttpReply reply);
  Error too_large(std::size_t bytes) const;

  Context& context_;
  Dispatcher& dispatcher_;
};

/// Returns the HTTP status for a gRPC code, as etcd's gateway does at this compatibility level.
int http_status(Code code, server::CompatLevel level);

}  // namespace truss::api
