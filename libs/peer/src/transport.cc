#include "truss/peer/transport.h"

#include <algorithm>
#include <condition_variable>
#include <functional>

#include "impl.h"
#include "routes.h"
#include "truss/cluster/release.h"
#include "truss/common/check.h"
#include "truss/peer/request_header.h"
#include "truss/peer/text.h"
#include "truss/raft/text.h"

namespace truss::peer {
namespace {

/// What send() may have posted to a thread that does not keep up.
constexpr std::size_t kMaxWaitingMessages = 16384;
constexpr std::size_t kMaxWaitingBytes = 256u << 20;
constexpr std::size_t kMaxRemotes = 256;

/// Runs `body` on the thread and waits for it.
void run_on(net::IoThread& thread, const std::function<void()>& body) {
  if (thread.is_current()) return body();
  std::mutex mutex;
  std::condition_variable done;
  bool ran = false;
  thread.post([&] {
    body();
    const std::lock_guard lock(mutex);
    ran = true;
    done.notify_one();
  });
  std::unique_lock lock(mutex);
  done.wait(lock, [&] { return ran; });
}

/// Each id once: raft need not hear it for every message.
std::vector<raft::NodeId> receivers(const std::vector<raft::Message>& messages) {
  std::vector<raft::NodeId> ids;
  for (const raft::Message& message : messages) {
    if (message.to != raft::kNoNode) ids.push_back(message.to);
  }
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

cluster::SnapshotTraffic traffic_of(const SnapshotCounts& counts) {
  return {counts.successes, counts.failures, counts.in_flight, counts.durations.sample()};
}

cluster::PeerMetrics metrics_of(raft::NodeId peer, const Activity& activity) {
  const auto counts = activity.shared_counts();
  return {.peer = peer,
          .active = activity.since() != MonoTime{},
          .disconnects = counts->disconnects,
          .sent_bytes = counts->sent_bytes,
          .sent_failures = counts->sent_failures,
          .received_bytes = counts->received_bytes,
          .received_failures = counts->received_failures,
          .round_trips = counts->round_trips.sample(),
          .snapshots_sent = traffic_of(counts->snapshots_sent),
          .snapshots_received = traffic_of(counts->snapshots_received),
          .snapshot_syncs = counts->snapshot_syncs.sample()};
}

}  // namespace

net::ServerOptions port_options(net::ServerOptions port, const Options& transport) {
  port.http_read_timeout = transport.read_timeout;
  port.write_timeout = transport.write_timeout;
  port.stream_high_water = transport.unsent_bytes;
  port.stream_low_water = port.unsent_kernel_bytes = transport.unsent_bytes / 2;
  return port;
}

void Transport::Impl::send(std::vector<raft::Message> messages) {
  if (context->stopped) return;
  for (raft::Message& message : messages) {
    const raft::NodeId to = message.to;
    if (to == raft::kNoNode) continue;
    if (const auto known = peers.find(to); known != peers.end()) {
      Peer& peer = *known->second;
      if (std::find(touched.begin(), touched.end(), known->second) == touched.end()) {
        touched.push_back(known->second);
      }
      const raft::MessageType type = message.type;
      if (peer.push(std::move(message))) continue;
      // For a peer that is down, the log already gives the reason.
      if (peer.activity()->since() != MonoTime{}) log_dropped(to, type);
      count(peer.counts().sent_failures);
      context->report_unreachable(to);
    } else if (const auto remote = remotes.find(to); remote != remotes.end()) {
      if (remote->second->push(std::move(message))) continue;
    }
    count(context->dropped);
  }
  for (const auto& peer : touched) peer->flush();
  touched.clear();
}

void Transport::Impl::log_dropped(raft::NodeId to, raft::MessageType type) {
  const auto suppressed = dropped_lines.admit(context->now());
  if (!suppressed) return;
  context->logger.warn("dropped internal Raft message since sending buffer is full",
                       {{"message-type", raft::to_text(type)},
                        {"remote-peer-id", id_text(to.value())},
                        {"suppressed", *suppressed}});
}

void Transport::Impl::add_peer(raft::NodeId id, std::vector<std::string> peer_urls) {
  if (context->stopped || id == context->identity.self) return;
  auto& peer = peers[id];
  if (peer) return peer->update(std::move(peer_urls));
  peer = std::make_shared<Peer>(context, id, std::move(peer_urls));
  url_directory.add(id, peer->urls());
  {
    const std::lock_guard lock(mutex);
    activities[id] = peer->activity();
  }
  if (serving.load()) peer->start();
}

void Transport::Impl::remove_peer(raft::NodeId id) {
  const auto found = peers.find(id);
  if (found == peers.end()) return;
  found->second->stop();
  peers.erase(found);
  url_directory.remove(id);
  const std::lock_guard lock(mutex);
  activities.erase(id);
}

void Transport::Impl::add_remote(raft::NodeId id, std::vector<std::string> peer_urls) {
  if (context->stopped || id == context->identity.self || id == raft::kNoNode) return;
  if (peers.contains(id) || remotes.contains(id) || remotes.size() >= kMaxRemotes) return;
  remotes[id] = std::make_shared<Pipeline>(
      context, id, std::make_shared<PeerUrls>(std::move(peer_urls)), nullptr);
}

void Transport::Impl::meet_stranger(const net::HttpRequest& request) {
  const auto from = parse_id(request.header("x-server-from"));
  const auto urls = parse_peer_urls(request.header("x-peerurls"));
  if (from && urls) add_remote(raft::NodeId(*from), *urls);
}

void Transport::Impl::report_stranger(raft::NodeId from, const net::HttpRequest& request) {
  if (context->sink == nullptr || !is_dial_for(context->identity, request)) return;
  raft::Message dial;
  dial.type = raft::MessageType::kHeartbeat;
  dial.from = from;
  dial.to = context->identity.self;
  context->sink->receive(std::move(dial));
}

void Transport::Impl::attach(raft::NodeId from, StreamKind kind, const net::HttpRequest& request,
                             net::HttpReply reply) {
  if (context->local->is_removed(from)) {
    return refuse(reply, 410, "removed member", stream_headers(context->identity));
  }
  const auto known = peers.find(from);
  if (known == peers.end()) {
    meet_stranger(request);
    report_stranger(from, request);
    return refuse(reply, 404, "error sender not found", stream_headers(context->identity));
  }
  if (request.header("x-raft-to") != id_text(context->identity.self.value())) {
    return refuse(reply, 412, "to field mismatch", stream_headers(context->identity));
  }
  known->second->attach(kind, std::move(reply));
}

void Transport::Impl::stop() {
  for (auto& [id, peer] : peers) peer->stop();
  for (auto& [id, remote] : remotes) remote->stop();
  context->stopped = true;
  context->sink = nullptr;
  peers.clear();
  remotes.clear();
  const std::lock_guard lock(mutex);
  activities.clear();
}

Transport::Transport(net::IoThread& thread, net::IoThread& bulk, Runtime& runtime, Logger& logger,
                     Options options)
    : impl_(std::make_shared<Impl>(
          std::make_shared<Context>(thread, bulk, runtime, logger, options))) {}

Transport::~Transport() { impl_->shut_down(); }

void Transport::install(net::Server& server) { install_routes(server, impl_); }

void Transport::identify(const cluster::TransportIdentity& who) {
  const bool older = who.level < cluster::CompatLevel::k36;
  identify(Identity{.self = who.self,
                    .cluster = who.cluster,
                    .server_version = std::string(cluster::server_version(who.level)),
                    .form = older ? raft::MessageForm::k34 : raft::MessageForm::k36,
                    .peer_urls = impl_->context->options.peer_urls});
}

void Transport::identify(Identity identity) {
  TRUSS_CHECK(cluster::parse_version(identity.server_version).has_value(), identity.server_version);
  run_on(impl_->context->thread, [&] { impl_->context->identity = std::move(identity); });
}

void Transport::observe(Observer& observer) {
  run_on(impl_->context->thread, [&] { impl_->context->observer = &observer; });
}

void Transport::answer_by(LocalMember& local) {
  run_on(impl_->context->thread, [&] { impl_->context->local = &local; });
}

void Transport::start(TransportSink& sink) {
  impl_->context->files->post([context = impl_->context.get()] { context->restore_inbox(); });
  run_on(impl_->context->thread, [&] {
    impl_->context->sink = &sink;
    impl_->serving.store(true);
    for (auto& [id, peer] : impl_->peers) peer->start();
  });
}

void Transport::Impl::shut_down() {
  serving.store(false);
  run_on(context->thread, [&] { stop(); });
  context->uploads.reset();
  run_on(context->bulk, [] {});  // what was let go of there is on its way to `files`
  context->files->post([shared = context.get()] { shared->inbox.suspend(); });
  context->files->stop();
  context->streams.reset();
  context->requests.reset();
}

void Transport::stop() {
  Context& context = *impl_->context;
  if (!context.thread.is_current() && !context.files->is_current()) return impl_->shut_down();
  // The caller may be a callback, whose connection and executor must outlive this call.
  impl_->serving.store(false);
  run_on(context.thread, [&] {
    context.stopped = true;
    context.sink = nullptr;
  });
  impl_->dispatch([](Impl& i) { i.stop(); });
}

void Transport::send(std::vector<raft::Message> messages) {
  Impl& impl = *impl_;
  std::size_t bytes = 0;
  for (const raft::Message& message : messages) bytes += payload_bytes(message);
  const bool full = impl.waiting_messages.load() > kMaxWaitingMessages ||
                    impl.waiting_bytes.load() > kMaxWaitingBytes;
  if (full) {
    count(impl.context->dropped, messages.size());
    const auto ids = receivers(messages);
    return impl.run_or_post([ids](Impl& i) {
      for (const raft::NodeId id : ids) i.context->report_unreachable(id);
    });
  }
  const std::size_t number = messages.size();
  impl.waiting_messages.fetch_add(number);
  impl.waiting_bytes.fetch_add(bytes);
  impl.dispatch([messages = std::move(messages), number, bytes](Impl& i) mutable {
    i.waiting_messages.fetch_sub(number);
    i.waiting_bytes.fetch_sub(bytes);
    i.send(std::move(messages));
  });
}

void Transport::send_snapshot(raft::Message message, std::unique_ptr<SnapshotSource> db) {
  impl_->run_or_post([message = std::move(message), db = std::move(db)](Impl& i) mutable {
    const auto known = i.peers.find(message.to);
    if (known != i.peers.end()) return known->second->send_snapshot(message, std::move(db));
    i.context->report_snapshot(message.to, false);
  });
}

void Transport::add_peer(raft::NodeId id, const std::vector<std::string>& peer_urls) {
  impl_->run_or_post([id, urls = peer_urls](Impl& i) { i.add_peer(id, urls); });
}

void Transport::remove_peer(raft::NodeId id) {
  impl_->run_or_post([id](Impl& i) { i.remove_peer(id); });
}

void Transport::update_peer(raft::NodeId id, const std::vector<std::string>& peer_urls) {
  impl_->run_or_post([id, urls = peer_urls](Impl& i) {
    if (const auto known = i.peers.find(id); known != i.peers.end()) known->second->update(urls);
  });
}

void Transport::add_remote(raft::NodeId id, std::vector<std::string> peer_urls) {
  impl_->run_or_post([id, urls = std::move(peer_urls)](Impl& i) { i.add_remote(id, urls); });
}

std::shared_ptr<LinkCounts> Transport::Impl::counts_of(raft::NodeId id) const {
  const std::lock_guard lock(mutex);
  const auto found = activities.find(id);
  return found == activities.end() ? nullptr : found->second->shared_counts();
}

std::vector<cluster::PeerMetrics> Transport::peer_metrics() const {
  std::vector<cluster::PeerMetrics> out;
  {
    const std::lock_guard lock(impl_->mutex);
    for (const auto& [id, activity] : impl_->activities) out.push_back(metrics_of(id, *activity));
  }
  std::sort(out.begin(), out.end(), [](const auto& a, const auto& b) { return a.peer < b.peer; });
  return out;
}

MonoTime Transport::active_since(raft::NodeId id) const {
  const std::lock_guard lock(impl_->mutex);
  const auto found = impl_->activities.find(id);
  return found == impl_->activities.end() ? MonoTime{} : found->second->since();
}

UrlChoice Transport::url_choice() const {
  return {std::shared_ptr<const UrlDirectory>(impl_, &impl_->url_directory),
          impl_->context->options.dial_timeout};
}

Counters Transport::counters() const {
  const Context& c = *impl_->context;
  return {c.sent.load(),     c.received.load(),       c.dropped.load(),           c.dials.load(),
          c.attached.load(), c.snapshots_sent.load(), c.snapshots_received.load()};
}

}  // namespace truss::peer
