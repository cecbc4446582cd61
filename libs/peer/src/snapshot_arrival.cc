#include "snapshot_arrival.h"

#include <utility>

#include "truss/peer/text.h"

/// Receives one snapshot in these steps:
/// 1. begin() accepts the raft message that precedes the database.
/// 2. queue() passes each chunk of the body to the `files` executor, and taken() runs after it.
/// 3. save() completes the file.
/// 4. hand_over() has the member validate the database, and answer() sends the HTTP response.
namespace truss::peer {
namespace {

/// Reading from the sender pauses and resumes at these amounts of queued data.
constexpr std::size_t kPauseAboveBytes = 4u << 20;
constexpr std::size_t kResumeBelowBytes = 1u << 20;
/// The buffer memory of a transfer in progress.
constexpr std::size_t kTransferBytes = 2 * snap::DbReceiver::kBlock;

std::string not_processed(const std::string& why) {
  return "failed to process raft message (" + why + ")";
}

}  // namespace

SnapshotArrival::SnapshotArrival(ImplPtr impl, net::HttpRequest request, net::HttpReply reply)
    : impl_(std::move(impl)),
      context_(*impl_->context),
      request_(std::move(request)),
      reply_(std::move(reply)) {}

bool SnapshotArrival::begin(raft::Message message) {
  message_ = std::move(message);
  kept_bytes_ += kTransferBytes;
  weigh();
  link_ = impl_->counts_of(message_->from);
  tally_.emplace(link_, &LinkCounts::snapshots_received, context_.clock);
  // After a snapshot has failed its validation, further ones are rejected for a backoff period.
  if (const auto why = context_.refusals.why_not(context_.now())) {
    refuse_with(500, not_processed(*why));
    return false;
  }
  context_.logger.info("receiving database snapshot",
                       {{"incoming-snapshot-index", message_->snapshot.metadata.index.value()},
                        {"remote-snapshot-sender-id", id_text(message_->from.value())}});
  return true;
}

void SnapshotArrival::count_head(std::size_t size) {
  kept_bytes_ += size;
  weigh();
}

/// Reports this transfer's memory to the HTTP server: the message and buffers (`kept_bytes_`), and
/// the queued chunks (`waiting_bytes_`).
void SnapshotArrival::weigh() { reply_.holds(kept_bytes_.load() + waiting_bytes_.load()); }

void SnapshotArrival::queue(ByteView piece, std::function<void(ByteView)> take) {
  const std::size_t before = waiting_bytes_.fetch_add(piece.size());
  weigh();
  if (before + piece.size() > kPauseAboveBytes && !paused_) {
    reply_.pause_body(true);
    paused_ = true;  // If this came first, taken() could resume before the pause, and never again.
  }
  context_.files->post(
      [self = shared_from_this(), take = std::move(take), bytes = SharedBytes::copy(piece)] {
        take(bytes.view());
        self->taken(bytes.size());
      });
}

void SnapshotArrival::taken(std::size_t size) {
  if (link_) count(link_->received_bytes, size);
  const std::size_t left = waiting_bytes_.fetch_sub(size) - size;
  if (left < kResumeBelowBytes && paused_.exchange(false)) reply_.pause_body(false);
}

Result<std::string> SnapshotArrival::save(std::uint64_t size_bytes,
                                          const std::function<Result<std::string>()>& finish) {
  const ScopedTime time(&context_.clock, link_ ? &link_->snapshot_syncs : nullptr);
  auto path = finish();
  if (path) {
    context_.logger.info("received and saved database snapshot",
                         {{"path", *path}, {"incoming-snapshot-size-bytes", size_bytes}});
  }
  return path;
}

void SnapshotArrival::hand_over(const std::string& path, std::function<void(bool)> outcome) {
  // Register an unknown sender first, because raft may respond to it immediately.
  impl_->run_or_post(
      [self = shared_from_this()](Transport::Impl& i) { i.meet_stranger(self->request_); });
  context_.local->receive_snapshot(
      *message_, path,
      [self = shared_from_this(), outcome = std::move(outcome)](Result<> validation) mutable {
        self->impl_->run_or_post([self, validation = std::move(validation),
                                  outcome = std::move(outcome)](Transport::Impl&) {
          self->answer(validation, outcome);
        });
      });
}

void SnapshotArrival::hand_over_message() {
  impl_->run_or_post([self = shared_from_this()](Transport::Impl& i) {
    i.meet_stranger(self->request_);
    if (i.context->sink != nullptr) i.context->sink->receive(*self->message_);
    self->answer({}, nullptr);
  });
}

void SnapshotArrival::answer(const Result<>& validation, std::function<void(bool)> outcome) {
  const bool delivered = record_verdict(validation);
  if (outcome) outcome(delivered);
  if (delivered) reply_.send(204, cluster_header(context_.identity), {});
}

/// Returns true if raft has received the snapshot. Otherwise, rejects the request.
bool SnapshotArrival::record_verdict(const Result<>& validation) {
  if (!validation) {
    context_.refusals.refused(context_.now(), validation.error().message);
    refuse_with(500, not_processed(validation.error().message));
    return false;
  }
  if (context_.stopped) {
    refuse_with(500, not_processed("the member is stopping"));
    return false;
  }
  count(context_.snapshots_received);
  context_.refusals.accepted();
  tally_->end(true);
  count(context_.received);
  return true;
}

void SnapshotArrival::refuse_with(int status, const std::string& text) {
  if (refused_.exchange(true)) return;
  context_.logger.warn("failed to receive database snapshot", {{"error", text}});
  refuse(reply_, status, text, cluster_header(context_.identity));
}

}  // namespace truss::peer
