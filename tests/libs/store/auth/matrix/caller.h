#pragma once

#include <google/protobuf/message.h>

#include <memory>
#include <string>

#include "truss/common/clock.h"
#include "truss/net/channel.h"
#include "truss/net/http_client.h"
#include "truss/net/io_thread.h"

namespace truss::matrix {

/// The protocol over which a request is sent.
enum class Protocol { kGrpc, kJson };

/// A member's response as normalized text, without headers, revisions, versions and sizes.
struct Answer {
  bool ok = false;
  std::string text;
  std::unique_ptr<google::protobuf::Message> message;  ///< the response of a successful gRPC call
};

/// Calls one member's client port, over gRPC or the JSON gateway, one request at a time.
class Caller {
 public:
  Caller(net::IoThread& thread, Clock& clock, const std::string& endpoint);

  /// Whether the method is available over the protocol.
  static bool has(Protocol protocol, const std::string& method);
  /// Calls `method`, such as `KV/Range` or `v3lockpb.Lock/Lock`. For a streaming method, sends one
  /// request and returns the first response.
  Answer call(Protocol protocol, const std::string& method,
              const google::protobuf::Message& request, const std::string& token);

 private:
  Answer grpc(const std::string& method, const google::protobuf::Message& request,
              const std::string& token);
  Answer json(const std::string& method, const google::protobuf::Message& request,
              const std::string& token);

  std::string endpoint_;
  net::Channel channel_;
  net::HttpClient http_;
};

/// Returns a message as text, without the fields that may differ between equivalent responses.
std::string comparable(const google::protobuf::Message& message);

}  // namespace truss::matrix
