// The steps of a delivery:
// 1. ask() requests the number of bytes that the peer already has.
// 2. If the peer responds with a number, go_on() posts the rest in chunks. Any other response means
//    that the peer lacks this protocol, and post_whole() sends etcd's plain POST.
// 3. posted() handles the response. After an interruption of a chunked transfer, broke_off()
//    returns to step 1 with a backoff, until there has been no progress for `snapshot_patience`.
// 4. end() releases the source and reports the result to raft.

#include "snapshot_delivery.h"

#include <algorithm>
#include <utility>

#include "truss/peer/request_header.h"
#include "truss/peer/snapshot_chunks.h"
#include "truss/peer/snapshot_envelope.h"
#include "truss/peer/text.h"

namespace truss::peer {
namespace {

constexpr Duration kLongestPause = std::chrono::seconds(5);

/// The source of a snapshot whose message holds all of its data.
class NoDatabase final : public SnapshotSource {
 public:
  std::uint64_t size_bytes() const override { return 0; }
  Result<std::size_t> read_at(std::uint64_t, std::span<char>) override { return 0; }
};

/// Returns the number of bytes that a Truss member reports having, or nullopt for any other
/// response.
std::optional<std::uint64_t> bytes_kept_by_peer(const Result<net::HttpResponse>& answer) {
  if (!answer || answer->status != 200) return std::nullopt;
  return parse_decimal(answer->body);
}

std::string why(const Result<net::HttpResponse>& answer) {
  if (!answer) return answer.error().message;
  return "the peer returned HTTP status " + std::to_string(answer->status) + ": " +
         answer->body.substr(0, 200);
}

/// Whether the transfer was interrupted rather than rejected, so that it can be resumed. The peer
/// sends 409 to request a resumption, and 503 while it validates the database.
bool is_resumable(const Result<net::HttpResponse>& answer) {
  if (answer) return answer->status == 409 || answer->status == 503;
  const Code code = answer.error().code;
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded;
}

}  // namespace

SnapshotDelivery::SnapshotDelivery(std::shared_ptr<Context> context, Receiver to,
                                   raft::Message message, std::unique_ptr<SnapshotSource> db)
    : context_(std::move(context)),
      to_(std::move(to)),
      message_(std::move(message)),
      image_(static_cast<std::uint64_t>(context_->clock.wall().time_since_epoch().count())),
      source_(db ? std::move(db) : std::make_unique<NoDatabase>()),
      size_bytes_(source_->size_bytes()),
      tally_(to_.activity->shared_counts(), &LinkCounts::snapshots_sent, context_->clock) {}

void SnapshotDelivery::start() {
  context_->logger.info("sending database snapshot",
                        {{"snapshot-index", message_.snapshot.metadata.index.value()},
                         {"remote-peer-id", id_text(to_.id.value())}});
  ask();
}

void SnapshotDelivery::cancel() {
  if (over_) return;
  exchange_.cancel();
  end(false);
}

void SnapshotDelivery::ask() {
  url_ = to_.urls->current();
  // Without a database, a peer that has nothing would appear to have everything.
  if (size_bytes_ == 0) return post_whole();
  net::HttpCall call;
  call.url = url_ + kSnapshotChunksPath + "?image=" + id_text(image_);
  call.headers = raft_headers(context_->identity, std::nullopt);
  call.times.connect = context_->options.dial_timeout;
  call.times.whole = context_->options.snapshot_stall_timeout;
  call.max_response_bytes = 64u << 10;
  exchange_ = context_->requests->fetch(
      std::move(call),
      on_thread(*context_, shared_from_this(),
                [](SnapshotDelivery& self, const Answer& answer) { self.answered(answer); }));
}

void SnapshotDelivery::answered(const Answer& answer) {
  if (over_) return;
  if (const auto kept = bytes_kept_by_peer(answer)) return go_on(*kept);
  // `by_chunks_` means that the peer has returned a number before, so it supports chunks.
  if (by_chunks_) {
    return is_resumable(answer) && !is_stuck() ? broke_off(why(answer)) : failed(why(answer));
  }
  const Code code = answer ? Code::kOk : answer.error().code;
  const bool reached = code != Code::kUnavailable && code != Code::kDeadlineExceeded;
  return reached ? post_whole() : failed(why(answer));
}

/// Continues after the peer has reported that it has the first `kept` bytes of the database.
void SnapshotDelivery::go_on(std::uint64_t kept) {
  by_chunks_ = true;
  if (kept > kept_) {
    stuck_since_.reset();
    pause_ = {};
  } else if (is_stuck()) {
    return failed("the transfer made no progress despite repeated retries");
  }
  kept_ = kept;
  // The peer has everything; only its response was lost.
  if (kept >= size_bytes_) return end(true);
  if (!source_) return failed("the transfer was interrupted after its last byte had been sent");
  if (kept > 0) {
    context_->logger.info("resuming an interrupted database snapshot transfer",
                          {{"remote-peer-id", id_text(to_.id.value())},
                           {"kept-bytes", kept},
                           {"bytes", size_bytes_}});
  }
  post_chunks(kept);
}

void SnapshotDelivery::post_whole() {
  const auto encode = [message = message_, form = context_->identity.form] {
    std::string envelope;
    write_snapshot_envelope(message, form, envelope);
    return SharedBytes::copy(envelope);
  };
  const auto send =
      on_thread(*context_, shared_from_this(), [](SnapshotDelivery& self, SharedBytes envelope) {
        if (!self.over_)
          self.post("/raft/snapshot", SnapshotUpload::Form::kWhole, std::move(envelope), 0);
      });
  if (size_bytes_ > 0) return send(encode());
  // This message holds the whole state, and copying it here would delay heartbeats.
  context_->bulk.post([encode, send] { send(encode()); });
}

void SnapshotDelivery::post_chunks(std::uint64_t offset) {
  std::string head;
  write_snapshot_head({image_, size_bytes_, offset, message_}, context_->identity.form, head);
  post(kSnapshotChunksPath, SnapshotUpload::Form::kChunks, SharedBytes::copy(head), offset);
}

void SnapshotDelivery::post(const std::string& path, SnapshotUpload::Form form, SharedBytes before,
                            std::uint64_t offset) {
  net::HttpCall call;
  call.method = "POST";
  call.url = url_ + path;
  call.headers = raft_headers(context_->identity, std::nullopt);
  call.headers.emplace_back("Content-Type", "application/octet-stream");
  call.times.connect = context_->options.dial_timeout;
  call.times.write = context_->options.snapshot_stall_timeout;
  call.times.response = context_->options.snapshot_answer_timeout;
  call.max_response_bytes = 64u << 10;
  upload_ = std::make_shared<SnapshotUpload>(context_, source_, form, std::move(before), offset);
  exchange_ = context_->uploads->upload(
      std::move(call), upload_,
      on_thread(*context_, shared_from_this(),
                [](SnapshotDelivery& self, const Answer& answer) { self.posted(answer); }));
  upload_->start(exchange_, on_thread(*context_, shared_from_this(),
                                      [sent = std::weak_ptr(upload_)](SnapshotDelivery& self) {
                                        self.release_source_later(sent);
                                      }));
}

/// The receiver may take minutes to sync and verify the database, or its disk may hang. Meanwhile,
/// the source, which is a fixed view of the database, would keep this member from reusing pages.
/// The source is kept only for a few seconds after the upload, in case the last bytes are lost.
void SnapshotDelivery::release_source_later(const std::weak_ptr<SnapshotUpload>& sent) {
  const MonoTime when = context_->now() + context_->options.snapshot_stall_timeout / 6;
  context_->thread.post_at(when, [weak = weak_from_this(), sent] {
    const auto self = weak.lock();
    if (!self || !self->upload_ || self->upload_ != sent.lock()) return;
    self->upload_->close([source = std::move(self->source_)]() mutable { source.reset(); });
  });
}

void SnapshotDelivery::posted(const Answer& answer) {
  if (over_) return;
  if (answer && answer->status == 204) return end(true);
  if (by_chunks_ && is_resumable(answer)) return broke_off(why(answer));
  failed(why(answer));
  if (answer && reports_removal(*answer, context_->identity)) context_->report_removed();
}

bool SnapshotDelivery::is_stuck() const {
  return stuck_since_ && context_->now() - *stuck_since_ >= context_->options.snapshot_patience;
}

void SnapshotDelivery::broke_off(const std::string& why) {
  const MonoTime now = context_->now();
  if (!stuck_since_) stuck_since_ = now;
  to_.urls->failed(url_);
  context_->logger.warn("database snapshot transfer was interrupted; retrying",
                        {{"remote-peer-id", id_text(to_.id.value())}, {"error", why}});
  if (upload_) std::exchange(upload_, nullptr)->close([] {});
  pause_ = std::min(std::max(pause_ * 2, context_->options.dial_interval), kLongestPause);
  context_->thread.post_at(now + pause_, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self && !self->over_) self->ask();
  });
}

