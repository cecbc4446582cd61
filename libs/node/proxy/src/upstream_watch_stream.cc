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

pb::WatchRequest create_request(const Broadcast& source) {
  pb::WatchRequest request;
  pb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(source.terms.key);
  create.set_range_end(source.terms.range_end);
  create.set_start_revision(source.next);
  create.set_progress_notify(true);
  create.set_prev_kv(source.terms.prev_kv);
  create.set_fragment(source.terms.fragment);
  for (const int filter : source.terms.filters) {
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

/// A `source` (Broadcast) is one watch in the cluster, which several clients may share. It waits in
/// `created_` until the member acknowledges it, and then moves to `sources_` under its watch ID.
void UpstreamWatchStream::create(const std::shared_ptr<Broadcast>& source) {
  created_.push_back(source);
  send(create_request(*source));
}

void UpstreamWatchStream::cancel(const std::shared_ptr<Broadcast>& source) {
  if (!source->open) return;  // acknowledged() cancels it later
  sources_.erase(source->id);
  cancel_id(source->id);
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
  const auto it = sources_.find(update.id);
  if (it == sources_.end()) return;  // the proxy has canceled this watch
  const std::shared_ptr<Broadcast> source = it->second;
  if (!update.canceled) return shared_watches_.on_update(source, update);
  sources_.erase(it);
  // A compacted watch must be canceled explicitly. Otherwise the member sends no more progress
  // notifications on this stream.
  if (update.compact_revision > 0) cancel_id(update.id);
  shared_watches_.canceled(source, update);
  close_if_idle();
}

/// The cluster acknowledges watches in the order in which they were requested.
void UpstreamWatchStream::acknowledged(const WatchUpdate& update) {
  if (created_.empty()) return;
  const std::shared_ptr<Broadcast> source = created_.front();
  created_.pop_front();
  if (update.canceled) {
    shared_watches_.refused(source, update);
  } else if (source->closed) {
    cancel_id(update.id);
  } else {
    source->id = update.id;
    source->open = true;
    sources_.emplace(update.id, source);
    shared_watches_.created(source, update);
  }
  close_if_idle();
}

void UpstreamWatchStream::close_if_idle() {
  if (closing_ || !created_.empty() || !sources_.empty()) return;
  close();
  shared_watches_.upstream_streams_.erase(metadata_);
}

void UpstreamWatchStream::close() {
  closing_ = true;
  created_.clear();
  sources_.clear();
  progress_.clear();
  next_progress_.clear();
  if (stream_) std::exchange(stream_, {}).cancel();  // breaks the reference cycle
}

void UpstreamWatchStream::on_done(const Error& status, const net::Metadata&) { broke(status); }

void UpstreamWatchStream::broke(const Error& why) {
  if (std::exchange(closing_, true)) return;
  const auto self = shared_from_this();
  std::vector<std::shared_ptr<Broadcast>> sources(created_.begin(), created_.end());
  for (const auto& [id, source] : sources_) sources.push_back(source);
  created_.clear();
  sources_.clear();
  progress_.clear();
  next_progress_.clear();
  shared_watches_.broken(self, sources, why);
}

}  // namespace truss::proxy
