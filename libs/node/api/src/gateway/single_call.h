#pragma once

#include <functional>
#include <utility>

#include "truss/net/call.h"

namespace truss::api {

/// Adapts a unary method to the stream handler interface, for calls over a WebSocket. The client's
/// first message is the request.
class SingleCall final : public net::StreamHandler {
 public:
  explicit SingleCall(std::function<void(SharedBytes)> call) : call_(std::move(call)) {}
  void on_message(SharedBytes request) override {
    if (const auto call = std::exchange(call_, nullptr)) call(std::move(request));
  }

 private:
  std::function<void(SharedBytes)> call_;
};

}  // namespace truss::api
