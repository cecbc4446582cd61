#include "truss/archive/archiver.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "truss/common/join.h"
#include "write/connection.h"
#include "write/schedule.h"
#include "write/succession.h"

// The archiver's main loop. A timeline is a gapless history of base backups and segments (later
// changes). The archive's end is its last segment. The "writer" is the one archiver that stores
// segments. Each round finds the end, chooses an endpoint, and then does one of four things:
// continue the timeline, begin a new one, stand by, or reject the cluster.
//
// A connection has a `stream` if its cluster continues the end. Otherwise `obstacle` says why not,
// and the connection has `diverged` if its cluster contradicts the end.
namespace truss::archive {
namespace {

/// Remembers the endpoints whose attempts failed during or after the download of a snapshot.
/// Snapshots put load on the cluster, so check() returns the same error for a while instead of
/// allowing another attempt. All arguments are borrowed. *Thread:* the archiver's.
class Rejections {
 public:
  Rejections(const Context& context, const ArchiveEnd& end) : context_(context), end_(end) {}

  /// \param for_good  the rejection lasts until the cluster or the timeline is replaced
  void add(const Connection& connection, const Error& error, bool for_good);
  void remove(const Connection& connection) { rejections_.erase(connection.address); }
  /// Repeats the error of a rejection that still applies.
  Result<> check(const Connection& connection);

 private:
  struct Rejection {
    Position position;
    std::string timeline_uid;
    Error error;
    Duration backoff{};
    MonoTime until;
  };

  const Context& context_;
  const ArchiveEnd& end_;
  std::map<std::string, Rejection> rejections_;  ///< By endpoint.
};

void Rejections::add(const Connection& connection, const Error& error, bool for_good) {
  Rejection& known = rejections_[connection.address];
  // An empty cluster's snapshot is cheap, and the operator is probably about to restore it.
  const Duration previous = connection.position.revision == 1 ? Duration() : known.backoff;
  const Duration backoff =
      std::min<Duration>(std::max(2 * previous, context_.options.every), std::chrono::minutes(5));
  const MonoTime until = for_good ? MonoTime::max() : context_.now() + backoff;
  known = {connection.position, end_.timeline_uid(), error, backoff, until};
}

Result<> Rejections::check(const Connection& connection) {
  const auto found = rejections_.find(connection.address);
  if (found == rejections_.end()) return {};
  const Rejection& known = found->second;
  const Position& now = connection.position;
  // A rejection applies only to the same cluster and timeline. If the cluster now continues the
  // timeline, only a configuration error still applies.
  const bool same = (!connection.stream || known.error.code == Code::kInvalidArgument) &&
                    end_.timeline_uid() == known.timeline_uid &&
                    now.cluster_id == known.position.cluster_id &&
                    now.revision >= known.position.revision;
  if (same && context_.now() < known.until) return Unexpected(known.error);
  if (!same) rejections_.erase(found);
  return {};
}

class Archiver {
 public:
  explicit Archiver(Context& context)
      : context_(context),
        options_(context.options),
        state_(context),
        appender_(state_.appender),
        standby_(context),
        end_(context, appender_, standby_),
        connector_(context, end_, appender_, standby_),
        rejections_(context, end_),
        succession_(context, end_, appender_),
        addresses_(absl::StrSplit(options_.from.address, ',', absl::SkipEmpty())) {}

