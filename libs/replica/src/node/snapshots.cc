#include "node/snapshots.h"

#include <algorithm>
#include <utility>

#include "node/policy.h"

namespace truss::replica {
namespace {

/// For a follower that is catching up, the WAL keeps this many times `log_bytes`, plus the size of
/// the state.
constexpr std::uint64_t kHeldIntervals = 16;
constexpr std::uint64_t kLongestPauseTicks = 30 * kElectionTicks;
/// The writer of a state file checks the free space after this many bytes.
constexpr std::size_t kSpaceCheckBytes = 1 << 20;

class StateFileSource final : public cluster::SnapshotSource {
 public:
  StateFileSource(std::unique_ptr<File> file, std::uint64_t size)
      : file_(std::move(file)), size_(size) {}

  static Result<std::unique_ptr<SnapshotSource>> open(FileSystem& files, const std::string& path) {
    TRUSS_ASSIGN(auto file, files.open(path, {}));
    TRUSS_ASSIGN(const std::uint64_t size, file->size());
    return std::make_unique<StateFileSource>(std::move(file), size);
  }

  std::uint64_t size_bytes() const override { return size_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return file_->pread(into, offset);
  }

 private:
  const std::unique_ptr<File> file_;
  const std::uint64_t size_;
};

Result<snap::StateHeader> header_of(const raft::Snapshot& snapshot) {
  if (auto header = snap::decode_state_header(snapshot.data.view())) return *std::move(header);
  return fail(Code::kCorruption, "the snapshot at index " +
                                     std::to_string(snapshot.metadata.index.value()) +
                                     " is not that of a replica::Node");
}

Unexpected stopping() { return fail(Code::kCanceled, "the node is stopping"); }

}  // namespace

Result<> Snapshots::check_start(const raft::Snapshot& snapshot) const {
  TRUSS_ASSIGN(const snap::StateHeader header, header_of(snapshot));
  if (header.last_command <= last_command_) return {};
  const raft::Index index = snapshot.metadata.index;
  Result<> intact = snap::verify_state_file(node_.files, node_.options.dir, index);
  if (intact || intact.error().code != Code::kNotFound) return intact;
  if (!header.durable)
    return fail(Code::kCorruption, snap::state_file_path(node_.options.dir, index) + " is missing");
  return fail(Code::kCorruption, "the state machine has lost data, because its durable index is " +
                                     std::to_string(last_command_.value()) +
                                     " after it had reached " +
                                     std::to_string(header.last_command.value()));
}

Result<Membership> Snapshots::restore(const raft::Snapshot& snapshot) {
  const raft::Index index = snapshot.metadata.index;
  TRUSS_ASSIGN(const snap::StateHeader header, header_of(snapshot));
  std::optional<Membership> members = decode_membership(header.members);
  if (!members) return log_.lost("the members in the snapshot cannot be read");
  const auto file = node_.files.stat(snap::state_file_path(node_.options.dir, index));
  schedule_.note_attempt(SnapshotSchedule::Outcome::kSaved,
                         file && !header.durable ? file->size : 0);
  milestones_ = {{index, logged_bytes_}};
  if (header.last_command <= last_command_) {
    applies_.add({}, {}, index);
    return *std::move(members);
  }
  TRUSS_ASSIGN(auto reader, snap::StateReader::open(node_.files, node_.options.dir, index));
  last_command_ = header.last_command;
  applies_.add_task(
      [this, reader = std::move(reader), header, index](StateMachine& state) mutable {
        return restore_state(state, reader, header, index);
      },
      index);
  return *std::move(members);
}

/// Thread: apply. A state machine that ignores an error of the source must not go on either.
Result<> Snapshots::restore_state(StateMachine& state, snap::StateReader& reader,
                                  const snap::StateHeader& header, raft::Index index) {
  Result<ByteView> piece;
  const Source source = [&] {
    if (piece) piece = canceled_ ? stopping() : reader.next();
    return piece;
  };
  Result<> restored = state.restore(source, header.last_command);
  if (!piece) restored = Unexpected(piece.error());
  if (!restored) return fail("the state machine failed to restore a snapshot", restored.error());
  TRUSS_ASSIGN(const raft::Index durable, state.durable_index());
  if (header.durable && durable >= header.last_command)
    node_.raft_executor->post([this, index] { covered_ = std::max(covered_, index); });
  return {};
}

void Snapshots::note_entry(const raft::Entry& entry) {
  schedule_.note_entry(weight_of(entry));
  logged_bytes_ += weight_of(entry);
}

bool Snapshots::note_command(raft::Index index) {
  if (index <= last_command_) return false;
  last_command_ = index;
  return true;
}

void Snapshots::request(raft::Message message) {
  transfers_[message.to].request = std::move(message);
}

void Snapshots::on_sent(raft::NodeId to, bool delivered) {
  const auto found = transfers_.find(to);
  if (found == transfers_.end()) return;
  found->second.sending = false;
  if (!delivered) return postpone(found->second);
  if (!found->second.request) transfers_.erase(found);
}

void Snapshots::postpone(Transfer& transfer) const {
  transfer.pause_ticks = std::clamp<std::uint64_t>(2 * transfer.pause_ticks, 2, kLongestPauseTicks);
  transfer.not_before = node_.ticks + transfer.pause_ticks;
}

bool Snapshots::is_due(const Transfer& transfer) const {
  return transfer.request && !transfer.sending && node_.ticks >= transfer.not_before;
}

bool Snapshots::blocks_follower() const {
  return capture_queued_ &&
         std::ranges::any_of(transfers_, [this](const auto& t) { return is_due(t.second); });
}

void Snapshots::advance() {
  if (busy_) return;
  std::erase_if(transfers_, [this](const auto& transfer) {
    const Transfer& t = transfer.second;
    const bool forgotten =
        !t.request && !t.sending && node_.ticks > t.not_before + kLongestPauseTicks;
    return forgotten || node_.membership.find(transfer.first) == nullptr;
  });
  if (std::ranges::any_of(transfers_, [this](const auto& t) { return is_due(t.second); })) {
    raft::Snapshot stored = log_.snapshot();
    return suits_requests(stored) ? send_stored(std::move(stored)) : capture(true);
  }
  if (schedule_.due()) return capture(false);
  if (transfers_.empty()) remove_covered_files();
}

bool Snapshots::suits_requests(const raft::Snapshot& snapshot) const {
  const raft::Index index = snapshot.metadata.index;
  return index + 1 >= log_.entries().first_index() &&
         exists(node_.files, snap::state_file_path(node_.options.dir, index)) &&
         std::ranges::all_of(transfers_, [&](const auto& transfer) {
           return !is_due(transfer.second) || lists(snapshot, transfer.first);
         });
}

/// The receiver would reject a corrupt file at every attempt.
void Snapshots::send_stored(raft::Snapshot snapshot) {
  busy_ = true;
  node_.snapshot_executor->post([this, snapshot = std::move(snapshot)] {
    node_.raft_executor->post([this, snapshot, intact = verify_file(snapshot.metadata.index)] {
      if (canceled_) return;
      busy_ = false;
      if (intact) return send_to_waiting(snapshot);
      node_.logger.warn("cannot send the stored snapshot", {{"error", intact.error().message}});
      for (auto& [id, transfer] : transfers_) postpone(transfer);
    });
  });
}

Result<> Snapshots::verify_file(raft::Index index) const {
  Result<> intact = snap::verify_state_file(node_.files, node_.options.dir, index, &canceled_);
  if (!intact && (intact.error().code == Code::kCorruption || intact.error().sys_errno == EIO))
    (void)node_.files.remove(snap::state_file_path(node_.options.dir, index));
  return intact;
}

void Snapshots::capture(bool with_file) {
  busy_ = true;
  schedule_.note_attempt(SnapshotSchedule::Outcome::kSaved, 0);
  Capture capture{loop_.handed_over(),
                  {last_command_, false, encode_membership(node_.membership)},
                  with_file,
                  logged_bytes_};
  capture_queued_ = true;
  applies_.add_task([this, capture = std::move(capture)](StateMachine& state) mutable {
    capture_queued_ = false;
    return capture_state(state, std::move(capture));
  });
}

/// Thread: apply.
Result<> Snapshots::capture_state(StateMachine& state, Capture capture) {
  TRUSS_ASSIGN(const raft::Index durable, state.durable_index());
  if (durable > capture.metadata.index) {
    return fail(Code::kFailedPrecondition,
                "the state machine's durable index is " + std::to_string(durable.value()) +
                    ", but it has no such command; return the Command::index that it has stored");
  }
  capture.header.durable = durable >= capture.header.last_command;
  capture.with_file |= !capture.header.durable;
  Result<SnapshotWriter> writer = capture.with_file ? state.snapshot() : nullptr;
  node_.snapshot_executor->post(
      [this, capture = std::move(capture), writer = std::move(writer)]() mutable {
        if (!writer) {
          capture.file_bytes = Unexpected(writer.error());
        } else if (capture.with_file) {
          capture.file_bytes = write_file(*std::move(writer), capture.metadata.index);
        }
        node_.raft_executor->post([this, capture = std::move(capture)] { finish(capture); });
      });
  return {};
}

/// Thread: snapshot. An error of the sink counts even if the writer ignores it.
Result<std::uint64_t> Snapshots::write_file(SnapshotWriter writer, raft::Index index) const {
  if (!writer) return fail(Code::kInvalidArgument, "StateMachine::snapshot() returned no writer");
  (void)verify_file(index);  // An existing file would take the place of the new one.
  TRUSS_ASSIGN(auto file, snap::StateWriter::create(node_.files, node_.options.dir, index));
  std::uint64_t checked_until = 0;
  const auto write = [&](ByteView piece) -> Result<> {
    if (canceled_) return stopping();
    if (file.size_bytes() + piece.size() > checked_until) {
      TRUSS_TRY(node_.space.for_snapshot(piece.size() + kSpaceCheckBytes));
      checked_until = file.size_bytes() + piece.size() + kSpaceCheckBytes;
    }
    return file.write(piece);
  };
  Result<> written;
  TRUSS_TRY(writer([&](ByteView piece) { return written ? written = write(piece) : written; }));
  TRUSS_TRY(std::move(written));
  TRUSS_TRY(file.finish());
  return file.size_bytes();
}

void Snapshots::finish(const Capture& capture) {
  if (canceled_) return;
  busy_ = false;
  node_.wake();
  const raft::Snapshot snapshot{SharedBytes::copy(snap::encode_state_header(capture.header)),
                                capture.metadata};
  if (const Result<> stored = store(snapshot, capture); !stored) {
    node_.logger.warn("failed to take a snapshot; the log is kept until the next attempt",
                      {{"error", stored.error().message}});
    for (auto& [id, transfer] : transfers_) postpone(transfer);
  } else if (capture.with_file) {
    send_to_waiting(snapshot);
  }
}

Result<> Snapshots::store(const raft::Snapshot& snapshot, const Capture& capture) {
  TRUSS_ASSIGN(const std::uint64_t bytes, Result<std::uint64_t>(capture.file_bytes));
  const raft::Index index = snapshot.metadata.index;
  const raft::Index previous = log_.snapshot().metadata.index;
  if (capture.with_file) file_bytes_ = bytes;
  if (!capture.header.durable) schedule_.note_size(bytes);
  // Otherwise, nothing has happened since the last snapshot, or the leader has sent a newer one.
  if (index > previous) {
    const raft::Index keep_after = std::min(previous, needed_by_followers(index));
    TRUSS_TRY(log_.add_snapshot(snapshot, keep_after));
    log_.entries().drop_through(keep_after);
    milestones_.push_back({index, capture.logged_bytes});
  }
  if (header_of(log_.snapshot())->durable && capture.header.durable)
    covered_ = std::max(covered_, index);
  return {};
}

/// Returns the index after which the followers that respond still need the log, within its limit.
raft::Index Snapshots::needed_by_followers(raft::Index newest) {
  const std::uint64_t limit = kHeldIntervals * node_.options.log_bytes + file_bytes_;
  const raft::Index oldest = log_.entries().first_index() - 1;
  while (milestones_.size() > 1 && (milestones_[1].index <= oldest ||
                                    logged_bytes_ - milestones_.front().logged_bytes > limit)) {
    milestones_.pop_front();
  }
  const raft::Index floor = std::max(oldest, milestones_.front().index);
  raft::Index needed = newest;
  for (const raft::PeerStatus& peer : loop_.node().status().peers) {
    const raft::Progress& progress = peer.progress;
    const bool receiving = progress.state == raft::ProgressState::kSnapshot;
    if (progress.id == node_.self.id || (!receiving && progress.silent_ticks > kLongestPauseTicks))
      continue;
    const raft::Index has =
        progress.state == raft::ProgressState::kReplicate ? progress.match : progress.next - 1;
    if (receiving || has >= floor) needed = std::min(needed, std::max(has, floor));
  }
  return needed;
}

/// Raft has asked for an older snapshot, but accepts the response to any newer one.
void Snapshots::send_to_waiting(const raft::Snapshot& snapshot) {
  const std::string path = snap::state_file_path(node_.options.dir, snapshot.metadata.index);
  for (auto& [id, transfer] : transfers_) {
    if (!is_due(transfer) || !lists(snapshot, id) ||
        snapshot.metadata.index < transfer.request->snapshot.metadata.index) {
      continue;
    }
    auto file = StateFileSource::open(node_.files, path);
    if (!file) {
      node_.logger.warn("cannot send a snapshot", {{"error", file.error().message}});
      postpone(transfer);
      continue;
    }
    raft::Message message = *std::exchange(transfer.request, std::nullopt);
    message.snapshot = snapshot;
    transfer.sending = true;
    send_(std::move(message), *std::move(file));
  }
}

void Snapshots::remove_covered_files() {
  if (covered_ == raft::Index()) return;
  const Result<> removed = log_.snapshot_files().release_databases(std::exchange(covered_, {}) + 1);
  if (!removed)
    node_.logger.warn("failed to purge old files", {{"error", removed.error().message}});
}

}  // namespace truss::replica
