#include "watcher.h"

#include <cstdio>
#include <utility>

#include "truss/client/error_kind.h"
#include "truss/client/server_bugs.h"

namespace truss::client {
namespace {

constexpr std::size_t kQueueBytesBeyondWindow = 1u << 20;
/// A token can expire between the read and the stream, which etcd 3.4 reports as a denied
/// permission. Only consecutive rejections are therefore final.
constexpr int kMaxWatchRejections = 3;

bool ends_watch(const Error& error) {
  if (error.code == Code::kResourceExhausted) return kind_of(error) == ErrorKind::kTooLarge;
  return error.code != Code::kOk && !is_transient(error);
}

Error watch_rejection(const std::string& reason) {
  Error error{Code::kAborted, "the member canceled the watch: " + reason};
  if (kind_of(error) == ErrorKind::kPermissionDenied) error.code = Code::kPermissionDenied;
  if (needs_login(error)) error.code = Code::kUnauthenticated;
  return error;
}

bool keeps_compacted_deletions(const std::string& version) {
  int major = 0, minor = 0, patch = 0;
  if (std::sscanf(version.c_str(), "%4d.%4d.%4d", &major, &minor, &patch) != 3) return false;
  return !omits_compacted_deletions(major, minor, patch);
}

Error compaction_error() {
  return {Code::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"};
}

}  // namespace

Watcher::Watcher(Router& router, Keys keys, WatchOptions options, bool lists)
    : router_(router),
      keys_(std::move(keys)),
      options_(options),
      lists_(lists),
      lowest_start_(options.start_revision),
      next_revision_(options.start_revision) {}

void Watcher::start() {
  router_.loop().post([self = shared_from_this()] { self->read(); });
}

Result<> Watcher::wait_until_created() {
  std::unique_lock lock(mutex_);
  router_.loop().wait(changed_, lock, router_.timeout(), [&] { return created_ || end_; });
  if (created_) return {};
  if (end_) return Unexpected(*end_);
  if (router_.loop().closed()) return client_closed();
  return router_.explain(
      {Code::kDeadlineExceeded, "no member with a leader accepted the watch in time"},
      interruption_);
}

Result<Watcher::Batch> Watcher::take(Duration timeout) {
  Loop& loop = router_.loop();
  TRUSS_TRY(loop.check_may_block());
  std::unique_lock lock(mutex_);
  loop.wait(changed_, lock, timeout, [&] { return !queue_.empty() || end_; });
  if (queue_.empty()) {
    if (end_) return Unexpected(*end_);
    if (loop.closed()) return client_closed();
    return router_.explain({Code::kDeadlineExceeded, "no change arrived before the timeout"},
                           interruption_);
  }
  Batch batch = std::move(queue_.front());
  queue_.pop_front();
  queued_bytes_ -= batch.bytes;
  if (queued_bytes_ < queue_limit() / 2 && std::exchange(full_, false))
    loop.post([self = shared_from_this()] {
      if (self->read_deferred_) self->read();
    });
  return batch;
}

std::int64_t Watcher::compact_revision() {
  if (router_.loop().is_inherited()) return 0;
  const std::lock_guard lock(mutex_);
  return compact_revision_;
}

void Watcher::cancel() {
  if (router_.loop().is_inherited()) return;
  const std::lock_guard lock(mutex_);
  end_ = Error{Code::kCanceled, "the watch was canceled"};
  queue_.clear();
  changed_.notify_all();
  router_.loop().post([self = shared_from_this()] { self->drop_stream(); });
}

void Watcher::read() {
  {
    const std::lock_guard lock(mutex_);
    read_deferred_ = full_;
    if (end_ || full_) return;
  }
  const bool listing = lists_ && next_revision_ == 0;
  pb::RangeRequest request;
  request.set_key(keys_.key);
  if (listing) request.set_range_end(keys_.range_end);
  request.set_count_only(!listing);
  router_.start({.path = kRangePath,
                 .body = encode(request),
                 .route = Route::kRepeatable,
                 .ends_with_cluster = true},
                [self = shared_from_this()](const Router::Reply& reply) { self->on_read(reply); });
}

void Watcher::on_read(const Router::Reply& reply) {
  if (const std::lock_guard lock(mutex_); end_) return;
  const auto range = decode<pb::RangeResponse>(kRangePath, reply.response);
  if (!range) return retry_after(range.error());
  const std::int64_t revision = range->header().revision();
  if (const std::int64_t seen = std::exchange(seen_revision_, revision); revision < seen) {
    lose_history({Code::kDataLoss, "the cluster was restored: its revision went back from " +
                                       std::to_string(seen) + " to " + std::to_string(revision)},
                 0);
    return read();
  }
  if (lists_ && next_revision_ == 0) {
    Batch listing{{}, true, reply.response->size()};
    for (const auto& kv : range->kvs()) listing.events.push_back({false, key_value(kv), {}});
    push(std::move(listing));
  }
  if (next_revision_ == 0) next_revision_ = revision + 1;
  lowest_start_ = std::min(lowest_start_, revision);
  if (!lists_ && next_revision_ == known_compaction_) return open_at_compaction(*reply.from);
  open(*reply.from);
}

void Watcher::open_at_compaction(Router::Target& target) {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/Status";
  target.link.call({kPath},
                   [self = shared_from_this(), &target](const Result<SharedBytes>& response) {
                     if (const std::lock_guard lock(self->mutex_); self->end_) return;
                     const auto status = decode<pb::StatusResponse>(kPath, response);
                     if (!status && is_transient(status.error()))
                       return self->retry_after(status.error());
                     if (!status || !keeps_compacted_deletions(status->version()))
                       return self->lose_history(compaction_error(), self->known_compaction_);
                     self->resuming_ = false;
                     self->open(target);
                   });
}

void Watcher::open(Router::Target& target) {
  pb::WatchRequest request;
  pb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(keys_.key);
  create.set_range_end(keys_.range_end);
  // Resuming one revision early reveals a compaction at the next revision, which can hide
  // deletions.
  const std::int64_t overlap = std::exchange(resuming_, true) ? 1 : 0;
  create.set_start_revision(std::max(lowest_start_, next_revision_ - overlap));
  create.set_prev_kv(options_.previous);
  create.set_progress_notify(true);
  net::Metadata metadata = router_.identity().metadata();
  metadata.emplace_back("hasleader", "true");
  channel_ = &target.link.acquire_watch_channel();
  stream_ = channel_->open(kWatchPath, shared_from_this(), {std::move(metadata), std::nullopt});
  stream_.send(encode(request));
  target_ = &target;
  hold_ = target.monitor.hold(stream_);
}

void Watcher::on_message(SharedBytes message) {
  if (!stream_) return;
  const auto response = decode<pb::WatchResponse>(kWatchPath, message);
  if (!response) return end(response.error());
  if (!router_.identity().check_cluster(target_->link.endpoint(), message.view()))
    return drop_stream();
  if (response->canceled() || response->compact_revision() != 0) return on_canceled(*response);
  if (response->created()) {
    rejections_ = 0;
    const std::lock_guard lock(mutex_);
    created_ = true;
    interruption_.clear();
    changed_.notify_all();
  }
  if (!response->created() || response->events_size() > 0) on_events(*response, message.size());
}

/// A response without events reports that the watch is complete up to its header's revision.
void Watcher::on_events(const pb::WatchResponse& response, std::size_t bytes) {
  Batch batch{{}, false, bytes};
  std::int64_t last = response.header().revision();
  for (const pb::Event& event : response.events()) {
    last = event.kv().mod_revision();
    if (last < next_revision_) continue;
    batch.events.push_back({event.type() == pb::Event::DELETE, key_value(event.kv()), {}});
    if (event.has_prev_kv()) batch.events.back().previous = key_value(event.prev_kv());
  }
  next_revision_ = std::max(next_revision_, last + 1);
  seen_revision_ = std::max(seen_revision_, last);
  if (batch.events.empty()) return;
  failures_ = 0;
  push(std::move(batch));
}

void Watcher::on_canceled(const pb::WatchResponse& response) {
  drop_stream();
  if (const std::int64_t revision = response.compact_revision(); revision != 0) {
    const bool is_new = std::exchange(known_compaction_, revision) != revision;
    if (!is_new || revision != next_revision_) lose_history(compaction_error(), revision);
    return;
  }
  if (++rejections_ >= kMaxWatchRejections) end(watch_rejection(response.cancel_reason()));
}

void Watcher::on_done(const Error& status, const net::Metadata&) {
  target_->monitor.release(hold_);
  target_->link.release_watch_channel(channel_);
  stream_ = {};
  // The cluster may be restored before the next stream, and then pass the same revision again.
  if (lists_) lose_history(status, 0);
  retry_after(status);
}

void Watcher::lose_history(Error why, std::int64_t compacted_at) {
  next_revision_ = 0;
  resuming_ = false;
  if (lists_) return;
  if (const std::lock_guard lock(mutex_); !end_) compact_revision_ = compacted_at;
  end(std::move(why));
}

void Watcher::retry_after(const Error& error) {
  const bool renewable = needs_login(error) && router_.identity().has_user();
  if (!renewable && ends_watch(error)) return end(error);
  if (const std::lock_guard lock(mutex_); error.code != Code::kCanceled)
    interruption_ = error.message;
  router_.loop().after(retry_pause(++failures_), [self = shared_from_this()] { self->read(); });
}

/// on_done() follows, and starts the next stream unless the watch has ended.
void Watcher::drop_stream() { std::exchange(stream_, {}).cancel(); }

void Watcher::push(Batch batch) {
  const std::lock_guard lock(mutex_);
  if (end_) return;
  queued_bytes_ += batch.bytes;
  queue_.push_back(std::move(batch));
  if (queued_bytes_ >= queue_limit()) full_ = true;
  // One large response or listing does not show that the application has stopped reading.
  if (queued_bytes_ - queue_.front().bytes >= queue_limit()) drop_stream();
  changed_.notify_all();
}

std::size_t Watcher::queue_limit() const {
  return kQueueBytesBeyondWindow + router_.stream_window_bytes();
}

void Watcher::end(Error why) {
  drop_stream();
  const std::lock_guard lock(mutex_);
  if (!end_) end_ = std::move(why);
  changed_.notify_all();
}

}  // namespace truss::client