  Result<> run() {
    if (addresses_.empty()) return fail(Code::kInvalidArgument, "--endpoints is empty");
    context_.set_steady_now(time_now(context_.host.clock));
    while (!options_.stop()) {
      fatal_ = false;
      const auto ended = round();
      if (ended) continue;
      const Error& error = ended.error();
      if (error.sys_errno == kVanishedErrno) return ended;
      if (error.code == Code::kAlreadyExists) {
        context_.log("another archiver may have taken over (" + error.message +
                     "); reading the archive again");
        continue;
      }
      if (error.code == Code::kCanceled && options_.stop()) break;
      // A permanent error ends the process only at startup. A stop reports a segment that was lost.
      if ((fatal_ && !started_ && !appender_.has_stored()) || (options_.stop() && lost_segment_))
        return ended;
      context_.warn(error.message + (options_.stop() ? "" : "; retrying"));
      context_.pause_before_retry();
    }
    // A stop leaves no time to find out what has become of the archive.
    if (appender_.destination_changed() || state_.base_backups.archive_has_vanished()) {
      return fail(Code::kDataLoss,
                  "the archive " + context_.store.address() +
                      " has vanished or was replaced, so the last revisions were not stored; put "
                      "the right volume or bucket in place and restart the archiver");
    }
    if (appender_.is_writer())
      context_.log("stopped at revision " +
                   std::to_string(appender_.last_segment()->header.revision));
    return {};
  }

 private:
  /// Runs one round, which lasts for as long as the chosen endpoint stays usable.
  Result<> round() {
    lost_segment_ = false;
    TRUSS_TRY(appender_.confirm_writer());
    if (const auto found = appender_.is_writer() ? Result<>() : end_.read(); !found) {
      fatal_ = needs_operator(found.error()) || found.error().code == Code::kFailedPrecondition;
      return found;
    }
    // Every endpoint is tried before a new timeline is considered, because a single member may be a
    // learner, may lag, or may have lost its data.
    std::vector<Connection> not_continuing;
    std::vector<Error> errors;
    for (std::size_t tried = 0; tried < addresses_.size() && !options_.stop(); ++tried) {
      const std::string address = addresses_[next_address_++ % addresses_.size()];
      auto connection = connector_.connect(address);
      succession_.seen_empty |=
          connection && connection->diverged && connection->position.revision == 1;
      if (const auto allowed = connection ? rejections_.check(*connection) : Result<>(); !allowed)
        connection = Unexpected(allowed.error());
      if (!connection && needs_operator(connection.error())) unusable_.insert(address);
      if (connection && connection->stream) {
        not_continuing.clear();
        return finish_round(address, use(*connection, errors));
      }
      if (connection) {
        not_continuing.push_back(*std::move(connection));
      } else {
        errors.push_back(connection.error());
      }
    }
    // No endpoint continues the timeline. Try those that have not diverged first.
    std::stable_partition(not_continuing.begin(), not_continuing.end(),
                          [](const Connection& other) { return !other.diverged; });
    const bool all_responded = std::ranges::all_of(errors, is_permanent);
    for (Connection& other : not_continuing) {
      if (options_.stop()) break;
      if (other.diverged) TRUSS_TRY(raise_alert(other.obstacle, true, false));
      if (other.diverged && !all_responded && !waited_for_other_endpoints()) {
        errors.push_back({Code::kUnavailable, other.address + ": " + other.obstacle});
        continue;
      }
      const auto used = use(other, errors);
      if (used || committed_ || used.error().code == Code::kAlreadyExists ||
          used.error().sys_errno == kVanishedErrno)
        return finish_round(other.address, used);
      errors.push_back(used.error());
    }
    return options_.stop() ? Result<>() : fail_round(errors);
  }

  /// Ends a round in which no endpoint could be used.
  Result<> fail_round(const std::vector<Error>& errors) {
    ++next_address_;
    fatal_ = std::ranges::all_of(errors, is_permanent);
    const Error all{errors.back().code,
                    join_words(errors, "; ", [](const Error& error) { return error.message; })};
    if (fatal_)
      TRUSS_TRY(
          raise_alert(all.message, false, std::ranges::any_of(errors, suggests_access_change)));
    return Unexpected(all);
  }

  static bool is_permanent(const Error& error) {
    return needs_operator(error) ||
           (error.sys_errno == kOtherClusterErrno && error.code == Code::kFailedPrecondition);
  }

