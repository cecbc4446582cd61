// The inbox holds at most one transfer, `now_`, which passes through three stages:
// - kComing: chunks are being written, by the connection that has the latest write token (Turn).
// - kChecking: the database is complete, and the member is validating it.
// - kTaken: raft has the snapshot. The entry remains so that a sender whose response was lost
//   learns that it need not send again.

#include "truss/peer/snapshot_inbox.h"

#include <chrono>
#include <tuple>
#include <utility>

namespace truss::peer {
namespace {

/// A transfer that has been idle for this long no longer blocks transfers of older snapshots.
constexpr Duration kPrecedence = std::chrono::seconds(10);

/// Returns the key that orders snapshots: the sender's term, then the snapshot index.
auto recency(const raft::Message& m) { return std::tuple(m.term, m.snapshot.metadata.index); }

}  // namespace

/// Whether the stored transfer is that of this sender and image.
bool SnapshotInbox::is(raft::NodeId from, std::uint64_t image) const {
  return now_ && now_->head.message.from == from && now_->head.image == image;
}

Result<std::uint64_t> SnapshotInbox::kept(raft::NodeId from, std::uint64_t image) const {
  if (!is(from, image)) return 0;
  if (now_->stage == Stage::kComing) return now_->db->size_bytes();
  if (now_->stage == Stage::kTaken) return now_->head.size_bytes;
  return fail(Code::kUnavailable, "the received database is still being validated");
}

Result<SnapshotInbox::Turn> SnapshotInbox::begin(const SnapshotHead& head) {
  const bool stuck =
      now_ && now_->stage == Stage::kComing && clock_.now() - now_->used > kPrecedence;
  if (now_ && !stuck && recency(head.message) < recency(now_->head.message)) {
    return fail(Code::kFailedPrecondition, "a newer snapshot is already being received");
  }
  const bool same = is(head.message.from, head.image) && now_->head.size_bytes == head.size_bytes;
  if (!same) TRUSS_TRY(replace(head));
  // The previous connection loses its token even if the new one has the wrong offset.
  if (now_->stage == Stage::kComing) now_->turn = Turn{++turns_};
  if (now_->stage != Stage::kComing || now_->db->size_bytes() != head.offset) {
    return fail(Code::kAborted,
                "cannot resume the snapshot transfer at offset " + std::to_string(head.offset));
  }
  now_->used = clock_.now();
  return now_->turn;
}

Result<> SnapshotInbox::replace(const SnapshotHead& head) {
  now_.reset();  // delete the old file first, because two may not fit on the disk
  TRUSS_ASSIGN(auto db, open_(head.size_bytes));
  const raft::Message& message = head.message;
  db->make_resumable({message.from.value(), head.image, message.term.value(),
                      message.snapshot.metadata.index.value()});
  now_.emplace(Incoming{head, std::move(db), {}, Stage::kComing, clock_.now()});
  return {};
}

void SnapshotInbox::restore(std::unique_ptr<snap::DbReceiver> db) {
  const auto [from, image, term, index] = db->tag();
  SnapshotHead head{image, db->expected_bytes().value_or(0), 0, {}};
  head.message.from = raft::NodeId(from);
  head.message.term = raft::Term(term);
  head.message.snapshot.metadata.index = raft::Index(index);
  now_.emplace(Incoming{std::move(head), std::move(db), {}, Stage::kComing, clock_.now()});
}

void SnapshotInbox::suspend() {
  if (now_ && now_->db) now_->db->suspend();
  now_.reset();
}

Result<> SnapshotInbox::check(Turn turn) const {
  if (now_ && now_->turn == turn && now_->stage == Stage::kComing) return {};
  return fail(Code::kAborted,
              "this snapshot transfer was canceled because another transfer has started");
}

Result<> SnapshotInbox::write(Turn turn, ByteView chunk) {
  TRUSS_TRY(check(turn));
  const Result<> written = now_->db->write(chunk);
  if (!written) now_.reset();
  if (now_) now_->used = clock_.now();
  return written;
}

Result<std::string> SnapshotInbox::finish(Turn turn) {
  TRUSS_TRY(check(turn));
  if (now_->db->size_bytes() < now_->head.size_bytes) {
    return fail(Code::kAborted, "the snapshot transfer ended before the database was complete");
  }
  auto path = now_->db->finish(now_->head.message.snapshot.metadata.index);
  if (!path) {
    now_.reset();
    return path;
  }
  now_->db.reset();
  now_->stage = Stage::kChecking;
  return path;
}

void SnapshotInbox::checked(Turn turn, bool taken) {
  if (!now_ || now_->turn != turn || now_->stage != Stage::kChecking) return;
  if (!taken) return now_.reset();
  now_->stage = Stage::kTaken;
  now_->used = clock_.now();
}

void SnapshotInbox::outdate(const raft::Message& message) {
  if (now_ && recency(now_->head.message) <= recency(message)) now_.reset();
}

void SnapshotInbox::drop_unused() {
  if (now_ && now_->stage != Stage::kChecking && clock_.now() - now_->used >= keep_) now_.reset();
}

}  // namespace truss::peer
