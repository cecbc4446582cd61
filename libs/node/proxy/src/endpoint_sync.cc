#include "endpoint_sync.h"

#include "messages.h"
#include "truss/proto/rpc.pb.h"
#include "truss/proxy/endpoint.h"

namespace truss::proxy {

EndpointSync::EndpointSync(Upstream& upstream, net::IoThread& thread, Clock& clock,
                           Duration interval)
    : upstream_(upstream), thread_(thread), clock_(clock), interval_(interval) {}

void EndpointSync::wait() {
  if (interval_ <= Duration::zero()) return;
  thread_.post_at(clock_.now() + interval_, [this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) ask();
  });
}

void EndpointSync::ask() {
  // The arguments are the path, the request, the metadata, the deadline and `repeatable`.
  upstream_.call({"/etcdserverpb.Cluster/MemberList",
                  SharedBytes(),
                  {},
                  clock_.now() + std::chrono::seconds(5),
                  true},
                 [this, alive = std::weak_ptr(alive_)](const Result<SharedBytes>& answer) {
                   if (alive.expired()) return;
                   etcdserverpb::MemberListResponse list;
                   if (answer) parse(list, answer->view());
                   std::vector<Endpoint> endpoints;
                   for (const auto& member : list.members()) {
                     if (member.islearner()) continue;
                     for (const std::string& url : member.clienturls()) {
                       endpoints.push_back(parse_endpoint(url, false));
                     }
                   }
                   upstream_.set_endpoints(std::move(endpoints));
                   wait();
                 });
}

}  // namespace truss::proxy
