#include "shared_watches.h"

#include <algorithm>
#include <utility>

#include "messages.h"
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
      return why.message == "etcdserver: no leader";
  }
}

/// Builds the "created" response for a watcher that joins an existing watch, with the header of the
/// Range response `range`.
WatchUpdate created_update(const SharedBytes& range, std::int64_t next) {
  pb::RangeResponse answer;
  parse(answer, range.view());
  pb::WatchResponse response;
  *response.mutable_header() = answer.header();
  response.mutable_header()->set_revision(std::max(answer.header().revision(), next - 1));
  response.set_created(true);
  WatchUpdate update;
  update.bytes = serialize(response);
  update.revision = response.header().revision();
  update.created = true;
  return update;
}

}  // namespace

SharedWatches::SharedWatches(Upstream& upstream, const KeySpace& space, net::IoThread& thread,
                             Clock& clock, std::function<void(std::int64_t)> shown)
    : upstream_(upstream),
      space_(space),
      thread_(thread),
      clock_(clock),
      shown_(std::move(shown)) {}

void SharedWatches::add(const std::shared_ptr<Watcher>& watcher) {
  watcher->paused_ = false;
  const Source source = find_joinable(*watcher);
  if (source == nullptr) return begin(watcher);
  if (!watcher->acknowledged) return ask_to_join(watcher);
  attach(watcher, source);
}

/// Finds an upstream watch that `watcher` can join. It must have caught up, or the watcher would
/// have to wait for its historical events.
SharedWatches::Source SharedWatches::find_joinable(const Watcher& watcher) const {
  const auto found = sources_.find(watcher.terms);
  if (found == sources_.end()) return nullptr;
  for (const Source& source : found->second) {
    const bool early_enough = watcher.next == 0 || source->next <= watcher.next;
    if (source->open && source->live && !source->mid_fragment && early_enough) return source;
  }
  return nullptr;
}

/// Checks with a Range request that `watcher` may read the keys, because another user may have
/// opened the upstream watch. The response also provides the current revision.
void SharedWatches::ask_to_join(const std::shared_ptr<Watcher>& watcher) {
  pb::RangeRequest request;
  request.set_key(watcher->terms.key);
  request.set_range_end(watcher->terms.range_end);
  request.set_serializable(true);
  request.set_count_only(true);
  request.set_limit(1);
  upstream_.call(
      {"/etcdserverpb.KV/Range", serialize(request), watcher->metadata(), std::nullopt, true},
      [this, watcher](const Result<SharedBytes>& answer) {
        if (watcher->over_ || stopped_) return;
        const Source source = answer ? find_joinable(*watcher) : nullptr;
        if (source == nullptr) return begin(watcher);
        join(watcher, source, *answer);
      });
}

void SharedWatches::join(const std::shared_ptr<Watcher>& watcher, const Source& source,
                         const SharedBytes& range) {
  if (watcher->next == 0) watcher->next = std::max(revision_of(range.view()) + 1, source->next);
  attach(watcher, source);
  watcher->acknowledged = true;
  const WatchUpdate update = created_update(range, source->next);
  shown_(update.revision);
  watcher->deliver(update);
}

void SharedWatches::attach(const std::shared_ptr<Watcher>& watcher, const Source& source) {
  watcher->source_ = source;
  watcher->attached_ = ++moment_;
  source->watchers.emplace(watcher->attached_, watcher);
}

void SharedWatches::begin(const std::shared_ptr<Watcher>& watcher) {
  const auto source = std::make_shared<Broadcast>();
  source->terms = watcher->terms;
  source->next = watcher->next;
  attach(watcher, source);
  sources_[source->terms].push_back(source);
  place(source, watcher->metadata());
}

void SharedWatches::place(const Source& source, const net::Metadata& metadata) {
  source->line = line_for(metadata);
  source->line->create(source);
}