void SnapshotDelivery::failed(const std::string& why) {
  to_.urls->failed(url_);
  to_.activity->failed("post snapshot", why);
  context_->logger.warn("failed to send database snapshot",
                        {{"remote-peer-id", id_text(to_.id.value())}, {"error", why}});
  end(false);
}

/// Releases the source before reporting the result. The source pins database pages, and raft may
/// request the next snapshot as soon as it learns that this one has ended.
void SnapshotDelivery::end(bool delivered) {
  over_ = true;
  tally_.end(delivered);
  if (delivered) {
    count(context_->snapshots_sent);
    to_.activity->works(context_->now());
    context_->logger.info("sent database snapshot", {{"remote-peer-id", id_text(to_.id.value())}});
  }
  exchange_ = {};
  Task report = [source = std::move(source_), context = context_, id = to_.id,
                 delivered]() mutable {
    source.reset();
    context->thread.post([context, id, delivered] { context->report_snapshot(id, delivered); });
  };
  if (upload_) return std::exchange(upload_, nullptr)->close(std::move(report));
  // An interrupted upload may still be releasing the source, so the report takes the same path.
  context_->bulk.post([&files = *context_->files, report = std::move(report)]() mutable {
    files.post(std::move(report));
  });
}

}  // namespace truss::peer