  /// Ends a round that used `address`. The next round begins with the endpoint after it.
  Result<> finish_round(const std::string& address, Result<> ended) {
    diverged_since_.reset();
    const auto used = std::ranges::find(addresses_, address);
    next_address_ = static_cast<std::size_t>(used - addresses_.begin()) + 1;
    if (ended || !is_permanent(ended.error())) return ended;
    unusable_.insert(address);
    fatal_ =
        std::ranges::all_of(addresses_, [&](const auto& one) { return unusable_.contains(one); });
    if (fatal_)
      TRUSS_TRY(raise_alert(ended.error().message, false, suggests_access_change(ended.error())));
    return ended;
  }

  /// Returns whether the unreachable endpoints have had enough time to return. They may still have
  /// the archived history.
  bool waited_for_other_endpoints() {
    if (!diverged_since_) diverged_since_ = context_.now();
    return context_.now() - *diverged_since_ > silence_timeout(options_.every);
  }

  /// Records in the archive that it no longer follows the cluster, for status, restore and drill.
  Result<> raise_alert(const std::string& reason, bool cluster_replaced, bool access_changed) {
    if (!appender_.is_writer() || !end_.new_timeline_reason.empty() ||
        !appender_.last_segment()->header.alert.empty() ||
        appender_.last_segment()->header.writer_state == WriterState::kClosed)
      return {};
    context_.warn(reason);
    return appender_.raise_alert(reason, cluster_replaced, access_changed);
  }

  /// Calls take_role(), and records whether the endpoint is rejected.
  /// \param skipped  the errors of the endpoints that this round has already tried
  Result<> use(Connection& connection, const std::vector<Error>& skipped) {
    for (const Error& error : skipped) context_.warn("skipped an endpoint: " + error.message);
    succession_.at_known_endpoints |= connection.stream != nullptr;
    const bool continues = connection.stream != nullptr;
    committed_ = false;
    auto used = take_role(connection);
    if (used || used.error().code == Code::kAlreadyExists) return used;
    if (used.error().code == Code::kInvalidArgument || (!continues && !committed_)) {
      // A copy of the cluster stays rejected. Otherwise it would take over the archive when the
      // original's archiver pauses.
      rejections_.add(connection, used.error(), std::exchange(outlived_, false));
    } else {
      rejections_.remove(connection);
    }
    return used;
  }

  /// Stands by if another archiver writes. Otherwise continues the timeline, or begins a new one.
  Result<> take_role(Connection& connection) {
    const std::optional<ResumePoint>& last_segment = appender_.last_segment();
    if (last_segment && !appender_.is_writer() && !standby_.may_write_after(last_segment->header))
      return stand_by(connection);
    if (!connection.stream) return begin_timeline(connection);
    if (!appender_.is_writer()) {
      const bool has_base_backup = !end_.catalog.spans.empty() &&
                                   end_.catalog.spans.back().end.id == last_segment->header.id;
      state_.base_backups.reset(
          has_base_backup ? std::optional(end_.catalog.spans.back().base_backup) : std::nullopt,
          end_.catalog.base_backup_times());
    }
    // A hash soon after each reconnect lets a drill check the revisions on both sides of it.
    state_.next_hash = std::min(state_.next_hash, context_.now() + 2 * options_.every);
    Follower follower(context_, state_, *connection.source, *connection.stream);
    return follow(connection, follower);
  }

  Result<> stand_by(Connection& connection) {
    state_.base_backups.reset(std::nullopt, {});
    connection.stream.reset();
    if (connection.diverged) {
      TRUSS_ASSIGN(const auto snapshot, SnapshotDownload::run(context_, *connection.source));
      TRUSS_TRY(snapshot->check_key_space(*connection.source));
      TRUSS_TRY(succession_.admit(connection, *snapshot));
    }
    started_ |= !connection.diverged;
    if (!connection.diverged) appender_.on_other_writer();
    TRUSS_ASSIGN(const auto outcome, standby_.wait(appender_.last_segment()->header,
                                                   *connection.source, connection.diverged));
    if (outcome == Standby::Outcome::kReread) return {};
    outlived_ = true;
    return succession_.not_this_cluster(
        connection,
        "another archiver is still archiving a different cluster there, and must be stopped first");
  }

