#include "write/appender.h"

#include "format/object.h"
#include "write/schedule.h"

// Stores segments (files of changes) under consecutive numbers. The writer is the archiver that
// stored it. Creating a name is exclusive, so kAlreadyExists means that this archiver has lost the
// archive. A store without exclusive creation is "unfenced".
namespace truss::archive {
namespace {

bool same_segment(const ObjectHeader& a, const ObjectHeader& b) {
  return a.timeline_uid == b.timeline_uid && a.revision == b.revision && a.previous == b.previous &&
         a.writer == b.writer && a.time == b.time;
}

}  // namespace

std::string unfenced_warning(const Store& store) {
  return store.address() +
         (store.remote() ? " does not honor conditional writes (If-None-Match)"
                         : " does not support file locks") +
         ", so two archivers could overwrite each other's data; run only one archiver for this "
         "archive";
}

void Appender::reset(std::optional<ResumePoint> last_segment) {
  last_segment_ = std::move(last_segment);
  set_writer(false);
}

void Appender::set_writer(bool writer) {
  is_writer_ = writer;
  context_.monitor.set_writer(writer);
}

Result<> Appender::append(ResumePoint next, ByteView bytes, const std::function<void()>& on_retry) {
  const std::string name = next.header.id.name();
  const MonoTime start = context_.now();
  for (bool retried = false;; retried = true) {
    const auto stored =
        check_last_segment().and_then([&] { return put_object(context_.store, name, bytes); });
    if (stored && retried) context_.log("writes to the archive are succeeding again");
    if (stored) break;
    const Error& error = stored.error();
    if (error.code == Code::kAlreadyExists || context_.options.stop() ||
        (!has_stored_ && needs_operator(error))) {
      set_writer(false);
      return stored;
    }
    context_.warn(error.message + "; retrying");
    if (on_retry) on_retry();
    // A suspended archiver can hold the lock of the unfinished file. Removing that file is safe,
    // because the other archiver's rename then fails.
    if (error.code == Code::kUnavailable &&
        context_.now() - start > silence_timeout(context_.options.every))
      (void)context_.store.remove(name + std::string(kUnfinishedSuffix));
    if (retried && last_segment_) pruner_.after_failed_write(last_segment_->header, error);
    context_.pause_before_retry();
  }
  last_segment_ = std::move(next);
  has_stored_ = true;
  destination_changed_ = false;
  set_writer(true);
  context_.monitor.count(&Monitor::Counters::segments);
  if (const auto tested = test_store(name, bytes); !tested)
    context_.warn("failed to check whether the archive's storage supports conditional writes: " +
                  tested.error().message);
  return {};
}

/// Appends a marker, which is a segment without records that only updates the header.
Result<> Appender::append_marker(std::uint64_t number, WriterState state, const std::string& alert,
                                 const std::function<void()>& on_retry) {
  ObjectHeader header = last_segment_->header;
  header.id.number = number;
  header.revision_before = header.revision;
  header.previous = last_segment_->digest;
  header.writer = context_.options.name;
  header.interval_ms =
      static_cast<std::uint64_t>(context_.options.every / std::chrono::milliseconds(1));
  header.writer_state = state;
  header.alert = alert;
  // The marker has no blocks, so it needs no key and keeps the last segment's key ID.
  ObjectEncoder encoder;
  TRUSS_ASSIGN(std::string bytes, encoder.begin(header, {}));
  bytes += encoder.end();
  return append(
      {header, encoder.digest(), last_segment_->revision_digests, last_segment_->state_checkpoint},
      bytes, on_retry);
}

/// Records that the revisions after `revision` must not be restored.
Result<> Appender::withdraw(std::int64_t revision) {
  last_segment_->header.withdrawn_after = revision;
  const std::string reason = withdrawal_text(last_segment_->header);
  const auto warn_pending = [&] {
    context_.warn("do not restore the revisions after " + std::to_string(revision) +
                  " in timeline " + std::to_string(last_segment_->header.id.timeline) +
                  "; they may mix two histories, and the archiver cannot withdraw them yet");
  };
  const Result<> stored = append_marker(last_segment_->header.id.number + 1, WriterState::kReleased,
                                        reason, warn_pending);
  // The warning comes last, so that a restore that follows it finds the marker. If the marker could
  // not be stored, the operator still needs the warning.
  context_.warn(reason);
  TRUSS_TRY(stored);
  context_.monitor.on_segment(last_segment_->header, std::nullopt);
  return {};
}

Result<> Appender::raise_alert(const std::string& reason, bool cluster_replaced,
                               bool access_changed) {
  if (access_changed) doubt_access(last_segment_->header);
  last_segment_->header.cluster_replaced = cluster_replaced;
  // The marker releases the archive, in case another archiver can still reach the right cluster.
  TRUSS_TRY(append_marker(last_segment_->header.id.number + 1, WriterState::kReleased, reason));
  context_.monitor.on_segment(last_segment_->header, std::nullopt);
  return {};
}

Result<> Appender::confirm_writer() {
  if (!is_writer_) return {};
  const auto unchanged = check_last_segment();
  if (!unchanged && unchanged.error().code != Code::kAlreadyExists) return unchanged;
  if (!unchanged) {
    set_writer(false);
    return {};
  }
  const auto next = context_.store.read(
      ObjectId{last_segment_->header.id.timeline, last_segment_->header.id.number + 1}.name(), 0,
      1);
  if (!next && next.error().code != Code::kNotFound) return Unexpected(next.error());
  set_writer(!next);
  return {};
}

Result<> Appender::check_last_segment() {
  if (!last_segment_ || last_segment_->digest.empty()) return {};
  const auto found = read_header(context_.store, last_segment_->header.id);
  if (found && same_segment(*found, last_segment_->header)) return {};
  if (!found && found.error().code != Code::kCorruption &&
      found.error().sys_errno != kNoBucketErrno)
    return Unexpected(found.error());
  const std::string what =
      found ? last_segment_->header.id.name() + " was replaced" : found.error().message;
  destination_changed_ = true;
  context_.monitor.count(&Monitor::Counters::destination_changes);
  context_.warn("the destination has changed unexpectedly (" + what +
                "); check that the right volume or bucket is in place");
  return fail(Code::kAlreadyExists, what);
}

Result<> Appender::test_store(const std::string& name, ByteView bytes) {
  if (tested_) return {};
  TRUSS_ASSIGN(const bool exclusive, context_.store.test_exclusive_create(name, bytes));
  tested_ = true;
  unfenced_ = !exclusive;
  if (unfenced_) context_.warn(unfenced_warning(context_.store));
  return {};
}

}  // namespace truss::archive
