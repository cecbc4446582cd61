// One UpstreamWatchStream carries the upstream watches of each set of credentials. `next` is the
// first revision that a client's watcher or an upstream watch has not received; 0 means "from now
// on". A watcher is `acknowledged` once it has received its `created` response. The life of an
// upstream watch:
// 1. begin() requests it on an upstream stream, and created() or refused() handles the member's
//    response.
// 2. on_update() passes its events to the watchers. It becomes "live" when it has caught up.
// 3. merge() moves its watchers to an older, live upstream watch with equal terms, if there is one.
// 4. It closes when it has no watchers left, or when the member cancels it (canceled()).
// If an upstream stream fails, broken() calls resume() after a backoff, which replaces each
// upstream watch with a new one.

#include "shared_watches.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "messages.h"
#include "truss/client/error_kind.h"
#include "truss/proto/rpc.pb.h"
#include "upstream_watch_stream.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

constexpr Duration kLongestPause = std::chrono::seconds(1);
constexpr Duration kFirstPause = std::chrono::milliseconds(20);

/// Whether the error ends the watches permanently. Any other error may only mean that the member
/// went away, so the watches are resumed.
bool is_final(const Error& why) {
  switch (why.code) {
    case Code::kInvalidArgument:
    case Code::kPermissionDenied:
    case Code::kUnauthenticated:
    case Code::kUnimplemented:
    case Code::kFailedPrecondition:
      return true;
    default:
      // Sent only to clients that require a leader.
      return client::kind_of(why) == client::ErrorKind::kNoLeader;
  }
}

/// Returns the first revision that any watcher of `upstream_watch` still needs, or 0 for "from now
/// on".
std::int64_t first_needed(const UpstreamWatch& upstream_watch) {
  std::int64_t first = std::numeric_limits<std::int64_t>::max();
  for (const auto& [order, watcher] : upstream_watch.watchers)
    first = std::min(first, watcher->next);
  return first;
}

/// Moves the watcher past `confirmed`, the revision of its stream's last progress notification.
/// This is done only when a watch resumes, because etcd 3.4 sends that notification before events.
void skip_confirmed(Watcher& watcher) {
  if (watcher.confirmed > 0) watcher.next = std::max(watcher.next, watcher.confirmed + 1);
}

}  // namespace

SharedWatches::SharedWatches(Upstream& upstream, const KeySpace& space, net::IoThread& thread,
                             Clock& clock)
    : upstream_(upstream), space_(space), thread_(thread), clock_(clock) {}

void SharedWatches::add(const std::shared_ptr<Watcher>& watcher) {
  watcher->paused_ = false;
  // A new watcher never joins an upstream watch directly, because the member must check its
  // request.
  UpstreamWatchPtr upstream_watch;
  if (watcher->acknowledged) upstream_watch = find_joinable(watcher->terms, watcher->next, nullptr);
  if (upstream_watch == nullptr)
    upstream_watch = begin(watcher->terms, watcher->next, watcher->metadata());
  attach(watcher, upstream_watch);
}

bool SharedWatches::is_live(const Watcher& watcher) {
  return watcher.upstream_watch_ != nullptr && watcher.upstream_watch_->live;
}

/// Finds an upstream watch, older than `before`, that will deliver all events from revision `next`
/// on. It must have caught up, or its new watchers would have to wait for its historical events.
SharedWatches::UpstreamWatchPtr SharedWatches::find_joinable(const WatchTerms& terms,
                                                             std::int64_t next,
                                                             const UpstreamWatchPtr& before) const {
  const auto found = upstream_watches_.find(terms);
  if (found == upstream_watches_.end()) return nullptr;
  for (const UpstreamWatchPtr& upstream_watch : found->second) {
    if (upstream_watch == before) break;
    if (upstream_watch->live && !upstream_watch->mid_fragment && upstream_watch->next <= next)
      return upstream_watch;
  }
  return nullptr;
}

void SharedWatches::attach(const std::shared_ptr<Watcher>& watcher,
                           const UpstreamWatchPtr& upstream_watch) {
  watcher->upstream_watch_ = upstream_watch;
  watcher->attached_ = ++moment_;
  upstream_watch->watchers.emplace(watcher->attached_, watcher);
}

