// How the member is selected:
// 1. While no member is known to be reachable, calls wait in `waiting_` and connect() searches.
// 2. use() selects the member that the search found, and sends the waiting calls. If there is none,
//    give_up() fails them.
// 3. A transport error starts a new search with the current member. A learner's rejection or a sign
//    of a lost leader starts one with the next member (note_end()).
// 4. If the heartbeat gets no response, leave_silent_member() searches while calls continue.

#include "upstream.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "truss/api/forwarded_for.h"
#include "truss/api/not_serving.h"
#include "truss/client/error_kind.h"

namespace truss::proxy {
namespace {

/// Limits the total size of the requests that wait for a reachable member.
constexpr std::size_t kMaxWaitingBytes = 512u << 20;
/// Minimum time between two switches of the member. Switching does not help during an election.
constexpr Duration kMinSwitchInterval = std::chrono::seconds(5);
/// How many times a stream goes through the endpoints in search of a voting member.
constexpr int kVoterSearchRounds = 3;

/// Whether the member may be cut off from the leader, which another member might reach.
bool suggests_isolation(const Error& error) {
  const client::ErrorKind kind = client::kind_of(error);
  return kind == client::ErrorKind::kNoLeader || kind == client::ErrorKind::kTimedOut;
}

/// Whether the member has certainly not executed the request.
bool never_began(const Error& error) {
  return net::never_sent(error) || error.message.starts_with(api::kNotServing) ||
         is_learner_rejection(error);
}

auto has_address(const std::string& address) {
  return [&address](const Endpoint& endpoint) { return endpoint.address == address; };
}

}  // namespace

bool is_learner_rejection(const Error& error) {
  return client::kind_of(error) == client::ErrorKind::kUnsupportedByLearner;
}

net::Metadata forwarded_metadata(const net::CallContext& call) {
  net::Metadata out;
  for (const std::string_view name : {"token", "authorization", "hasleader"}) {
    if (call.has_metadata(name)) out.emplace_back(name, call.metadata(name));
  }
  return out;
}

void name_client(net::Metadata& metadata, const net::CallContext& call) {
  const api::ForwardedFor client{call.peer(), call.metadata("user-agent"), call.certificate_name()};
  metadata.emplace_back(api::kForwardedForHeader, client.encode());
}

/// Shows the responses and the final status of a stream to the Upstream before the stream's
/// handler.
class Upstream::ObservedStream final : public net::ClientStreamHandler {
 public:
  ObservedStream(Upstream& upstream, std::shared_ptr<net::ClientStreamHandler> handler)
      : upstream_(upstream), selection_(upstream.selection_), handler_(std::move(handler)) {}

  void on_message(SharedBytes message) override {
    upstream_.on_response_(message.view());
    handler_->on_message(std::move(message));
  }
  void on_writable() override { handler_->on_writable(); }
  void on_done(const Error& status, const net::Metadata& trailers) override {
    upstream_.note_end(status, selection_);
    handler_->on_done(status, trailers);
  }

 private:
  Upstream& upstream_;
  const std::uint64_t selection_;
  const std::shared_ptr<net::ClientStreamHandler> handler_;
};

Upstream::Upstream(const Cluster& cluster, net::IoThread& thread, Clock& clock, Random& random,
                   Logger& logger, std::function<void(ByteView)> on_response)
    : cluster_(cluster),
      thread_(thread),
      clock_(clock),
      logger_(logger),
      on_response_(std::move(on_response)),
      endpoints_(cluster.endpoints),
      current_(endpoints_[random.below(endpoints_.size())]) {}

std::string Upstream::url() const {
  return (current_.secure ? "https://" : "http://") + current_.address;
}

void Upstream::set_endpoints(std::vector<Endpoint> endpoints) {
  if (endpoints.empty() || stopped_) return;
  log_change(endpoints);
  endpoints_ = std::move(endpoints);
  if (std::ranges::any_of(endpoints_, has_address(current_.address))) return start_heartbeat();
  current_ = endpoints_.front();  // the member was removed
  retire_link();
  connect(candidates());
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
  if (call.client) name_client(call.metadata, *call.client);
  send(std::make_shared<Call>(std::move(call)), 0, std::move(done));
}

void Upstream::send(std::shared_ptr<Call> call, int attempts, Done done) {
  when_ready(call->request.size(),
             [this, call, attempts, done = std::move(done)](Result<Link> link) mutable {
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
                   [this, call, attempts, selection = selection_,
                    done = std::move(done)](Result<SharedBytes> answer) mutable {
                     answered(call, attempts, selection, std::move(answer), std::move(done));
                   },
                   options);
               if (call->client && !call->client->cancelled()) {
                 call->client->on_cancel([sent = std::move(sent)]() mutable { sent.cancel(); });
               }
             });
}

void Upstream::answered(const std::shared_ptr<Call>& call, int attempts, std::uint64_t selection,
                        Result<SharedBytes> answer, Done done) {
  if (answer) on_response_(answer->view());
  if (answer || stopped_) return done(std::move(answer));
  const Error& error = answer.error();
  note_end(error, selection);
  const bool again = never_began(error) || (call->repeatable && client::is_transport_error(error));
  if (again && attempts < static_cast<int>(endpoints_.size())) {
    return send(call, attempts + 1, std::move(done));
  }
  done(std::move(answer));
}

void Upstream::open(std::string_view path, std::shared_ptr<net::ClientStreamHandler> handler,
                    net::Metadata metadata, Opened opened) {
  when_ready(0, [this, path, handler = std::move(handler), metadata = std::move(metadata),
                 opened = std::move(opened)](Result<Link> link) mutable {
    if (!link) return opened(Unexpected(link.error()));
    handler = std::make_shared<ObservedStream>(*this, std::move(handler));
    opened((*link)->open(path, std::move(handler), {std::move(metadata), std::nullopt}));
  });
}