  /// Downloads a snapshot, checks that the cluster belongs to this archive, closes the old
  /// timeline, and follows the cluster with that snapshot as the first base backup.
  Result<> begin_timeline(Connection& connection) {
    Source& source = *connection.source;
    const MonoTime asked = context_.now();
    TRUSS_ASSIGN(connection.position, source.position());
    // A change after this read differs from the base backup's header, whichever the snapshot has.
    TRUSS_ASSIGN(Source::Access access, source.access());
    TRUSS_ASSIGN(auto snapshot, SnapshotDownload::run(context_, source));
    TRUSS_TRY(snapshot->check_key_space(source));
    TRUSS_TRY(succession_.admit(connection, *snapshot));
    TRUSS_TRY(source.check_serves_polls());
    const bool surplus = succession_.base_backup_is_surplus();
    TRUSS_ASSIGN(const bool snapshot_usable, succession_.open_stream(connection, *snapshot));
    TRUSS_TRY(succession_.close_timeline(connection.obstacle));
    committed_ = true;
    end_.new_timeline_reason.clear();
    state_.base_backups.reset(std::nullopt, end_.catalog.base_backup_times());
    context_.monitor.count(&Monitor::Counters::timelines);
    Follower follower(context_, state_, source, *connection.stream);
    if (snapshot_usable) {
      const std::vector<Span>& spans = end_.catalog.spans;
      follower.begin_with({std::move(snapshot), asked, std::move(access),
                           spans.empty() ? "" : spans.back().end.access, connection.obstacle,
                           surplus});
    }
    snapshot.reset();
    return follow(connection, follower);
  }

  Result<> follow(Connection& connection, Follower& follower) {
    const ObjectHeader& header = connection.stream->writer.header();
    context_.log("following " + connection.address + " from revision " +
                 std::to_string(header.revision) + " into " +
                 join_path(context_.store.address(), timeline_directory(header.id.timeline)));
    succession_.seen_empty = false;
    auto ended = follower.run();
    const std::optional<ResumePoint>& last_segment = appender_.last_segment();
    const bool in_timeline =
        last_segment && last_segment->header.timeline_uid == header.timeline_uid;
    lost_segment_ = !appender_.is_writer();
    succession_.at_known_endpoints |= in_timeline;
    if (in_timeline && last_segment->header.alert.empty()) unusable_.erase(connection.address);
    // If the new timeline has no segment, the archive is read again.
    if (!in_timeline) appender_.reset(last_segment);
    if (!ended) connector_.record_break(ended.error());
    return ended;
  }

  Context& context_;
  const ArchiverOptions& options_;
  ArchiverState state_;
  Appender& appender_;
  Standby standby_;
  ArchiveEnd end_;
  Connector connector_;
  Rejections rejections_;
  Succession succession_;
  const std::vector<std::string> addresses_;
  std::size_t next_address_ = 0;

  std::optional<MonoTime> diverged_since_;

  bool started_ = false;  ///< This archiver has stood by, so its errors are no longer fatal.
  bool fatal_ = false;    ///< Retrying cannot fix the error of this round.
  /// This round has closed the old timeline, so no other endpoint is tried.
  bool committed_ = false;
  bool lost_segment_ = false;  ///< This round ended with a segment that could not be stored.
  bool outlived_ = false;      ///< Another archiver kept writing although this cluster diverged.
  std::set<std::string> unusable_;  ///< The endpoints that have failed with a permanent error.
};

}  // namespace

Result<> run_archiver(const Host& host, Store& store, const ArchiverOptions& options,
                      Monitor& monitor) {
  TRUSS_TRY(host.scratch_file());
  Context context(host, store, options, monitor);
  return Archiver(context).run();
}

}  // namespace truss::archive