std::shared_ptr<UpstreamWatchStream> SharedWatches::line_for(const net::Metadata& metadata) {
  auto& line = lines_[metadata];
  if (line == nullptr) {
    line = std::make_shared<UpstreamWatchStream>(*this, metadata);
    thread_.post([line] { line->open(); });
  }
  return line;
}

void SharedWatches::remove(const std::shared_ptr<Watcher>& watcher) {
  watcher->over_ = true;
  const Source source = std::exchange(watcher->source_, nullptr);
  if (source == nullptr) return;
  source->watchers.erase(watcher->attached_);
  if (source->watchers.empty()) close(source);
}

void SharedWatches::close(const Source& source) {
  forget(source);
  if (source->line != nullptr) source->line->cancel(source);
}

void SharedWatches::forget(const Source& source) {
  source->closed = true;
  for (const auto& [order, watcher] : std::exchange(source->watchers, {})) {
    watcher->source_ = nullptr;
  }
  const auto found = sources_.find(source->terms);
  if (found == sources_.end()) return;
  std::erase(found->second, source);
  if (found->second.empty()) sources_.erase(found);
}

void SharedWatches::created(const Source& source, const WatchUpdate& update) {
  pause_ = {};
  if (source->next == 0) source->next = update.revision + 1;
  source->behind_until = update.revision;
  source->live = source->next > update.revision;
  const auto watchers = source->watchers;
  for (const auto& [order, watcher] : watchers) {
    if (watcher->next == 0) watcher->next = source->next;
    if (std::exchange(watcher->acknowledged, true)) continue;
    shown_(update.revision);
    watcher->deliver(update);
  }
}

/// Handles a watch that the cluster rejected. A new watcher receives the rejection. An established
/// watcher, whose token expired or whose member went away, is interrupted and must reconnect.
void SharedWatches::refused(const Source& source, const WatchUpdate& update) {
  const auto watchers = source->watchers;
  forget(source);
  for (const auto& [order, watcher] : watchers) {
    watcher->over_ = true;
    if (!watcher->acknowledged) {
      watcher->deliver(update);
    } else {
      watcher->lost({Code::kUnavailable, "watch interrupted: " + update.cancel_reason});
    }
  }
}

void SharedWatches::on_update(const Source& source, const WatchUpdate& update) {
  WatchUpdate translated = update;
  if (update.has_events() && !space_.whole()) {
    pb::WatchResponse response;
    if (!parse(response, update.bytes.view())) return;
    space_.leave(response);
    translated.bytes = serialize(response);
  }
  shown_(update.revision);
  if (update.has_events() && source->watchers.size() > 1) {
    shared_events_ += source->watchers.size() - 1;
  }
  source->mid_fragment = update.fragment;
  const std::int64_t known = update.has_events() ? update.last : update.revision;
  if (!update.has_events() || update.last >= source->behind_until) source->live = true;
  if (!update.fragment) source->next = std::max(source->next, known + 1);
  // Advance the iterator first, because a watcher that is paused is removed from the map.
  for (auto it = source->watchers.begin(); it != source->watchers.end();) {
    const std::shared_ptr<Watcher> watcher = (it++)->second;
    deliver(watcher, translated);
  }
  if (!update.fragment && !source->closed) merge(source);
}

void SharedWatches::deliver(const std::shared_ptr<Watcher>& watcher, const WatchUpdate& update) {
  const std::int64_t known = update.has_events() ? update.last : update.revision;
  const bool is_new = update.has_events() ? known >= watcher->next
                                          : watcher->progress && known + 1 >= watcher->next;
  if (!is_new) return;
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
  const Source source = watcher->source_;
  if (has_capacity || source == nullptr) return;
  watcher->paused_ = true;
  watcher->source_ = nullptr;
  source->watchers.erase(watcher->attached_);
  if (source->watchers.empty()) close(source);
}