bool Upstream::may_find_voter(int refusals) const {
  return refusals < kVoterSearchRounds * static_cast<int>(endpoints_.size());
}

/// Looks for another member if the final status of a call suggests that this one has failed.
/// `selection_` counts the calls of use(), and `selection` is its value when the call was sent.
void Upstream::note_end(const Error& status, std::uint64_t selection) {
  if (!reachable_) return;
  if (client::is_transport_error(status)) return connect(candidates());
  if (endpoints_.size() == 1) return;
  // Leave a learner immediately, unless the rejection came from a member that was selected earlier.
  if (is_learner_rejection(status) && selection == selection_) return switch_member();
  const MonoTime now = clock_.now();
  if (!suggests_isolation(status) || now < moved_ + kMinSwitchInterval) return;
  moved_ = now;
  switch_member();
}

void Upstream::switch_member() {
  Candidates members = candidates();
  std::rotate(members.begin(), members.begin() + 1, members.end());
  connect(std::move(members));
}

/// Calls keep going to the silent member until another one responds, because it may only be slow.
void Upstream::leave_silent_member() {
  if (search_ != nullptr) return;
  Candidates others = candidates();
  others.erase(others.begin());
  if (others.empty()) return;
  search(std::move(others), [this](const Result<MemberSearch::Candidate>& member) {
    if (!member || !heartbeat_->silent()) return;
    logger_.warn("the proxy is leaving a member that does not respond",
                 {{"endpoint", std::string_view(current_.address)},
                  {"new-endpoint", std::string_view(member->endpoint.address)}});
    close_link();
    use(*member);
  });
}

Upstream::Candidates Upstream::candidates() const {
  std::vector<Endpoint> order = endpoints_;
  std::rotate(order.begin(), std::ranges::find_if(order, has_address(current_.address)),
              order.end());
  Candidates members;
  for (const Endpoint& endpoint : order) {
    const bool connected = link_ != nullptr && endpoint.address == current_.address;
    members.push_back({endpoint, connected ? link_ : dial(endpoint)});
  }
  return members;
}

void Upstream::connect(Candidates members) {
  reachable_ = false;
  stop_probes();
  search(std::move(members), [this](const Result<MemberSearch::Candidate>& member) {
    if (member) return use(*member);
    close_link();
    give_up(member.error());
  });
}

void Upstream::search(Candidates members, MemberSearch::Found found) {
  const net::ChannelOptions& channel = cluster_.channel;
  // The first search is short, so that clients soon learn of an outage.
  const bool is_patient = members.size() == 1 || last_search_failed_;
  const MemberSearch::Timing timing{
      .head_start = cluster_.failover_timeout / 4,
      .timeout =
          std::max(channel.connect_timeout, is_patient ? channel.setup_timeout : Duration())};
  search_ = std::make_shared<MemberSearch>(std::move(members), timing, thread_, clock_, logger_);
  search_->start([this, found = std::move(found)](Result<MemberSearch::Candidate> member) {
    search_ = nullptr;
    last_search_failed_ = !member;
    found(std::move(member));
  });
}

void Upstream::use(const MemberSearch::Candidate& member) {
  if (member.link != link_) retire_link();
  current_ = member.endpoint;
  link_ = member.link;
  reachable_ = true;
  ++selection_;
  stop_probes();
  start_heartbeat();
  waiting_bytes_ = 0;
  for (Waiter& waiter : std::exchange(waiting_, {})) waiter.ready(member.link);
}

void Upstream::start_heartbeat() {
  if (!reachable_ || heartbeat_ != nullptr || endpoints_.size() == 1) return;
  heartbeat_ = std::make_shared<Heartbeat>(dial(current_), cluster_.failover_timeout, thread_,
                                           clock_, [this] { leave_silent_member(); });
  heartbeat_->start();
}

void Upstream::stop_probes() {
  if (search_ != nullptr) std::exchange(search_, nullptr)->cancel();
  if (heartbeat_ != nullptr) std::exchange(heartbeat_, nullptr)->stop();
}

/// Stops using the current connection, but keeps it open for a while so that its calls can finish.
void Upstream::retire_link() {
  if (link_ == nullptr) return;
  release_later(thread_, std::exchange(retired_, std::exchange(link_, nullptr)));
  thread_.cancel(retirement_);
  retirement_ = thread_.post_at(clock_.now() + kMinSwitchInterval,
                                [this] { std::exchange(retired_, nullptr).reset(); });
}

void Upstream::close_link() { release_later(thread_, std::exchange(link_, nullptr)); }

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
  if (search_ == nullptr) connect(candidates());
}

Link Upstream::dial(const Endpoint& endpoint) const {
  net::ChannelOptions options = cluster_.channel;
  if (endpoint.secure && cluster_.tls) options.tls = cluster_.tls();
  return std::make_shared<net::Channel>(thread_, clock_, endpoint.address, std::move(options));
}

void Upstream::give_up(const Error& why) {
  waiting_bytes_ = 0;
  const std::string text = "the proxy cannot reach any member of the cluster: " + why.message;
  for (Waiter& waiter : std::exchange(waiting_, {})) {
    waiter.ready(fail(Code::kUnavailable, text));
  }
}

void Upstream::stop() {
  stopped_ = true;
  reachable_ = false;
  stop_probes();
  give_up({Code::kUnavailable, "the proxy is stopping"});
  thread_.cancel(retirement_);
  std::exchange(retired_, nullptr).reset();
  std::exchange(link_, nullptr).reset();
}

}  // namespace truss::proxy
