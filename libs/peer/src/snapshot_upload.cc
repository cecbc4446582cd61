#include "snapshot_upload.h"

#include <algorithm>
#include <span>
#include <utility>

#include "truss/peer/snapshot_chunks.h"

namespace truss::peer {
namespace {

constexpr std::size_t kPieceBytes = 256u << 10;
constexpr std::size_t kPiecesAhead = 4;
/// A capped sender that was held up may catch up by this much.
constexpr Duration kBurst = std::chrono::milliseconds(50);

/// The `size` bytes at `offset`, as a chunk if `form` says so.
Result<SharedBytes> read_piece(SnapshotSource& source, SnapshotUpload::Form form,
                               std::uint64_t offset, std::size_t size) {
  const std::size_t prefix = form == SnapshotUpload::Form::kChunks ? kChunkPrefixBytes : 0;
  Result<std::size_t> got = 0;
  SharedBytes piece = SharedBytes::build(prefix + size, [&](char* to) {
    got = source.read_at(offset, std::span(to + prefix, size));
    if (prefix > 0) write_chunk_prefix({to + prefix, size}, to);
  });
  if (!got) return Unexpected(got.error());
  if (*got != size)
    return fail(Code::kDataLoss,
                "the database snapshot ended before the size that was announced to the peer");
  return piece;
}

}  // namespace

SnapshotUpload::SnapshotUpload(std::shared_ptr<Context> context,
                               std::shared_ptr<SnapshotSource> source, Form form,
                               SharedBytes before, std::uint64_t offset)
    : context_(std::move(context)),
      source_(std::move(source)),
      size_(source_->size_bytes()),
      form_(form),
      offset_(offset) {
  pieces_.push_back(std::move(before));
}

void SnapshotUpload::close(Task then) {
  context_->bulk.post([self = shared_from_this(), then = std::move(then)]() mutable {
    self->let_go(std::move(then));
  });
}

void SnapshotUpload::let_go(Task then) {
  context_->files->post([source = std::move(source_), then = std::move(then)]() mutable {
    source.reset();
    then();
  });
}

void SnapshotUpload::start(net::HttpExchange exchange, Task sent) {
  context_->bulk.post([self = shared_from_this(), exchange = std::move(exchange),
                       sent = std::move(sent)]() mutable {
    self->sent_ = std::move(sent);
    self->exchange_ = std::move(exchange);
    self->exchange_.body_ready();
    self->read_ahead();
  });
}

void SnapshotUpload::read_ahead() {
  const std::uint64_t left = size_ - offset_;
  if (!source_ || reading_ || left == 0 || error_.code != Code::kOk) return;
  if (pieces_.size() >= kPiecesAhead) return;
  reading_ = true;
  const std::size_t size = std::min<std::uint64_t>(left, kPieceBytes);
  context_->files->post([source = source_, form = form_, offset = offset_, size,
                         weak = weak_from_this(), &thread = context_->bulk] {
    thread.post([weak, piece = read_piece(*source, form, offset, size)]() mutable {
      if (const auto self = weak.lock()) self->have(std::move(piece));
    });
  });
  offset_ += size;
}

void SnapshotUpload::have(Result<SharedBytes> piece) {
  reading_ = false;
  if (piece) {
    pieces_.push_back(std::move(*piece));
  } else {
    error_ = piece.error();
  }
  exchange_.body_ready();
  read_ahead();
}

Result<SnapshotUpload::Pull> SnapshotUpload::pull(SharedBytes& piece) {
  if (error_.code != Code::kOk) return Unexpected(error_);
  if (!source_) return fail(Code::kCanceled, "the snapshot transfer has already ended");
  if (!exchange_) return Pull::kLater;  // start() is on its way
  if (pieces_.empty()) {
    const bool at_end = !reading_ && offset_ == size_;
    if (at_end && sent_) std::exchange(sent_, nullptr)();
    return at_end ? Pull::kEnd : Pull::kLater;
  }
  if (must_wait()) return Pull::kLater;
  piece = std::move(pieces_.front());
  pieces_.pop_front();
  read_ahead();
  return Pull::kPiece;
}

bool SnapshotUpload::must_wait() {
  const std::size_t bytes = pieces_.front().size();
  const MonoTime now = context_->now();
  const Duration wait = std::max(next_piece_ - now, Duration{});
  if (wait == Duration{}) {
    next_piece_ = std::max(next_piece_, now - kBurst) + rate_cap(bytes);
    return false;
  }
  context_->bulk.post_at(now + wait, [exchange = exchange_]() mutable { exchange.body_ready(); });
  return true;
}

/// How long the cap has the next piece wait after one of `bytes`.
Duration SnapshotUpload::rate_cap(std::size_t bytes) {
  const std::uint64_t rate = context_->options.snapshot_bytes_per_second;
  if (rate == 0) return {};
  return std::chrono::duration_cast<Duration>(
      std::chrono::duration<double>(static_cast<double>(bytes) / static_cast<double>(rate)));
}

}  // namespace truss::peer