/// Merges `source` into an older watch that can serve its watchers. Watches of different users are
/// not merged, because the cluster reports progress for a stream as a whole.
void SharedWatches::merge(const Source& source) {
  for (const Source& older : sources_[source->terms]) {
    if (older == source) return;
    const bool fits = older->open && older->live && !older->mid_fragment &&
                      older->line == source->line && older->next <= source->next;
    if (fits) return hand_over(source, older);
  }
}

/// `to` is passed by value, because closing `from` modifies the vector that holds both.
void SharedWatches::hand_over(const Source& from, Source to) {
  for (const auto& [order, watcher] : std::exchange(from->watchers, {})) {
    watcher->source_ = to;
    to->watchers.emplace(order, watcher);
  }
  close(from);
}

void SharedWatches::canceled(const Source& source, const WatchUpdate& update) {
  const auto watchers = source->watchers;
  forget(source);
  for (const auto& [order, watcher] : watchers) {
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
  while (!sources_.empty()) forget(Source(sources_.begin()->second.front()));
  for (const auto& [metadata, line] : std::exchange(lines_, {})) line->close();
}

void SharedWatches::broken(const std::shared_ptr<UpstreamWatchStream>& line,
                           const std::vector<Source>& sources, const Error& why) {
  if (const auto it = lines_.find(line->metadata()); it != lines_.end() && it->second == line) {
    lines_.erase(it);
  }
  if (stopped_) return;
  for (const Source& source : sources) {
    source->open = false;
    source->live = false;
    if (source->closed) continue;
    // A watcher that has received part of a fragmented revision cannot resume in the middle of it.
    if (source->mid_fragment || is_final(why)) {
      give_up(source, is_final(why) ? why : Error{Code::kUnavailable, "transport is closing"});
    }
  }
  thread_.post_at(clock_.now() + pause_, [this, sources, alive = std::weak_ptr(alive_)] {
    if (alive.expired() || stopped_) return;
    for (const Source& source : sources) resume(source);
  });
  pause_ = std::clamp(2 * pause_, kFirstPause, kLongestPause);
}

void SharedWatches::give_up(const Source& source, const Error& why) {
  const auto watchers = source->watchers;
  forget(source);
  for (const auto& [order, watcher] : watchers) {
    watcher->over_ = true;
    watcher->lost({why.code, why.message});
  }
}

void SharedWatches::resume(const Source& source) {
  if (source->closed || source->watchers.empty()) return;
  place(source, source->watchers.begin()->second->metadata());
}

bool SharedWatches::steady(const Watcher& watcher, std::uint64_t since) {
  return watcher.acknowledged && watcher.source_ != nullptr && watcher.source_->open &&
         watcher.attached_ <= since;
}

void SharedWatches::ask_progress(const std::vector<std::shared_ptr<Watcher>>& watchers,
                                 const net::Metadata& metadata, const Progress& progress) {
  std::vector<std::shared_ptr<UpstreamWatchStream>> lines;
  for (const auto& watcher : watchers) {
    const auto& line = watcher->source_->line;  // they are steady
    if (std::find(lines.begin(), lines.end(), line) == lines.end()) lines.push_back(line);
  }
  if (lines.empty()) lines.push_back(line_for(metadata));
  // The lowest revision that any stream reports is valid for all watchers.
  struct Gathered {
    std::size_t missing = 0;
    SharedBytes least;
  };
  const auto gathered = std::make_shared<Gathered>();
  gathered->missing = lines.size();
  for (const auto& line : lines) {
    line->ask_progress([gathered, progress](const SharedBytes& answer) {
      SharedBytes& least = gathered->least;
      if (least.empty() || revision_of(answer.view()) < revision_of(least.view())) least = answer;
      if (--gathered->missing == 0) progress(least);
    });
  }
}

std::uint64_t SharedWatches::shared_watchers() const {
  std::uint64_t count = 0;
  for (const auto& [terms, sources] : sources_) {
    for (const Source& source : sources) {
      if (source->watchers.size() > 1) count += source->watchers.size() - 1;
    }
  }
  return count;
}

}  // namespace truss::proxy
