#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "truss/api/web_origin.h"
#include "truss/cluster/extension.h"
#include "truss/net/server.h"
#include "truss/peer/extension_route.h"

namespace truss::member {

/// Serves Truss's additions to the peer protocol (extension requests, such as repairs) before the
/// server has started. The routes of started listeners cannot change, so close() replaces the
/// listeners.
class EarlyPeerPort final : public cluster::ExtensionPort {
 public:
  /// `bind` creates `listeners` and binds them to the peer URLs.
  EarlyPeerPort(std::unique_ptr<net::Server>& listeners, std::function<Result<>()> bind)
      : listeners_(listeners), bind_(std::move(bind)) {}

  Result<> open(cluster::ExtensionService service) override {
    peer::install_only_extension_route(*listeners_, std::move(service));
    listeners_->set_http_filter(
        [](const net::HttpRequest& request, net::HttpReply& reply, net::Metadata&) {
          return api::reject_web_page_at_peer_port(request, reply);
        });
    listeners_->start();
    return {};
  }
  Result<> close() override {
    listeners_.reset();
    return bind_();
  }

 private:
  std::unique_ptr<net::Server>& listeners_;
  const std::function<Result<>()> bind_;
};

}  // namespace truss::member
