#include "watch_line.h"

#include <utility>

#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

constexpr std::size_t kMostProgressWaiting = 1000;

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

void WatchLine::open() {
  shared_watches_.upstream_.open("/etcdserverpb.Watch/Watch", shared_from_this(), metadata_,
                                 [self = shared_from_this()](Result<net::ClientStream> stream) {
                                   if (!stream) return self->broke(stream.error());
                                   if (self->closing_) return stream->cancel();
                                   self->stream_ = *std::move(stream);
                                   for (SharedBytes& message : std::exchange(self->unsent_, {})) {
                                     self->stream_.send(std::move(message));
                                   }
                                 });
}

void WatchLine::send(const pb::WatchRequest& request) {
  SharedBytes message = serialize(request);
  if (!stream_) return unsent_.push_back(std::move(message));
  stream_.send(std::move(message));
}

void WatchLine::create(const std::shared_ptr<Broadcast>& source) {
  created_.push_back(source);
  send(create_request(*source));
}

void WatchLine::cancel(const std::shared_ptr<Broadcast>& source) {
  if (!source->open) return;  // when it is acknowledged
  sources_.erase(source->id);
  cancel_id(source->id);
  close_if_idle();
}

void WatchLine::cancel_id(std::int64_t id) {
  pb::WatchRequest request;
  request.mutable_cancel_request()->set_watch_id(id);
  send(request);
}

void WatchLine::ask_progress(SharedWatches::Progress progress) {
  if (progress_.size() >= kMostProgressWaiting) progress_.erase(progress_.begin());
  progress_.push_back(std::move(progress));
  pb::WatchRequest request;
  request.mutable_progress_request();
  send(request);
}

void WatchLine::on_message(SharedBytes message) {
  WatchNews news;
  if (closing_ || !read_news(std::move(message), news)) return;
  if (news.created) return acknowledged(news);
  if (news.id == -1) {
    for (const SharedWatches::Progress& progress : std::exchange(progress_, {}))
      progress(news.bytes);
    return close_if_idle();
  }
  const auto it = sources_.find(news.id);
  if (it == sources_.end()) return;  // canceled by us
  const std::shared_ptr<Broadcast> source = it->second;
  if (!news.canceled) return shared_watches_.told(source, news);
  sources_.erase(it);
  if (news.compact_revision > 0) cancel_id(news.id);  // until then the line hears of no progress
  shared_watches_.canceled(source, news);
  close_if_idle();
}

/// Watches are acknowledged in the order in which they were asked for.
void WatchLine::acknowledged(const WatchNews& news) {
  if (created_.empty()) return;
  const std::shared_ptr<Broadcast> source = created_.front();
  created_.pop_front();
  if (news.canceled) {
    shared_watches_.refused(source, news);
  } else if (source->closed) {
    cancel_id(news.id);
  } else {
    source->id = news.id;
    source->open = true;
    sources_.emplace(news.id, source);
    shared_watches_.created(source, news);
  }
  close_if_idle();
}

void WatchLine::close_if_idle() {
  if (closing_ || !created_.empty() || !sources_.empty() || !progress_.empty()) return;
  close();
  shared_watches_.lines_.erase(metadata_);
}

void WatchLine::close() {
  closing_ = true;
  created_.clear();
  sources_.clear();
  progress_.clear();
  if (stream_) std::exchange(stream_, {}).cancel();  // each keeps the other
}

void WatchLine::on_done(const Error& status, const net::Metadata&) {
  shared_watches_.upstream_.note_end(status);
  broke(status);
}

void WatchLine::broke(const Error& why) {
  if (std::exchange(closing_, true)) return;
  const auto self = shared_from_this();
  std::vector<std::shared_ptr<Broadcast>> sources(created_.begin(), created_.end());
  for (const auto& [id, source] : sources_) sources.push_back(source);
  created_.clear();
  sources_.clear();
  progress_.clear();
  shared_watches_.broken(self, sources, why);
}

}  // namespace truss::proxy
