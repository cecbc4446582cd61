// Serves POST /members/repair/*, through which Truss members send each other requests that etcd
// lacks ("extension requests"). The rest of the path and the body go to a
// cluster::ExtensionService: that of the running member, or that of a member which has not started
// yet.

#include "truss/peer/extension_route.h"

#include "repairing_reason.h"
#include "routes.h"
#include "truss/peer/text.h"

namespace truss::peer {
namespace {

constexpr std::string_view kExtensionPrefix = "/members/repair/";

net::HttpRoute extension_route() {
  return {.path = std::string(kExtensionPrefix),
          .handler = {},
          .max_body_bytes = cluster::kMaxExtensionRequestBytes};
}

void post_extension(const cluster::ExtensionService& service, net::HttpRequest request,
                    net::HttpReply reply) {
  if (!check_method(request, reply, "POST")) return;
  if (request.oversized) return refuse(std::move(reply), 413, "request body too large");
  if (request.stalled) return refuse(std::move(reply), 400, "error reading body");
  const auto cluster = parse_id(request.header("x-etcd-cluster-id"));
  if (!cluster) return refuse(std::move(reply), 412, "cluster ID mismatch");
  service(
      {ClusterId(*cluster), request.path.substr(kExtensionPrefix.size()), std::move(request.body)},
      [reply](Result<std::string> body) mutable {
        if (!body) return refuse(reply, 500, body.error().message);
        reply.send(200, {{"Content-Type", "application/protobuf"}}, *std::move(body));
      });
}

}  // namespace

void install_extension_route(net::Server& server, const ImplPtr& transport) {
  add_route(server, transport, extension_route(),
            [](const ImplPtr& impl, net::HttpRequest request, net::HttpReply reply) {
              const auto service = [&impl](cluster::ExtensionRequest asked,
                                           cluster::ExtensionReply done) {
                impl->run_or_post(
                    [asked = std::move(asked), done = std::move(done)](Transport::Impl& i) mutable {
                      if (i.context->stopped) {
                        return done(fail(Code::kUnavailable, "the member is stopping"));
                      }
                      i.context->local->call_extension(std::move(asked), std::move(done));
                    });
              };
              post_extension(service, std::move(request), std::move(reply));
            });
}

void install_only_extension_route(net::Server& server, cluster::ExtensionService service) {
  net::HttpRoute route = extension_route();
  route.handler = [service = std::move(service)](net::HttpRequest request, net::HttpReply reply) {
    post_extension(service, std::move(request), std::move(reply));
  };
  server.add_http(std::move(route));
  server.add_http({.path = "/", .handler = [](const net::HttpRequest&, net::HttpReply reply) {
                     refuse(std::move(reply), 503, kRepairingReason);
                   }});
}

}  // namespace truss::peer