SharedWatches::UpstreamWatchPtr SharedWatches::begin(const WatchTerms& terms, std::int64_t start,
                                                     const net::Metadata& metadata) {
  auto upstream_watch = std::make_shared<UpstreamWatch>();
  upstream_watch->terms = terms;
  upstream_watch->next = start;
  upstream_watch->upstream_stream = upstream_stream_for(metadata);
  upstream_watch->upstream_stream->create(upstream_watch);
  upstream_watches_[terms].push_back(upstream_watch);
  return upstream_watch;
}

std::shared_ptr<UpstreamWatchStream> SharedWatches::upstream_stream_for(
    const net::Metadata& metadata) {
  auto& upstream_stream = upstream_streams_[metadata];
  if (upstream_stream == nullptr) {
    upstream_stream = std::make_shared<UpstreamWatchStream>(*this, metadata);
    thread_.post([upstream_stream] { upstream_stream->open(); });
  }
  return upstream_stream;
}

void SharedWatches::remove(const std::shared_ptr<Watcher>& watcher) {
  watcher->over_ = true;
  const UpstreamWatchPtr upstream_watch = std::exchange(watcher->upstream_watch_, nullptr);
  if (upstream_watch == nullptr) return;
  upstream_watch->watchers.erase(watcher->attached_);
  if (upstream_watch->watchers.empty()) close(upstream_watch);
}

/// Forgets the upstream watch, and cancels it in the cluster.
void SharedWatches::close(const UpstreamWatchPtr& upstream_watch) {
  forget(upstream_watch);
  if (upstream_watch->upstream_stream != nullptr)
    upstream_watch->upstream_stream->cancel(upstream_watch);
}

/// Detaches the watchers of the upstream watch and removes it from `upstream_watches_`, without
/// notifying the cluster.
void SharedWatches::forget(const UpstreamWatchPtr& upstream_watch) {
  upstream_watch->closed = true;
  for (const auto& [order, watcher] : std::exchange(upstream_watch->watchers, {})) {
    watcher->upstream_watch_ = nullptr;
  }
  const auto found = upstream_watches_.find(upstream_watch->terms);
  if (found == upstream_watches_.end()) return;
  std::erase(found->second, upstream_watch);
  if (found->second.empty()) upstream_watches_.erase(found);
}

void SharedWatches::created(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update) {
  pause_ = {};
  // The upstream watch is misplaced if it starts "from now on" although a watcher needs history, or
  // if it waits for a future revision. It is then replaced with one that starts at the right
  // revision.
  const std::int64_t needed = first_needed(*upstream_watch);
  const bool historical = needed != 0 && needed <= update.revision;
  const bool misplaced =
      upstream_watch->next == 0 ? historical : upstream_watch->next > update.revision;
  if (misplaced) {
    return hand_over(upstream_watch, begin(upstream_watch->terms, historical ? needed : 0,
                                           upstream_watch->upstream_stream->metadata()));
  }
  upstream_watch->behind_until = update.revision;
  upstream_watch->live = upstream_watch->next == 0;
  if (upstream_watch->live) upstream_watch->next = update.revision + 1;
  const auto watchers = upstream_watch->watchers;
  for (const auto& [order, watcher] : watchers) {
    watcher->refusals_ = 0;
    if (std::exchange(watcher->acknowledged, true)) continue;
    watcher->min_progress_revision = watcher->next == 0 ? update.revision : watcher->next;
    if (watcher->next == 0) watcher->next = upstream_watch->next;
    watcher->deliver(update);
  }
  if (upstream_watch->live) merge(upstream_watch);
}

/// Handles a watch that the cluster rejected. A new watcher receives the rejection. An established
/// watcher, whose token expired or whose permission was revoked, is interrupted and must reconnect.
void SharedWatches::refused(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update) {
  if (upstream_watch->closed) return;
  const std::shared_ptr<Watcher> watcher = upstream_watch->watchers.begin()->second;
  if (watcher->acknowledged) {
    return give_up(upstream_watch,
                   {Code::kUnavailable, "watch interrupted: " + update.cancel_reason});
  }
  forget(upstream_watch);  // a new watcher has an upstream watch to itself
  watcher->deliver(update);
}

void SharedWatches::on_update(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update) {
  // The member already divides the responses of a watch that accepts fragments.
  if (!upstream_watch->terms.fragment && needs_split(update)) {
    for (const WatchUpdate& part : split_update(update)) on_part(upstream_watch, part);
  } else {
    on_part(upstream_watch, update);
  }
  if (!update.fragment) merge(upstream_watch);
}

