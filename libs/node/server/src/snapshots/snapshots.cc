#include "snapshots/snapshots.h"

#include "requests/once_callback.h"
#include "snapshots/snapshot_reader.h"
#include "truss/apply/v2_keys.h"
#include "truss/common/check.h"
#include "truss/recovery/received_snapshot.h"
#include "truss/snap/snap_file.h"

namespace truss::server {
namespace {

/// Under a hard limit, the notes get a sixth of the raft log's share, which is a sixteenth of it.
std::shared_ptr<ReceivedDatabase> make_received_database(const ThisMember& member) {
  const std::uint64_t log_bytes = member.config.max_log_bytes;
  return std::make_shared<ReceivedDatabase>(
      std::min<std::uint64_t>(mvcc::ReceivedIndex::kMostBytes, log_bytes / 6),
      log_bytes != UINT64_MAX ? member.env.has_spare_memory : nullptr);
}

}  // namespace

/// `newer_root_` and `older_root_` are the consistent indexes of the last two database commits.
Snapshots::Snapshots(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      received_(make_received_database(member_)),
      newer_root_(p_.backend.committed_consistent_index()) {
  p_.backend.set_commit_listener([this](std::uint64_t consistent_index) {
    older_root_ = newer_root_;
    newer_root_ = consistent_index;
  });
}

/// The database must be committed up to the snapshot's index before the `.snap` file is written.
void Snapshots::save(raft::Snapshot snapshot) {
  p_.backend.commit([this, snapshot = std::move(snapshot)]() mutable {
    TRUSS_CHECK(snapshot.metadata.index.value() <= p_.backend.committed_consistent_index(),
                "a raft snapshot would be ahead of the database");
    raft::Snapshot kept = snapshot;
    p_.wal.save_snapshot(std::move(snapshot), [this, kept = std::move(kept)]() mutable {
      member_.logger().info("saved snapshot", {{"snapshot-index", kept.metadata.index.value()}});
      p_.raft.snapshot_saved(std::move(kept));
    });
  });
}

// --- Sending ---------------------------------------------------------------------------------

void Snapshots::send(std::vector<raft::Message> messages) {
  for (raft::Message& message : messages) {
    const raft::NodeId to = message.to;
    if (const Result<> sent = send(message); !sent) {
      member_.logger().warn("failed to send a snapshot",
                            {{"to", id_text(to)}, {"error", sent.error().message}});
      p_.raft.report_snapshot(to, false);
    }
  }
}

Result<> Snapshots::send(raft::Message& message) {
  if (member_.health.is_isolated()) {
    return fail(Code::kFailedPrecondition, "this member's data differs from the majority's");
  }
  TRUSS_ASSIGN(auto image, FileSnapshotReader::open(p_.backend));
  TRUSS_ASSIGN(const std::uint64_t index, image->consistent_index());
  const raft::SnapshotMetadata& meta = message.snapshot.metadata;
  if (index != meta.index.value()) {
    return fail(Code::kInternal, "the database is at index " + std::to_string(index) +
                                     ", but the snapshot is at index " +
                                     std::to_string(meta.index.value()));
  }
  member_.logger().info(
      "sending database snapshot",
      {{"to", id_text(message.to)}, {"snapshot-index", index}, {"bytes", image->size_bytes()}});
  member_.env.transport.send_snapshot(std::move(message), std::move(image));
  return {};
}

// --- Receiving -------------------------------------------------------------------------------

/// Validates the database first, because a snapshot that raft has accepted cannot be undone. Older
/// databases are removed on the caller's thread, so they cannot pile up behind a slow validation.
void Snapshots::receive(raft::Message message, std::string path, DoneCallback done) {
  remove_abandoned_before(message.snapshot.metadata.index);
  p_.executor.post([this, message = std::move(message), path = std::move(path),
                    done = OnceCallback<void>(std::move(done))]() mutable {
    // An offered snapshot is one that raft may yet accept, so remove_abandoned_before() keeps its
    // file. If the file has been removed already, the validation fails.
    record_offered(message);
    const bool ignored_by_raft =
        message.snapshot.metadata.index <= member_.status.committed_index();
    const auto check = [&]() -> Result<> {
      TRUSS_TRY(add_missing_v2_data(member_.env.files, path, message.snapshot));
      if (!member_.config.drop_v2_keys) TRUSS_TRY(reject_v2_keys(message.snapshot, path));
      return check_received(member_.env.files, path, message.snapshot, member_.level);
    };
    const auto valid = ignored_by_raft ? Result<>() : check();
    if (valid) {
      p_.raft.mailbox().receive_snapshot(std::move(message));
    } else {
      (void)received_->take(path);
      (void)member_.env.files.remove(path);
    }
    done(valid);
  });
}

void Snapshots::record_offered(const raft::Message& message) {
  const std::lock_guard lock(offered_mutex_);
  raft::Term& offered = offered_[message.snapshot.metadata.index];
  offered = std::max(offered, message.term);
}

/// A restart or an election between a transfer and its acceptance leaves a database behind that
/// raft will never ask for. Raft commits a snapshot's index when it accepts it, and it accepts no
/// snapshot from an earlier term. A database that still waits for its validation is superseded too.
void Snapshots::remove_abandoned_before(raft::Index newest) {
  const std::lock_guard lock(offered_mutex_);
  const raft::Term term(member_.status.term.load());
  const raft::Index committed = member_.status.committed_index();
  std::erase_if(offered_, [&](const auto& o) { return o.first <= committed || o.second < term; });
  FileSystem& files = member_.env.files;
  for (const std::string& name :
       files.list(member_.dir.snap).value_or(std::vector<std::string>())) {
    const auto index = snap::parse_snap_db_file_name(name);
    if (index && *index > committed && *index < newest && !offered_.contains(*index)) {
      (void)files.remove(join_path(member_.dir.snap, name));
    }
  }
}

void Snapshots::install(raft::Index index, Task done) {
  const std::string path = received_db_path(member_.dir.snap, index);
  auto received_index = received_->take(path);
  p_.store.install(
      path,
      [this, done = std::move(done)]() mutable {
        // Both of the committed states (roots) in a received file are the same.
        newer_root_ = p_.backend.committed_consistent_index();
        older_root_ = newer_root_;
        done();
      },
      std::move(received_index));
}

}  // namespace truss::server
