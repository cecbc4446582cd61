#include "upstream_watch_stream.h"

#include <utility>

#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

/// Beyond this many waiting progress callbacks, the oldest one is dropped.
constexpr std::size_t kMaxProgressWaiting = 10000;
/// A member silently drops a progress request while any watch on the stream is catching up.
constexpr Duration kProgressTimeout = std::chrono::milliseconds(150);

pb::WatchRequest create_request(const UpstreamWatch& upstream_watch) {
  pb::WatchRequest request;
  pb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(upstream_watch.terms.key);
  create.set_range_end(upstream_watch.terms.range_end);
  create.set_start_revision(upstream_watch.next);
  create.set_progress_notify(true);
  create.set_prev_kv(upstream_watch.terms.prev_kv);
  create.set_fragment(upstream_watch.terms.fragment);
  for (const int filter : upstream_watch.terms.filters) {
    create.add_filters(static_cast<pb::WatchCreateRequest::FilterType>(filter));
  }
  return request;
}

}  // namespace

void UpstreamWatchStream::open() {
  // Without a source, a member could take this stream for Kubernetes' watch cache, and send it
  // progress reports that would pass for responses to later requests.
  net::Metadata metadata = metadata_;
  metadata.emplace_back("source", "proxy");
  shared_watches_.upstream_.open("/etcdserverpb.Watch/Watch", shared_from_this(),
                                 std::move(metadata),
                                 [self = shared_from_this()](Result<net::ClientStream> stream) {
                                   if (!stream) return self->broke(stream.error());
                                   if (self->closing_) return stream->cancel();
                                   self->stream_ = *std::move(stream);
                                   for (SharedBytes& message : std::exchange(self->unsent_, {})) {
                                     self->stream_.send(std::move(message));
                                   }
                                 });
}

void UpstreamWatchStream::send(const pb::WatchRequest& request) {
  SharedBytes message = serialize(request);
  if (!stream_) return unsent_.push_back(std::move(message));
  stream_.send(std::move(message));
}

/// The watch waits in `created_` until the member acknowledges it, and then moves to
/// `upstream_watches_` under its watch ID.
void UpstreamWatchStream::create(const std::shared_ptr<UpstreamWatch>& upstream_watch) {
  created_.push_back(upstream_watch);
  send(create_request(*upstream_watch));
}

void UpstreamWatchStream::cancel(const std::shared_ptr<UpstreamWatch>& upstream_watch) {
  if (!upstream_watch->open) return;  // acknowledged() cancels it later
  upstream_watches_.erase(upstream_watch->id);
  cancel_id(upstream_watch->id);
  close_if_idle();
}

void UpstreamWatchStream::cancel_id(std::int64_t id) {
  pb::WatchRequest request;
  request.mutable_cancel_request()->set_watch_id(id);
  send(request);
}

/// One progress request is pending at a time, and the callbacks in `progress_` wait for it. A later
/// callback needs a request that is sent after its arrival, so it waits in `next_progress_`.
void UpstreamWatchStream::ask_progress(SharedWatches::Progress progress) {
  if (next_progress_.size() >= kMaxProgressWaiting) next_progress_.pop_front();
  next_progress_.push_back(std::move(progress));
  const bool dropped = shared_watches_.clock_.now() >= progress_requested_ + kProgressTimeout;
  if (progress_.empty() || dropped) request_progress();
}

void UpstreamWatchStream::report_progress(const SharedBytes& response) {
  for (const SharedWatches::Progress& progress : std::exchange(progress_, {})) progress(response);
  if (!next_progress_.empty()) request_progress();
}

/// The callers of a dropped request are forgotten, because they ask again.
void UpstreamWatchStream::request_progress() {
  progress_.assign(next_progress_.begin(), next_progress_.end());
  next_progress_.clear();
  progress_requested_ = shared_watches_.clock_.now();
  pb::WatchRequest request;
  request.mutable_progress_request();
  send(request);
}

void UpstreamWatchStream::on_message(SharedBytes message) {
  WatchUpdate update;
  if (closing_ || !read_update(std::move(message), update)) return;
  if (update.created) return acknowledged(update);
  // The watch ID -1 marks the response to a progress request, which concerns the whole stream.
  if (update.id == -1) return report_progress(update.bytes);
  const auto it = upstream_watches_.find(update.id);
  if (it == upstream_watches_.end()) return;  // the proxy has canceled this watch
  const std::shared_ptr<UpstreamWatch> upstream_watch = it->second;
  if (!update.canceled) return shared_watches_.on_update(upstream_watch, update);
  upstream_watches_.erase(it);
  // A compacted watch must be canceled explicitly. Otherwise the member sends no more progress
  // notifications on this stream.
  if (update.compact_revision > 0) cancel_id(update.id);
  shared_watches_.canceled(upstream_watch, update);
  close_if_idle();
}

/// The cluster acknowledges watches in the order in which they were requested.
void UpstreamWatchStream::acknowledged(const WatchUpdate& update) {
  if (created_.empty()) return;
  const std::shared_ptr<UpstreamWatch> upstream_watch = created_.front();
  created_.pop_front();
  if (update.canceled) {
    shared_watches_.refused(upstream_watch, update);
  } else if (upstream_watch->closed) {
    cancel_id(update.id);
  } else {
    upstream_watch->id = update.id;
    upstream_watch->open = true;
    upstream_watches_.emplace(update.id, upstream_watch);
    shared_watches_.created(upstream_watch, update);
  }
  close_if_idle();
}

void UpstreamWatchStream::close_if_idle() {
  if (closing_ || !created_.empty() || !upstream_watches_.empty()) return;
  close();
  shared_watches_.upstream_streams_.erase(metadata_);
}

void UpstreamWatchStream::close() {
  closing_ = true;
  created_.clear();
  upstream_watches_.clear();
  progress_.clear();
  next_progress_.clear();
  if (stream_) std::exchange(stream_, {}).cancel();  // breaks the reference cycle
}

void UpstreamWatchStream::on_done(const Error& status, const net::Metadata&) { broke(status); }

void UpstreamWatchStream::broke(const Error& why) {
  if (std::exchange(closing_, true)) return;
  const auto self = shared_from_this();
  std::vector<std::shared_ptr<UpstreamWatch>> upstream_watches(created_.begin(), created_.end());
  for (const auto& [id, upstream_watch] : upstream_watches_)
    upstream_watches.push_back(upstream_watch);
  created_.clear();
  upstream_watches_.clear();
  progress_.clear();
  next_progress_.clear();
  shared_watches_.broken(self, upstream_watches, why);
}

}  // namespace truss::proxy