void SharedWatches::on_part(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update) {
  WatchUpdate translated = update;
  if (update.has_events() && !space_.whole()) {
    pb::WatchResponse response;
    if (!parse(response, update.bytes.view())) return;
    space_.leave(response);
    translated.bytes = serialize(response);
  }
  if (update.has_events() && upstream_watch->watchers.size() > 1) {
    shared_events_ += upstream_watch->watchers.size() - 1;
  }
  upstream_watch->mid_fragment = update.fragment;
  const std::int64_t known = update.has_events() ? update.last : update.revision;
  if (!update.has_events() || update.last >= upstream_watch->behind_until)
    upstream_watch->live = true;
  if (!update.fragment) upstream_watch->next = std::max(upstream_watch->next, known + 1);
  // Advance the iterator first, because a watcher that is paused is removed from the map.
  for (auto it = upstream_watch->watchers.begin(); it != upstream_watch->watchers.end();) {
    const std::shared_ptr<Watcher> watcher = (it++)->second;
    deliver(watcher, translated);
  }
}

/// Passes on the part of `update` that is new to the watcher, and pauses a watcher that is full.
void SharedWatches::deliver(const std::shared_ptr<Watcher>& watcher, const WatchUpdate& update) {
  const std::int64_t known = update.has_events() ? update.last : update.revision;
  const bool is_new = update.has_events()
                          ? known >= watcher->next
                          : watcher->progress && known >= watcher->min_progress_revision;
  if (!is_new) return;
  watcher->min_progress_revision = std::max(watcher->min_progress_revision, known);
  bool has_capacity = true;
  if (update.has_events() && update.first < watcher->next) {
    WatchUpdate later = update;
    later.bytes = later_events(update.bytes, watcher->next);
    has_capacity = watcher->deliver(later);
  } else {
    has_capacity = watcher->deliver(update);
  }
  if (update.fragment) return;
  watcher->next = known + 1;
  const UpstreamWatchPtr upstream_watch = watcher->upstream_watch_;
  if (has_capacity || upstream_watch == nullptr) return;
  watcher->paused_ = true;
  watcher->upstream_watch_ = nullptr;
  upstream_watch->watchers.erase(watcher->attached_);
  if (upstream_watch->watchers.empty()) close(upstream_watch);
}

void SharedWatches::merge(const UpstreamWatchPtr& upstream_watch) {
  if (upstream_watch->closed) return;
  if (const UpstreamWatchPtr older =
          find_joinable(upstream_watch->terms, upstream_watch->next, upstream_watch)) {
    hand_over(upstream_watch, older);
  }
}

/// `to` is passed by value, because closing `from` modifies the vector that holds both.
void SharedWatches::hand_over(const UpstreamWatchPtr& from, UpstreamWatchPtr to) {
  for (const auto& [order, watcher] : std::exchange(from->watchers, {})) attach(watcher, to);
  close(from);
}

void SharedWatches::canceled(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update) {
  const auto watchers = upstream_watch->watchers;
  forget(upstream_watch);
  for (const auto& [order, watcher] : watchers) {
    if (watcher->over_) continue;
    skip_confirmed(*watcher);
    if (update.compact_revision > 0 && watcher->next >= update.compact_revision) {
      add(watcher);  // only another watcher needed the compacted revisions
    } else {
      watcher->over_ = true;
      watcher->deliver(update);
    }
  }
}

void SharedWatches::stop() {
  stopped_ = true;
  while (!upstream_watches_.empty())
    forget(UpstreamWatchPtr(upstream_watches_.begin()->second.front()));
  for (const auto& [metadata, upstream_stream] : std::exchange(upstream_streams_, {}))
    upstream_stream->close();
}

void SharedWatches::broken(const std::shared_ptr<UpstreamWatchStream>& upstream_stream,
                           const std::vector<UpstreamWatchPtr>& upstream_watches,
                           const Error& why) {
  if (const auto it = upstream_streams_.find(upstream_stream->metadata());
      it != upstream_streams_.end() && it->second == upstream_stream) {
    upstream_streams_.erase(it);
  }
  if (stopped_) return;
  for (const UpstreamWatchPtr& upstream_watch : upstream_watches) {
    upstream_watch->open = false;
    upstream_watch->live = false;
    if (upstream_watch->closed) continue;
    Watcher& oldest = *upstream_watch->watchers.begin()->second;
    const bool permanent =
        is_learner_rejection(why) ? !upstream_.may_find_voter(++oldest.refusals_) : is_final(why);
    // A request that is too large for the member would break every stream that it is resent on.
    const bool too_large = why.code == Code::kResourceExhausted && !oldest.acknowledged;
    if (upstream_watch->mid_fragment) {
      interrupt(upstream_watch);
    } else if (permanent || too_large) {
      give_up(upstream_watch, {why.code, why.message});
    }
  }
  thread_.post_at(clock_.now() + pause_, [this, upstream_watches, alive = std::weak_ptr(alive_)] {
    if (alive.expired() || stopped_) return;
    for (const UpstreamWatchPtr& upstream_watch : upstream_watches) resume(upstream_watch);
  });
  pause_ = std::clamp(2 * pause_, kFirstPause, kLongestPause);
}

