#include "model_clients.h"

#include <algorithm>
#include <utility>

#include "messages.h"

namespace truss::proxy::model {
namespace {

Position position_of(const pb::ResponseHeader& header) {
  return {header.raft_term(), header.revision()};
}

Position position_of(Store& store) { return {store.histories.size(), store.current().revision}; }

bool same_message(const google::protobuf::Message& a, const google::protobuf::Message& b) {
  return a.SerializeAsString() == b.SerializeAsString();
}

/// Calls `check(response, history)` if the call succeeds.
template <class Response, class Check>
void call(Observations& all, net::Channel& proxy, std::string_view path, SharedBytes request,
          const std::string& token, Check check) {
  ++all.pending_calls;
  proxy.unary(path, std::move(request),
              [&all, check = std::move(check)](const Result<SharedBytes>& result) {
                --all.pending_calls;
                Response response;
                if (result && parse(response, result->view())) {
                  check(response, all.see(response.header()));
                }
              },
              {{{"token", token}}, std::nullopt});
}

}  // namespace

const History& Observations::see(const pb::ResponseHeader& header) {
  seen = std::max(seen, position_of(header));
  check(header.raft_term() > 0, "every response has a complete header", header);
  return store.histories.at(std::max<std::uint64_t>(header.raft_term(), 1) - 1);
}

void Observations::check(bool holds, const char* rule, const google::protobuf::Message& response) {
  if (holds || !failure.empty()) return;
  failure = "this response breaks the rule that " + std::string(rule) + ": " +
            response.ShortDebugString();
}

void read(Observations& all, net::Channel& proxy, const pb::RangeRequest& request,
          const std::string& token) {
  const Position started = position_of(all.store);
  const Position oldest = request.serializable() ? all.seen : started;
  const std::int64_t compacted = all.store.current().compacted;
  call<pb::RangeResponse>(
      all, proxy, "/etcdserverpb.KV/Range", serialize(request), token,
      [=, &all](const pb::RangeResponse& response, const History& history) {
        const Position position = position_of(response.header());
        const bool past = request.revision() > 0;
        all.check(position >= oldest, "a read is not stale", response);
        all.check(!request.key().starts_with('s') || token == kRootToken, "a read needs permission",
                  response);
        all.check(!past || position.history != started.history || request.revision() >= compacted,
                  "a compacted revision cannot be read", response);
        const auto* kv = history.get(request.key(), past ? request.revision() : position.revision);
        all.check(kv == nullptr ? response.kvs().empty()
                                : response.kvs_size() == 1 && same_message(*kv, response.kvs(0)),
                  "a read returns the value at its revision", response);
      });
}

void put(Observations& all, net::Channel& proxy, const pb::PutRequest& request) {
  call<pb::PutResponse>(all, proxy, "/etcdserverpb.KV/Put", serialize(request), kRootToken,
                        [&all, request](const pb::PutResponse& response, const History& history) {
                          std::vector<std::int64_t> revisions;
                          for (const mvccpb::Event& event : history.events) {
                            if (event.kv().value() == request.value())
                              revisions.push_back(event.kv().mod_revision());
                          }
                          all.check(revisions == std::vector{response.header().revision()},
                                    "a put takes effect once, at its revision", response);
                        });
}

void revoke_lease(Observations& all, net::Channel& proxy) {
  call<pb::LeaseRevokeResponse>(all, proxy, "/etcdserverpb.Lease/LeaseRevoke", SharedBytes(),
                                kRootToken, [](const auto&, const History&) {});
}

std::shared_ptr<Watches> Watches::open(Observations& all, net::Channel& proxy, std::string token) {
  auto watches = std::make_shared<Watches>(all, token);
  watches->stream_ = proxy.open("/etcdserverpb.Watch/Watch", watches,
                                {{{"token", std::move(token)}}, std::nullopt});
  return watches;
}

void Watches::create(const pb::WatchCreateRequest& request) {
  const std::int64_t start = request.start_revision();
  requested_.push_back({.request = request,
                        .requested = position_of(all_.store),
                        .compacted = start > 0 && start < all_.store.current().compacted});
  uses_fragments_ |= request.fragment();
  pb::WatchRequest message;
  *message.mutable_create_request() = request;
  stream_.send(serialize(message));
}

void Watches::cancel(std::uint64_t choice) {
  if (watches_.empty()) return;
  auto& [id, watch] = *std::next(watches_.begin(), static_cast<int>(choice % watches_.size()));
  if (std::exchange(watch.canceling, true)) return;
  pb::WatchRequest message;
  message.mutable_cancel_request()->set_watch_id(id);
  stream_.send(serialize(message));
}

void Watches::request_progress() {
  pb::WatchRequest message;
  message.mutable_progress_request();
  stream_.send(serialize(message));
}

void Watches::close() {
  ended_ = true;
  stream_.cancel();
}

bool Watches::up_to_date() const {
  const History& history = all_.store.current();
  const auto complete = [&](const auto& entry) {
    const Watch& watch = entry.second;
    const bool compacted =
        watch.compacted && watch.requested.history == all_.store.histories.size();
    return !watch.canceling && !compacted &&
           history.select(watch.request, watch.next, history.revision).empty();
  };
  return ended_ ||
         (requested_.empty() && unconfirmed_.empty() && std::ranges::all_of(watches_, complete));
}

bool Watches::lacks_progress() const {
  const Position now = position_of(all_.store);
  const auto started = [&](const auto& entry) { return entry.second.reached <= now.revision; };
  return !ended_ && !watches_.empty() && progress_ < now && std::ranges::all_of(watches_, started);
}

void Watches::on_message(SharedBytes message) {
  pb::WatchResponse response;
  parse(response, message.view());
  const History& history = all_.see(response.header());
  if (response.created()) return created(response);
  if (response.watch_id() == -1) {
    progress_ = position_of(response.header());
    for (auto& [id, watch] : watches_) receive_progress(watch, history, response);
    return;
  }
  const auto found = watches_.find(response.watch_id());
  const bool confirmation = response.canceled() && response.compact_revision() == 0;
  if (confirmation && unconfirmed_.erase(response.watch_id()) > 0) return;
  if (found == watches_.end()) return all_.check(false, "a response belongs to a watch", response);
  Watch& watch = found->second;
  if (response.canceled()) {
    all_.check(response.compact_revision() == 0 ? watch.canceling
                                                : watch.next < response.compact_revision(),
               "a watch ends only on request, or if it needs a compacted revision", response);
    if (watch.canceling && !confirmation) unconfirmed_.insert(found->first);
    watches_.erase(found);
    return;
  }
  all_.check(!watch.compacted || watch.requested.history != response.header().raft_term(),
             "a compacted revision cannot be watched", response);
  if (!response.events().empty()) return receive_events(watch, history, response);
  all_.check(watch.request.progress_notify(), "progress is sent only on request", response);
  receive_progress(watch, history, response);
}

void Watches::created(const pb::WatchResponse& response) {
  if (requested_.empty()) return all_.check(false, "a watch is created once", response);
  Watch watch = std::move(requested_.front());
  requested_.pop_front();
  all_.check(response.cancel_reason() == rejection(watch.request, token_),
             "watches are accepted or rejected in the order of the requests", response);
  if (response.canceled()) return;
  all_.check(response.watch_id() == next_id_++, "watch IDs are consecutive", response);
  const Position position = position_of(response.header());
  all_.check(position >= watch.requested && position <= position_of(all_.store),
             "a watch is created at the current revision", response);
  const std::int64_t start = watch.request.start_revision();
  watch.next = start == 0 ? position.revision + 1 : start;
  watch.reached = start == 0 ? position.revision : start;
  watches_.emplace(response.watch_id(), std::move(watch));
}

void Watches::receive_events(Watch& watch, const History& history,
                             const pb::WatchResponse& response) {
  watch.fragments.insert(watch.fragments.end(), response.events().begin(), response.events().end());
  if (response.fragment()) return;
  const std::vector<mvccpb::Event> events = std::exchange(watch.fragments, {});
  const std::int64_t last = events.back().kv().mod_revision();
  all_.check(
      std::ranges::equal(events, history.select(watch.request, watch.next, last), same_message),
      "a watch gets each of its events once, in order", response);
  all_.events += events.size();
  watch.reached = last;
  watch.next = last + 1;
}

void Watches::receive_progress(Watch& watch, const History& history,
                               const pb::WatchResponse& response) {
  const std::int64_t revision = response.header().revision();
  all_.check(revision >= watch.reached, "progress never moves a watch back", response);
  all_.check(history.select(watch.request, watch.next, revision).empty(),
             "progress follows all earlier events", response);
  watch.reached = revision;
  watch.next = revision + 1;
}

void Watches::on_done(const Error& status, const net::Metadata&) {
  pb::WatchResponse reason;
  reason.set_cancel_reason(status.message);
  all_.check(ended_ || (uses_fragments_ && status.code == Code::kUnavailable),
             "a stream survives a failover, except between two fragments", reason);
  ended_ = true;
}

std::shared_ptr<Renewals> Renewals::open(Observations& all, net::Channel& proxy) {
  auto renewals = std::make_shared<Renewals>(all);
  renewals->stream_ = proxy.open("/etcdserverpb.Lease/LeaseKeepAlive", renewals);
  return renewals;
}

void Renewals::renew(std::int64_t lease) {
  requests_.push_back({lease, ++all_.store.time});
  pb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  stream_.send(serialize(request));
}

void Renewals::on_message(SharedBytes message) {
  pb::LeaseKeepAliveResponse response;
  parse(response, message.view());
  all_.see(response.header());
  if (requests_.empty()) return all_.check(false, "a renewal has one response", response);
  all_.check(response.id() == requests_.front().lease, "renewals complete in order", response);
  all_.check(response.ttl() >= requests_.front().time, "a lease is renewed after the request",
             response);
  requests_.pop_front();
}

void Renewals::on_done(const Error& status, const net::Metadata&) {
  const bool forbidden = !requests_.empty() && requests_.front().lease == kForbiddenLease;
  all_.check(status.code != Code::kPermissionDenied || forbidden,
             "a rejected renewal ends only its own client's stream", pb::LeaseKeepAliveResponse());
  ended_ = true;
}

}  // namespace truss::proxy::model
