#include "write/base_backup_uploader.h"

#include "truss/common/log_text.h"
#include "write/base_backup.h"
#include "write/lineage.h"

// `thread_` runs either an upload or a check for lost objects. While `busy_` is set, that thread
// owns the base backup's state.
namespace truss::archive {
namespace {

/// The stored objects are checked after this many --every periods, or after kLongestUnchecked.
constexpr int kPeriodsPerPresenceCheck = 24;
constexpr Duration kLongestUnchecked = std::chrono::seconds(30);
/// Only every third call of reason_for_base_backup() reads the store to look for an operator's
/// request.
constexpr std::uint64_t kTicksPerRequestCheck = 3;
/// Changes of authentication cause at most one base backup in this many --every periods.
constexpr int kPeriodsPerAccessBackup = 12;
constexpr Duration kLongestBackoff = std::chrono::minutes(10);

/// Beyond this many bytes of changes, a new base backup saves enough restore time to justify its
/// space.
std::uint64_t max_changed_bytes(const ObjectHeader& base_backup) {
  return std::max<std::uint64_t>(8 * base_backup.db_bytes, 1 << 30);
}

}  // namespace

std::string why_not_restorable(const Catalog& catalog, const ObjectId& end) {
  for (const Span& span : catalog.spans) {
    if (span.end.id.timeline == end.timeline && span.end.id >= end) return "";
  }
  return catalog.problems.empty() ? "no base leads to " + end.name() : catalog.problems.back().what;
}

bool has_vanished(const Catalog& catalog, const ObjectId& newest) {
  return std::ranges::none_of(catalog.timelines, [&](const Timeline& timeline) {
    return !timeline.base_backups.empty() ||
           (!timeline.segments.empty() &&
            ObjectId{timeline.number, timeline.segments.front().first} <=
                ObjectId{newest.timeline, newest.number});
  });
}

void BaseBackupUploader::cancel() {
  canceled_ = true;
  thread_.join();
  canceled_ = false;
}

void BaseBackupUploader::reset(std::optional<ObjectHeader> newest, BaseBackupTimes earlier) {
  cancel();
  earlier_ = std::move(earlier);
  missing_reason_ = "the timeline had no base";
  backoff_ = {};
  not_before_ = {};
  set_newest(std::move(newest));
}

void BaseBackupUploader::set_newest(std::optional<ObjectHeader> base_backup) {
  newest_ = std::move(base_backup);
  constexpr Time::duration kLongestAge = std::chrono::hours(24 * 3650);
  context_.monitor.on_base_backup(
      newest_ ? std::optional<Duration>(std::clamp(context_.steady_now() - newest_->steady_time,
                                                   Time::duration(0), kLongestAge))
              : std::nullopt);
}

std::string BaseBackupUploader::reason_for_base_backup(const ObjectHeader& end) {
  if (busy_ || vanished_ || context_.now() < not_before_) return "";
  if (!newest_) return missing_reason_;
  if (newest_->access != end.access && context_.now() >= next_for_access_) {
    next_for_access_ = context_.now() + kPeriodsPerAccessBackup * context_.options.every;
    return "users or roles changed";
  }
  // The wall clock also counts the time in which no archiver ran.
  const auto age = std::max(context_.steady_now() - newest_->steady_time,
                            time_now(context_.host.clock) - newest_->time);
  if (age >= std::chrono::ceil<Time::duration>(context_.options.base_backup_every))
    return "the previous base was " + age_text(age) + " old";
  const std::uint64_t changed = end.changed_bytes - newest_->changed_bytes;
  if (changed > max_changed_bytes(*newest_))
    return binary_size_text(changed) + " were written since the previous base";
  if (++ticks_ % kTicksPerRequestCheck == 0 && is_requested()) return "an operator requested it";
  return "";
}

void BaseBackupUploader::check_if_due(const ObjectId& end) {
  if (busy_ || !newest_ || context_.now() < next_check_) return;
  thread_.join();
  busy_ = true;
  // Listing a bucket is slow, so segments do not wait for it.
  thread_ = Thread("listing", [this, end] {
    const auto loss = find_loss(end);
    if (!loss && !canceled()) context_.warn("failed to check the archive: " + loss.error().message);
    if (loss && !loss->empty()) {
      missing_reason_ = *loss;
      context_.warn(missing_reason_);
      set_newest(std::nullopt);
    }
    next_check_ =
        context_.now() +
        std::min<Duration>(kPeriodsPerPresenceCheck * context_.options.every, kLongestUnchecked);
    busy_ = false;
  });
}

/// A lifecycle rule or an operator may have deleted an object, or moved the base backup to cold
/// storage.
/// Returns: why the newest base backup no longer leads to `end`, or "" if it does.
Result<std::string> BaseBackupUploader::find_loss(const ObjectId& end) {
  const ObjectId& base_backup = newest_->id;
  if (const auto header = read_header(context_.store, base_backup); !header) {
    const Code code = header.error().code;
    if (code == Code::kCorruption) {
      // A segment that is stored just as the archive vanishes hides the loss from the Appender.
      TRUSS_ASSIGN(const Catalog catalog, context_.read_catalog());
      vanished_ = has_vanished(catalog, base_backup);
    }
    if (code == Code::kCorruption || code == Code::kUnavailable || header.error().sys_errno == EIO)
      return header.error().message;
    return Unexpected(header.error());
  }
  std::uint64_t present = 0;
  TRUSS_TRY(context_.store.list_after(
      timeline_directory(base_backup.timeline), base_backup.name(), [&](const std::string& name) {
        const auto id = parse_object_name(base_backup.timeline, name);
        if (id && id->kind == ObjectKind::kSegment && id->number >= base_backup.number &&
            id->number <= end.number)
          ++present;
      }));
  if (base_backup.number + present == end.number + 1) return "";
  TRUSS_ASSIGN(const Catalog catalog, context_.read_catalog());
  return why_not_restorable(catalog, end);
}

bool BaseBackupUploader::is_requested() const {
  return context_.store.read(newest_->id.name() + std::string(kRequestSuffix), 0, 1).has_value();
}

void BaseBackupUploader::failed(const Error& error) {
  backoff_ = std::min(std::max(2 * backoff_, context_.options.every), kLongestBackoff);
  not_before_ = context_.now() + backoff_;
  context_.warn("failed to take a base backup: " + error.message + "; retrying");
}

void BaseBackupUploader::upload(std::unique_ptr<Snapshot> snapshot, ObjectHeader header,
                                const ObjectHeader& end) {
  thread_.join();
  const Duration keep = archiver_retention(context_.options.retention, end).keep;
  thin_base_backup_times(earlier_, header.steady_time - std::chrono::ceil<Time::duration>(keep));
  header.earlier_base_backups = encode_base_backup_times(earlier_);
  snapshot_ = std::move(snapshot);
  busy_ = true;
  thread_ = Thread("base", [this, base_backup = std::move(header)]() mutable {
    const auto stored = store_with_retries(base_backup);
    snapshot_.reset();
    if (stored) {
      backoff_ = {};
      pruner_.run(base_backup);
    } else if (!canceled()) {
      failed(stored.error());
    }
    busy_ = false;
  });
}

/// Fails if the destination was replaced during the upload, so that the base backup is not stored
/// there.
Result<> BaseBackupUploader::check_timeline_present(const ObjectHeader& base_backup) const {
  TRUSS_ASSIGN(const ObjectHeader first,
               read_header(context_.store, {base_backup.id.timeline, base_backup.id.number}));
  if (first.timeline_uid == base_backup.timeline_uid) return {};
  return fail(
      Code::kCorruption,
      context_.store.address() +
          " now holds a different archive: its files were replaced while snapctl was running");
}

Result<> BaseBackupUploader::store_with_retries(ObjectHeader& header) {
  const ArchiverOptions& options = context_.options;
  header.key_id = options.key.id();
  TRUSS_ASSIGN(const Fingerprint fingerprint,
               fingerprint_of(snapshot_->db(), header.revision, detail_of(header)));
  header.fingerprint = encode_fingerprint(fingerprint);
  for (Duration pause = options.every;; pause = std::min(2 * pause, kLongestBackoff)) {
    const auto size = store_base_backup(
        context_.store, snapshot_->db(), header, options.key, [&] { return canceled(); },
        [&] { return check_timeline_present(header); });
    // An earlier attempt may have succeeded although its response was lost.
    const bool present = !size && size.error().code == Code::kAlreadyExists;
    if (present) TRUSS_TRY(check_object(context_.store, header.id));
    if (size || present) {
      // Reading the header back catches a server that acknowledges an upload without storing it.
      const auto stored = read_header(context_.store, header.id);
      if (!stored && stored.error().code == Code::kCorruption) return Unexpected(stored.error());
      set_newest(header);
      earlier_.push_back({header.id, header.time, header.steady_time});
      context_.monitor.count(&Monitor::Counters::base_backups);
      context_.log("stored " + header.id.name() + " at revision " +
                   std::to_string(header.revision) + (size ? ", " + binary_size_text(*size) : ""));
      return {};
    }
    if (size.error().code == Code::kCorruption || canceled()) return Unexpected(size.error());
    context_.warn(size.error().message + "; retrying");
    pruner_.after_failed_write(header, size.error());
    for (const MonoTime until = context_.now() + pause; context_.now() < until && !canceled();)
      context_.pause(std::chrono::milliseconds(50));
  }
}

}  // namespace truss::archive
