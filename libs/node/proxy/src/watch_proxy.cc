#include "watch_proxy.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

constexpr std::size_t kFullAt = 1u << 20;  // bytes queued for the client

/// Encodes the watch ID (field 2 of WatchResponse). Appended to a response, it overrides the ID in
/// it, because the last value of a protobuf field wins.
std::string id_field(std::int64_t id) {
  std::string out;
  PbWriter(out).put_varint(2, static_cast<std::uint64_t>(id));
  return out;
}

WatchTerms terms_of(const pb::WatchCreateRequest& request, const KeySpace& space,
                    const net::Metadata& metadata) {
  WatchTerms terms;
  terms.key = request.key().empty() ? std::string(1, '\0') : request.key();
  terms.range_end = request.range_end();
  space.enter(terms.key, terms.range_end);
  terms.filters.assign(request.filters().begin(), request.filters().end());
  terms.prev_kv = request.prev_kv();
  terms.fragment = request.fragment();
  terms.needs_leader =
      std::find(metadata.begin(), metadata.end(),
                std::pair<std::string, std::string>("hasleader", "true")) != metadata.end();
  return terms;
}

/// Lives on: the proxy's thread.
class ClientStream final : public net::StreamHandler,
                           public std::enable_shared_from_this<ClientStream> {
 public:
  ClientStream(SharedWatches& shared_watches, const KeySpace& space, net::Metadata metadata,
               Traffic::Port port)
      : shared_watches_(shared_watches),
        space_(space),
        metadata_(std::move(metadata)),
        port_(std::move(port)) {}

  void on_message(SharedBytes message) override;
  // There is no on_half_close(): a client that has stopped sending still receives events.
  void on_writable() override;
  void on_done(const Error& why) override;

 private:
  class Watch;

  void create(const pb::WatchCreateRequest& request);
  void cancel(std::int64_t id);
  void ask_progress();
  bool send(std::int64_t id, const WatchUpdate& update);
  void end(const Error& why);
  std::vector<std::shared_ptr<Watcher>> watchers() const;
  bool all_steady(std::uint64_t since) const;

  SharedWatches& shared_watches_;
  const KeySpace& space_;
  const net::Metadata metadata_;
  Traffic::Port port_;
  std::map<std::int64_t, std::shared_ptr<Watch>> watches_;
  std::int64_t next_id_ = 0;
  std::int64_t revision_ = 0;  ///< highest revision sent to the client
  bool full_ = false;
  bool over_ = false;
};

class ClientStream::Watch final : public Watcher {
 public:
  Watch(std::weak_ptr<ClientStream> owner, std::int64_t id, const net::Metadata& metadata)
      : id_(id), owner_(std::move(owner)), metadata_(metadata) {}

  const net::Metadata& metadata() const override { return metadata_; }
  bool deliver(const WatchUpdate& update) override {
    const auto owner = owner_.lock();
    if (owner == nullptr || owner->over_) return true;
    if (!update.canceled) return owner->send(id_, update);
    owner->watches_.erase(id_);
    return owner->send(update.created ? -1 : id_, update);
  }
  void lost(const Error& why) override {
    if (const auto owner = owner_.lock()) owner->end(why);
  }

 private:
  const std::int64_t id_;
  const std::weak_ptr<ClientStream> owner_;
  const net::Metadata metadata_;
};

void ClientStream::on_message(SharedBytes message) {
  port_.count_received();
  pb::WatchRequest request;
  if (over_) return;
  if (!parse(request, message.view())) {
    return end({Code::kInternal,
                "grpc: failed to unmarshal the received message proto: cannot parse invalid "
                "wire-format data"});
  }
  if (request.has_create_request()) create(request.create_request());
  if (request.has_cancel_request()) cancel(request.cancel_request().watch_id());
  if (request.has_progress_request()) ask_progress();
}

void ClientStream::create(const pb::WatchCreateRequest& request) {
  std::int64_t id = request.watch_id();
  if (id == 0) {
    while (watches_.contains(next_id_)) ++next_id_;
    id = next_id_++;
  } else if (watches_.contains(id)) {
    pb::WatchResponse refusal;
    refusal.mutable_header()->set_revision(revision_);
    refusal.set_watch_id(-1);
    refusal.set_created(true);
    refusal.set_canceled(true);
    refusal.set_cancel_reason("mvcc: duplicate watch ID provided on the WatchStream");
    port_.send(serialize(refusal));
    return;
  }
  const auto watch = std::make_shared<Watch>(weak_from_this(), id, metadata_);
  watch->terms = terms_of(request, space_, metadata_);
  watch->next = request.start_revision();
  watch->progress = request.progress_notify();
  watches_.emplace(id, watch);
  shared_watches_.add(watch);
}

void ClientStream::cancel(std::int64_t id) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  const auto watch = found->second;
  watches_.erase(found);
  shared_watches_.remove(watch);
  pb::WatchResponse answer;
  answer.mutable_header()->set_revision(revision_);
  answer.set_watch_id(id);
  answer.set_canceled(true);
  port_.send(serialize(answer));
}

std::vector<std::shared_ptr<Watcher>> ClientStream::watchers() const {
  std::vector<std::shared_ptr<Watcher>> out;
  for (const auto& [id, watch] : watches_) out.push_back(watch);
  return out;
}

bool ClientStream::all_steady(std::uint64_t since) const {
  return std::all_of(watches_.begin(), watches_.end(),
                     [&](const auto& one) { return SharedWatches::steady(*one.second, since); });
}

void ClientStream::ask_progress() {
  const std::uint64_t asked = shared_watches_.moment();
  if (!all_steady(asked)) return;
  shared_watches_.ask_progress(watchers(), metadata_,
                               [weak = weak_from_this(), asked](const SharedBytes& answer) {
                                 const auto self = weak.lock();
                                 if (self == nullptr || self->over_ || !self->all_steady(asked))
                                   return;
                                 self->port_.send(answer);
                               });
}

/// Sends a response without copying it: all clients of an upstream watch share its bytes.
bool ClientStream::send(std::int64_t id, const WatchUpdate& update) {
  revision_ = std::max(revision_, update.revision);
  net::MessageSeries::Marks marks;
  marks.add(id_field(id));
  const bool has_capacity =
      port_.send(net::MessageSeries(update.bytes, marks, SharedBytes())) < kFullAt;
  if (!has_capacity) full_ = true;
  return has_capacity;
}

/// Resumes the paused watches at their next revision.
void ClientStream::on_writable() {
  if (!std::exchange(full_, false)) return;
  for (const auto& watcher : watchers()) {
    if (shared_watches_.is_paused(*watcher)) shared_watches_.add(watcher);
  }
}

void ClientStream::end(const Error& why) {
  if (std::exchange(over_, true)) return;
  port_.finish(why);
  for (const auto& watcher : watchers()) shared_watches_.remove(watcher);
  watches_.clear();
}

void ClientStream::on_done(const Error& why) {
  port_.left(why);
  over_ = true;
  for (const auto& watcher : watchers()) shared_watches_.remove(watcher);
  watches_.clear();
}

}  // namespace

std::shared_ptr<net::StreamHandler> serve_watches(SharedWatches& shared_watches,
                                                  const KeySpace& space,
                                                  const net::CallContext& call,
                                                  Traffic::Port port) {
  return std::make_shared<ClientStream>(shared_watches, space, forwarded_metadata(call),
                                        std::move(port));
}

}  // namespace truss::proxy