/// Ends the watchers of an upstream watch that failed within a fragmented revision, because they
/// cannot resume in the middle of it.
void SharedWatches::interrupt(const UpstreamWatchPtr& upstream_watch) {
  const auto watchers = upstream_watch->watchers;
  forget(upstream_watch);
  for (const auto& [order, watcher] : watchers) {
    watcher->lost({Code::kUnavailable, "transport is closing"});
  }
}

/// Ends the watches whose credentials the cluster rejected. The others resume with their own.
void SharedWatches::give_up(const UpstreamWatchPtr& upstream_watch, const Error& why) {
  const auto watchers = upstream_watch->watchers;
  forget(upstream_watch);
  for (const auto& [order, watcher] : watchers) {
    if (watcher->over_) continue;
    if (watcher->metadata() == upstream_watch->upstream_stream->metadata()) {
      watcher->lost(why);
    } else {
      add(watcher);
    }
  }
}

void SharedWatches::resume(const UpstreamWatchPtr& upstream_watch) {
  if (upstream_watch->closed) return;
  for (const auto& [order, watcher] : upstream_watch->watchers) skip_confirmed(*watcher);
  const net::Metadata& metadata = upstream_watch->watchers.begin()->second->metadata();
  hand_over(upstream_watch, begin(upstream_watch->terms, first_needed(*upstream_watch), metadata));
}

/// Whether the watcher has been attached to the same open upstream watch since `moment_` had the
/// value `since`. `moment_` is a counter that advances with each attachment.
bool SharedWatches::steady(const Watcher& watcher, std::uint64_t since) {
  return watcher.upstream_watch_ != nullptr && watcher.upstream_watch_->open &&
         watcher.attached_ <= since;
}

/// Asks each upstream stream of `watchers` for a progress notification, and passes on the one with
/// the lowest revision. Reports nothing if a watcher changes its upstream watch meanwhile or is
/// beyond that revision.
void SharedWatches::ask_progress(std::vector<std::shared_ptr<Watcher>> watchers,
                                 Progress progress) {
  std::set<std::shared_ptr<UpstreamWatchStream>> upstream_streams;
  for (const auto& watcher : watchers) {
    if (!steady(*watcher, moment_)) return;
    upstream_streams.insert(watcher->upstream_watch_->upstream_stream);
  }
  struct Gathered {
    std::vector<std::shared_ptr<Watcher>> watchers;
    Progress progress;
    std::size_t missing = 0;
    SharedBytes least;  ///< the response with the lowest revision so far
  };
  const auto gathered = std::make_shared<Gathered>(
      Gathered{std::move(watchers), std::move(progress), upstream_streams.size(), SharedBytes()});
  for (const auto& upstream_stream : upstream_streams) {
    upstream_stream->ask_progress([gathered, asked = moment_](const SharedBytes& answer) {
      SharedBytes& least = gathered->least;
      if (least.empty() || revision_of(answer.view()) < revision_of(least.view())) least = answer;
      if (--gathered->missing > 0) return;
      const std::int64_t revision = revision_of(least.view());
      for (const auto& watcher : gathered->watchers) {
        if (!steady(*watcher, asked) || revision < watcher->min_progress_revision) return;
      }
      gathered->progress(least);
    });
  }
}

std::uint64_t SharedWatches::shared_watchers() const {
  std::uint64_t count = 0;
  for (const auto& [terms, upstream_watches] : upstream_watches_) {
    for (const UpstreamWatchPtr& upstream_watch : upstream_watches) {
      if (upstream_watch->watchers.size() > 1) count += upstream_watch->watchers.size() - 1;
    }
  }
  return count;
}

}  // namespace truss::proxy
