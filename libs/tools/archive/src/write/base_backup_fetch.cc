#include "write/base_backup_fetch.h"

#include "write/schedule.h"

// A base backup goes through these states:
// 1. `download_` is set while the snapshot is being downloaded.
// 2. `snapshot_` holds the complete snapshot, and a hash of the cluster is requested.
// 3. When the stored segments (files of changes) have reached the revisions of both, on_stored()
//    passes the snapshot to the uploader.
//
// The StateCheckpoint is renewed periodically, and when it is stale. `hash_call_` is set until the
// new hash arrives. An "audit" (`audit_`) then checks that the cluster still reproduces the old
// state checkpoint. `unobserved_` asks for an early audit, after a period in which the archiver did
// not observe the cluster.
namespace truss::archive {
namespace {

/// A state checkpoint is not renewed until this multiple of the last hash's duration has passed.
/// That pause is limited to kLongestRestPeriods times --every.
constexpr int kRestPerHash = 10;
constexpr int kLongestRestPeriods = 12;

}  // namespace

void BaseBackupFetch::use_snapshot(std::unique_ptr<Snapshot> snapshot, std::string reason,
                                   bool surplus, std::int64_t access_since) {
  prepare_header(writer_.header(), writer_.header().id.number, std::move(reason));
  header_.surplus = surplus;
  header_.access_since = access_since;
  header_.adjoins = writer_.header().adjoins;
  accept(std::move(snapshot));
}

void BaseBackupFetch::on_stored() {
  if (download_ || hash_call_ || (audit_ && !snapshot_)) return;
  const ObjectHeader& end = writer_.last();
  if (snapshot_) {
    // A base backup may omit its snapshot's newest revisions, but has the snapshot's time. The
    // segments must therefore reach the snapshot's revision.
    if (end.id.number >= header_.id.number &&
        end.revision >= std::max(snapshot_->revision(), hashed_revision_))
      state_.base_backups.upload(std::move(snapshot_), header_, end);
  } else if (std::string reason = state_.base_backups.reason_for_base_backup(end);
             !reason.empty()) {
    prepare_header(end, end.id.number + 1, std::move(reason));
    auto download = SnapshotDownload::begin(context_, source_);
    if (!download) return state_.base_backups.failed(download.error());
    download_ = *std::move(download);
  } else if (context_.now() >= state_.next_hash) {
    request_hash(true);
  } else if (context_.now() >= state_.next_audit ||
             (unobserved_ && context_.now() >= state_.next_early_audit)) {
    request_hash(true);
  }
}

void BaseBackupFetch::on_probed() {
  state_.base_backups.check_if_due(writer_.last().id);
  if (download_ || snapshot_ || hash_call_ || audit_ || context_.now() < next_renewal_) return;
  if (state_checkpoint_is_stale()) request_hash(false);
}

void BaseBackupFetch::before_stop(Duration timeout) {
  if (!state_checkpoint_is_stale()) return;
  request_hash(false);
  hash_call_->wait(timeout);
  (void)take_hash();  // Without a new hash, the next archiver begins a new timeline.
}

/// Processes responses. Returns true if a base backup or a hash now waits for the next segment.
Result<bool> BaseBackupFetch::step() {
  if (state_.base_backups.archive_has_vanished()) return vanished_archive(context_.store);
  if (const auto continued = download_ ? continue_download() : Result<>(); !continued) {
    download_.reset();
    state_.base_backups.failed(continued.error());
    // Reconnecting moves on to the next endpoint, and verifies the history again.
    const bool has_alternative = context_.options.from.address.find(',') != std::string::npos;
    if (has_alternative || continued.error().code == Code::kInvalidArgument)
      return Unexpected(continued.error());
  }
  if (audit_) TRUSS_TRY(continue_audit());
  if (!hash_call_) return false;
  const auto received = take_hash();
  if (received && !*received) return false;
  if (!received)
    context_.warn("failed to record the cluster's hash (HashKV) for `snapctl drill`: " +
                  received.error().message);
  // After a failure, the next hash is due after a tenth of the interval.
  state_.next_hash = context_.now() + context_.options.hash_every / (received ? 1 : 10);
  const Duration longest = kLongestRestPeriods * context_.options.every;
  const Duration rest = kRestPerHash * (context_.now() - hash_requested_);
  next_renewal_ = context_.now() + (received ? std::min(rest, longest) : longest);
  hash_call_.reset();
  if (audit_wanted_ || hashes_ == 1) state_.next_audit = state_.next_hash;
  if (received && audit_wanted_) begin_audit();
  return received || snapshot_ != nullptr;
}

void BaseBackupFetch::prepare_header(const ObjectHeader& end, std::uint64_t number,
                                     std::string reason) {
  context_.log("taking a base backup: " + reason);
  header_ = {.id = {end.id.timeline, number, ObjectKind::kBaseBackup},
             .timeline_uid = end.timeline_uid,
             .cluster_id = end.cluster_id,
             .revision = end.revision,
             .access = end.access,
             .changed_bytes = end.changed_bytes,
             .reason = std::move(reason)};
}

Result<> BaseBackupFetch::continue_download() {
  TRUSS_ASSIGN(auto snapshot, download_->step());
  if (!snapshot) return {};
  download_.reset();
  if (snapshot->revision() < header_.revision)
    return fail(
        Code::kAborted,
        "the member sent an outdated snapshot: it is older than the changes already received");
  TRUSS_TRY(snapshot->check_key_space(source_));
  TRUSS_TRY(feed_.check_unbroken());
  accept(std::move(snapshot));
  return {};
}

void BaseBackupFetch::accept(std::unique_ptr<Snapshot> snapshot) {
  snapshot_ = std::move(snapshot);
  snapshot_->describe(header_);
  header_.time = state_.clock.at(snapshot_->taken);
  header_.steady_time = context_.steady_now();
  header_.epoch = writer_.header().epoch;
  request_hash(true);
}

/// Whether the state checkpoint needs renewal. Its hash can be compared only until the next
/// compaction, and a long chain of revisions is slow to check.
bool BaseBackupFetch::state_checkpoint_is_stale() {
  const std::optional<StateCheckpoint>& state_checkpoint = writer_.state_checkpoint();
  const std::int64_t revision = writer_.header().revision;
  // A new hash replaces the state checkpoint only when a stored segment has reached its revision.
  if (!state_checkpoint || writer_.last().revision < hashed_revision_) return false;
  const std::int64_t compacted = state_checkpoint->hash.compact_revision;
  return revision - state_checkpoint->after > kMaxChainedRevisions / 2 ||
         state_checkpoint->after < compacted ||
         (state_checkpoint->after == compacted && revision > compacted) ||
         !source_.has(std::max<std::int64_t>(compacted, 1)).value_or(true);
}

void BaseBackupFetch::begin_audit() {
  if (!writer_.state_checkpoint()) return;
  auto proof = Proof::begin(context_.host.clock, source_, *writer_.state_checkpoint(),
                            writer_.header().revision);
  if (proof) audit_ = *std::move(proof);
}

/// An audit that cannot be completed changes nothing, because a restore normally shows as a broken
/// connection anyway. A refuted state checkpoint invalidates (withdraws) the revisions after it.
Result<> BaseBackupFetch::continue_audit() {
  const auto complete = audit_->step();
  if (complete && !*complete) return {};
  const auto audit = std::move(audit_);
  if (!audit->refuted()) return {};
  TRUSS_TRY(state_.appender.withdraw(audit->state_checkpoint().after));
  return Unexpected(complete.error());
}

void BaseBackupFetch::request_hash(bool with_audit) {
  // The first hash of a connection needs no audit, because the connection has just begun with a
  // proof.
  audit_wanted_ = (++hashes_ > 1 && with_audit) || unobserved_;
  if (std::exchange(unobserved_, false))
    state_.next_early_audit = context_.now() + context_.options.hash_every / 10;
  writer_.expect_hash();
  hash_call_ = std::make_unique<Inbox>(context_.host.clock, source_.member(),
                                       "/etcdserverpb.Maintenance/HashKV", "");
  hash_requested_ = context_.now();
}

Result<bool> BaseBackupFetch::take_hash() {
  TRUSS_ASSIGN(const auto message, hash_call_->take());
  if (!message && context_.now() < hash_requested_ + kHashTimeout) return false;
  if (!message)
    return fail(Code::kDeadlineExceeded, "the member did not respond to a HashKV request");
  TRUSS_TRY(feed_.check_unbroken());
  TRUSS_ASSIGN(const ClusterHash hash, hash_in(message->bytes.view()));
  writer_.note_hash(hash);
  hashed_revision_ = hash.revision;
  return true;
}

}  // namespace truss::archive
