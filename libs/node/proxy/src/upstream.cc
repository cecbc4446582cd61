#include "upstream.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "truss/api/not_serving.h"
#include "truss/proto/health.pb.h"

namespace truss::proxy {
namespace {

constexpr std::string_view kProbePath = "/grpc.health.v1.Health/Check";
constexpr std::size_t kMaxWaitingBytes = 64u << 20;
/// Minimum time between two switches of the member. Switching does not help during an election.
constexpr Duration kMinSwitchInterval = std::chrono::seconds(5);

bool is_member_error(const Error& error) { return error.message.starts_with("etcdserver: "); }

/// Whether the connection failed, or may have failed.
bool is_transport_error(const Error& error) {
  return error.code == Code::kUnavailable && !is_member_error(error);
}

/// Whether this member cannot serve the request although another member might.
bool is_member_specific(const Error& error) {
  return error.message == "etcdserver: no leader" ||
         error.message == "etcdserver: request timed out" ||
         error.message == "etcdserver: rpc not supported for learner";
}

/// Whether the member has certainly not executed the request.
bool never_began(const Error& error) {
  return net::never_sent(error) || error.message.starts_with(api::kNotServing) ||
         error.message == "etcdserver: rpc not supported for learner";
}

/// Whether the response to a probe asks clients to use another member.
bool says_not_serving(const SharedBytes& answer) {
  grpc::health::v1::HealthCheckResponse response;
  return response.ParseFromString(std::string(answer.view())) &&
         response.status() == grpc::health::v1::HealthCheckResponse::NOT_SERVING;
}

}  // namespace

net::Metadata forwarded_metadata(const net::CallContext& call) {
  net::Metadata out;
  for (const std::string_view name : {"token", "authorization", "hasleader"}) {
    if (call.has_metadata(name)) out.emplace_back(name, call.metadata(name));
  }
  return out;
}

Upstream::Upstream(const Cluster& cluster, net::IoThread& thread, Clock& clock, Random& random,
                   Logger& logger)
    : cluster_(cluster),
      thread_(thread),
      clock_(clock),
      logger_(logger),
      endpoints_(cluster.endpoints),
      at_(random.below(endpoints_.size())) {}

std::string Upstream::url() const {
  const Endpoint& endpoint = endpoints_[at_];
  return (endpoint.secure ? "https://" : "http://") + endpoint.address;
}

void Upstream::set_endpoints(std::vector<Endpoint> endpoints) {
  if (endpoints.empty()) return;
  log_change(endpoints);
  const Endpoint present = endpoints_[at_];
  endpoints_ = std::move(endpoints);
  at_ = 0;
  while (at_ < endpoints_.size() && endpoints_[at_].address != present.address) ++at_;
  if (at_ < endpoints_.size()) return;
  at_ = 0;
  retire_link();  // the member was removed
  if (!waiting_.empty()) connect();
}

void Upstream::log_change(const std::vector<Endpoint>& endpoints) {
  const auto addresses = [](const std::vector<Endpoint>& all) {
    std::vector<std::string> out;
    for (const Endpoint& endpoint : all) out.push_back(endpoint.address);
    std::sort(out.begin(), out.end());
    return out;
  };
  const std::vector<std::string> now = addresses(endpoints);
  if (now != addresses(endpoints_))
    logger_.info("updated the proxy's endpoints from the member list", {{"endpoints", now}});
}

void Upstream::call(Call call, Done done) {
  send(std::make_shared<Call>(std::move(call)), 0, std::move(done));
}

void Upstream::send(std::shared_ptr<Call> call, int attempts, Done done) {
  when_ready(call->request.size(), [this, call, attempts,
                                    done = std::move(done)](Result<Link> link) mutable {
    if (!link) return done(Unexpected(link.error()));
    if (call->client && call->client->cancelled())
      return done(fail(Code::kCanceled, "context canceled"));
    net::CallOptions options{call->metadata, std::nullopt};
    if (call->deadline) options.timeout = *call->deadline - clock_.now();
    if (options.timeout && *options.timeout <= Duration::zero()) {
      return done(fail(Code::kDeadlineExceeded, "context deadline exceeded"));
    }
    net::ClientStream sent = (*link)->cancellable_unary(
        call->path, call->request,
        [this, call, attempts, done = std::move(done)](Result<SharedBytes> answer) mutable {
          answered(call, attempts, std::move(answer), std::move(done));
        },
        options);
    if (call->client && !call->client->cancelled()) {
      call->client->on_cancel([sent = std::move(sent)]() mutable { sent.cancel(); });
    }
  });
}

void Upstream::answered(const std::shared_ptr<Call>& call, int attempts, Result<SharedBytes> answer,
                        Done done) {
  if (answer || stopped_) return done(std::move(answer));
  const Error& error = answer.error();
  note_end(error);
  const bool again = never_began(error) || (call->repeatable && is_transport_error(error));
  if (again && attempts < static_cast<int>(endpoints_.size())) {
    return send(call, attempts + 1, std::move(done));
  }
  done(std::move(answer));
}

void Upstream::open(std::string_view path, std::shared_ptr<net::ClientStreamHandler> handler,
                    net::Metadata metadata, Opened opened) {
  when_ready(0, [path, handler = std::move(handler), metadata = std::move(metadata),
                 opened = std::move(opened)](Result<Link> link) mutable {
    if (!link) return opened(Unexpected(link.error()));
    opened((*link)->open(path, std::move(handler), {std::move(metadata), std::nullopt}));
  });
}

void Upstream::note_end(const Error& status) {
  if (stopped_) return;
  if (is_transport_error(status)) return recheck();
  if (is_member_specific(status) && endpoints_.size() > 1) switch_member();
}

void Upstream::recheck() {
  if (!std::exchange(reachable_, false)) return;
  probe(link_);
}

void Upstream::switch_member() {
  const MonoTime now = clock_.now();
  if (!reachable_ || now < moved_ + kMinSwitchInterval) return;
  moved_ = now;
  at_ = (at_ + 1) % endpoints_.size();
  retire_link();
  connect();
}

void Upstream::retire_link() {
  reachable_ = false;
  probing_ = false;
  thread_.post([older = std::exchange(retired_, std::exchange(link_, nullptr))] {});
  thread_.cancel(retirement_);
  retirement_ = thread_.post_at(clock_.now() + kMinSwitchInterval, [this] { retired_.reset(); });
}

void Upstream::when_ready(std::size_t bytes, Ready ready) {
  if (stopped_) return ready(fail(Code::kUnavailable, "the proxy is stopping"));
  if (reachable_) return ready(link_);
  if (waiting_bytes_ + bytes > kMaxWaitingBytes) {
    return ready(
        fail(Code::kResourceExhausted,
             "too many requests are waiting for the proxy to reach a member; try again later"));
  }
  waiting_bytes_ += bytes;
  waiting_.push_back({std::move(ready), bytes});
  if (!probing_) connect();
}

Upstream::Link Upstream::dial(const Endpoint& endpoint) const {
  net::ChannelOptions options = cluster_.channel;
  if (endpoint.secure && cluster_.tls) options.tls = cluster_.tls();
  return std::make_shared<net::Channel>(thread_, clock_, endpoint.address, std::move(options));
}

void Upstream::connect() {
  if (link_ == nullptr) link_ = dial(endpoints_[at_]);
  probe(link_);
}

/// Checks that the member is reachable. Any response counts, even an error, but a member that is
/// not serving is used only if no other member is left to try.
void Upstream::probe(const Link& link) {
  probing_ = true;
  link->unary(kProbePath, SharedBytes(),
              [this, weak = std::weak_ptr(link)](const Result<SharedBytes>& answer) {
                const Link asked = weak.lock();
                if (asked != nullptr && asked == link_) probed(asked, answer);
              },
              {{}, cluster_.channel.connect_timeout});
}

void Upstream::probed(const Link&, const Result<SharedBytes>& answer) {
  probing_ = false;
  if (answer && says_not_serving(*answer) && ++failed_probes_ < endpoints_.size()) {
    at_ = (at_ + 1) % endpoints_.size();
    retire_link();
    return connect();
  }
  const bool heard = answer || (!is_transport_error(answer.error()) &&
                                answer.error().code != Code::kDeadlineExceeded);
  if (!heard) {
    logger_.warn("the proxy cannot reach a member",
                 {{"endpoint", std::string_view(endpoints_[at_].address)},
                  {"error", std::string_view(answer.error().message)}});
    thread_.post([old = std::exchange(link_, nullptr)] {});
    at_ = (at_ + 1) % endpoints_.size();
    if (++failed_probes_ < endpoints_.size()) return connect();
    return give_up(answer.error());
  }
  failed_probes_ = 0;
  reachable_ = true;
  waiting_bytes_ = 0;
  for (Waiter& waiter : std::exchange(waiting_, {})) waiter.ready(link_);
}

void Upstream::give_up(const Error& why) {
  failed_probes_ = 0;
  waiting_bytes_ = 0;
  const std::string text = "the proxy cannot reach any member of the cluster: " + why.message;
  for (Waiter& waiter : std::exchange(waiting_, {})) {
    waiter.ready(fail(Code::kUnavailable, text));
  }
}

void Upstream::stop() {
  stopped_ = true;
  give_up({Code::kUnavailable, "the proxy is stopping"});
  reachable_ = false;
  thread_.cancel(retirement_);
  std::exchange(retired_, nullptr).reset();
  std::exchange(link_, nullptr).reset();
}

}  // namespace truss::proxy
