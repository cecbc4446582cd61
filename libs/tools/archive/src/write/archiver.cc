#include "truss/archive/archiver.h"

#include <absl/strings/str_split.h>

#include <utility>

#include "format/crypto.h"
#include "write/follower.h"
#include "write/lineage.h"
#include "write/schedule.h"
#include "write/standby.h"

// The archiver's main loop. Each round finds the archive's end, chooses an endpoint, and then does
// one of four things: continue the timeline, begin a new one, stand by, or reject the cluster.
namespace truss::archive {
namespace {

/// An endpoint that responds, and how its cluster relates to the archive's end.
struct Connection {
  std::string address;
  std::unique_ptr<Source> source;
  Position position;
  std::unique_ptr<Stream> stream{};  ///< Not null if the cluster continues the archive's end.
  std::string obstacle{};            ///< Otherwise, why the timeline cannot be continued.
  bool diverged = false;             ///< See Candidate::diverged.
  bool reproduces_end = false;       ///< See Candidate::reproduces_end.
};

/// An attempt that failed after it had downloaded a snapshot, or tried to. Snapshots load the
/// cluster, so the error is repeated for a while instead of the attempt.
struct Rejection {
  Position position;
  std::string timeline_uid;
  Error error;
  Duration backoff{};
  MonoTime until;
};

class Archiver {
 public:
  explicit Archiver(Context& context)
      : context_(context),
        options_(context.options),
        state_(context),
        appender_(state_.appender),
        standby_(context),
        addresses_(absl::StrSplit(options_.from.address, ',', absl::SkipEmpty())) {}

  Result<> run() {
    if (addresses_.empty()) return fail(Code::kInvalidArgument, "--endpoints is empty");
    context_.set_steady_now(time_now(context_.host.clock));
    while (!options_.stop()) {
      fatal_ = false;
      const auto ended = round();
      if (ended) continue;
      const Error& error = ended.error();
      if (error.code == Code::kAlreadyExists) {
        context_.log("another archiver may have taken over (" + error.message +
                     "); reading the archive again");
        continue;
      }
      if (error.code == Code::kCanceled && options_.stop()) break;
      if ((fatal_ && !started_ && !appender_.has_stored()) || (options_.stop() && lost_segment_))
        return ended;
      context_.warn(error.message + (options_.stop() ? "" : "; retrying"));
      context_.pause_before_retry();
    }
    if (appender_.is_writer())
      context_.log("stopped at revision " + std::to_string(appender_.tip()->head.revision));
    return {};
  }

 private:
  Result<> round() {
    lost_segment_ = false;
    TRUSS_TRY(appender_.confirm_writer());
    if (const auto found = appender_.is_writer() ? Result<>() : find_end(); !found) {
      fatal_ = needs_operator(found.error()) || found.error().code == Code::kFailedPrecondition;
      return found;
    }
    // Every endpoint is tried before a new timeline is considered, because a single member may be a
    // learner, may lag, or may have lost its data.
    std::vector<Connection> others;
    std::vector<Error> errors;
    for (std::size_t tried = 0; tried < addresses_.size() && !options_.stop(); ++tried) {
      const std::string address = addresses_[next_address_++ % addresses_.size()];
      auto connection = connect(address);
      if (const auto allowed = connection ? check_not_rejected(*connection) : Result<>(); !allowed)
        connection = Unexpected(allowed.error());
      if (connection && connection->stream) {
        for (const Error& error : errors) context_.warn("skipped an endpoint: " + error.message);
        others.clear();
        return finish_round(use(*connection));
      }
      if (connection) {
        others.push_back(*std::move(connection));
      } else {
        errors.push_back(connection.error());
      }
    }
    std::stable_partition(others.begin(), others.end(),
                          [](const Connection& other) { return !other.diverged; });
    const bool all_responded = std::ranges::all_of(errors, is_permanent);
    for (Connection& other : others) {
      if (options_.stop()) break;
      if (other.diverged) TRUSS_TRY(raise_alert(other.obstacle));
      if (other.diverged && !all_responded && !waited_for_other_endpoints()) {
        errors.push_back({Code::kUnavailable, other.address + ": " + other.obstacle});
        continue;
      }
      const auto used = use(other);
      if (used || committed_ || used.error().code == Code::kAlreadyExists)
        return finish_round(used);
      errors.push_back(used.error());
    }
    if (options_.stop()) return {};
    ++next_address_;
    fatal_ = std::ranges::all_of(errors, is_permanent);
    Error all{errors.back().code, ""};
    for (const Error& error : errors)
      all.message += (all.message.empty() ? "" : "; ") + error.message;
    return Unexpected(all);
  }

  static bool is_permanent(const Error& error) {
    return needs_operator(error) || (error.code == Code::kFailedPrecondition &&
                                     error.message.find("--new-timeline") != std::string::npos);
  }

  Result<> finish_round(Result<> ended) {
    diverged_since_.reset();
    fatal_ = !ended && is_permanent(ended.error()) && ++permanent_failures_ >= addresses_.size();
    return ended;
  }

  /// Gives unreachable endpoints time to return, in case they still have the archived history.
  bool waited_for_other_endpoints() {
    if (!diverged_since_) diverged_since_ = context_.now();
    return context_.now() - *diverged_since_ > silence_timeout(options_.every);
  }

  /// Reads the archive, and sets the appender's tip, catalog_ and defect_.
  Result<> find_end() {
    const std::optional<Tip> before = appender_.tip();
    TRUSS_ASSIGN(catalog_, read_catalog(context_.store));
    // A directory that holds only unfinished files is left from a timeline that never began.
    while (!catalog_.timelines.empty() && catalog_.timelines.back().segments.empty() &&
           catalog_.timelines.back().bases.empty())
      catalog_.timelines.pop_back();
    for (const Problem& problem : catalog_.problems) {
      if (!problem.in_cold_storage()) context_.warn(problem.what);
    }
    defect_.clear();
    appender_.reset(std::nullopt);
    const auto& last = catalog_.last_segment;
    if (before && (!last || last->id < before->head.id)) standby_.forget();
    if (before && !last && catalog_.timelines.empty())
      defect_ = "the destination was emptied: " + before->head.id.name() + " is missing";
    TRUSS_TRY(check_encryption(last                     ? *last
                               : catalog_.spans.empty() ? Head{}
                                                        : catalog_.spans.back().base));
    if (catalog_.timelines.empty()) return {};
    TRUSS_TRY(find_defect());
    if (!last) return {};
    const auto digest = check_object(context_.store, last->id);
    if (!digest && digest.error().code != Code::kCorruption) return Unexpected(digest.error());
    if (!digest) defect_ = digest.error().message;
    const bool same = before && digest && before->digest == *digest;
    appender_.reset(Tip{*last, digest.value_or(""), same ? before->witnesses : "",
                        same ? before->anchor : decode_anchor(last->anchor)});
    return {};
  }

  /// A forgotten flag must not put secrets into the store unencrypted.
  Result<> check_encryption(const Head& head) const {
    if (head.key_id.empty() || !options_.key.id().empty()) return {};
    return fail(Code::kFailedPrecondition, context_.store.address() +
                                               " is encrypted; pass its public key with "
                                               "--encrypt-to FILE, or use another destination");
  }

  /// Sets defect_ if the archive itself rules out continuing its last timeline.
  Result<> find_defect() {
    const Timeline& timeline = catalog_.timelines.back();
    const auto& last = catalog_.last_segment;
    if (last && last->key_id != options_.key.id()) defect_ = "the encryption key has changed";
    if (last && last->writer_state == WriterState::kClosed)
      defect_ = "the previous timeline was closed";
    if (timeline.segments.empty())
      defect_ = timeline_directory(timeline.number) + " has no segment";
    const ObjectId end{timeline.number,
                       timeline.segments.empty() ? 0 : timeline.segments.back().last};
    for (const Problem& problem : catalog_.problems) {
      if (problem.id < end) continue;
      if (problem.code != Code::kCorruption && !problem.in_cold_storage())
        return fail(problem.code, problem.what);
      defect_ = problem.what;
    }
    return {};
  }

  Result<Connection> connect(const std::string& address) {
    snaptool::Endpoint endpoint = options_.from;
    endpoint.address = address;
    TRUSS_ASSIGN(auto member,
                 snaptool::connect(context_.host.files, context_.host.clock, endpoint));
    Connection out{
        address,
        std::make_unique<Source>(context_.host.clock, std::move(member), endpoint.command_timeout),
        {}};
    const auto position = out.source->position();
    if (!position) return fail(address, position.error());
    out.position = *position;
    out.obstacle = defect_.empty() ? "the archive was empty" : defect_;
    if (!appender_.tip()) return out;
    const auto resumed = resume(out);
    if (resumed && defect_.empty()) return out;
    out.stream.reset();
    if (resumed) return out;
    out.diverged = resumed.error().code == Code::kDataLoss;
    out.reproduces_end &= !out.diverged;
    seen_empty_ |= out.diverged && out.position.revision == 1;
    if (!out.diverged && resumed.error().code != Code::kOutOfRange)
      return fail(address, resumed.error());
    if (out.diverged || defect_.empty()) out.obstacle = resumed.error().message;
    return out;
  }

  Result<> resume(Connection& connection) {
    const Tip& tip = *appender_.tip();
    TRUSS_TRY(check_not_behind(tip.head, connection.position));
    if (repeated_break_) return Unexpected(*std::exchange(repeated_break_, std::nullopt));
    auto stream =
        std::make_unique<Stream>(Stream{SegmentWriter(options_.key, tip.head, tip.digest)});
    TRUSS_ASSIGN(stream->feed, Feed::resume(context_.host.clock, *connection.source, tip,
                                            options_.key, [&](const Change& change) {
                                              stream->writer.add_witness(change.records);
                                              stream->continuity.add(change);
                                              stream->key_space_checked = true;
                                            }));
    if (!tip.head.key_id.empty())
      stream->writer.note(Tag::kOverlap, ByteView(stream->writer.witnesses()));
    connection.reproduces_end = true;
    // The proof makes the member read its whole database, so a standby waits until it takes over.
    if (defect_.empty() && (appender_.is_writer() || standby_.is_vacant(tip.head)))
      TRUSS_TRY(prove(connection, *stream));
    connection.stream = std::move(stream);
    return {};
  }

  Result<> prove(Connection& connection, Stream& stream) {
    const Tip& tip = *appender_.tip();
    Rejection& failed = failed_proofs_[connection.address];
    if (failed.timeline_uid == tip_uid() && context_.now() < failed.until)
      return Unexpected(failed.error);
    stream.feed.reset();
    auto feed = Feed::prove(context_.host.clock, *connection.source, tip);
    if (!feed && feed.error().code == Code::kDataLoss)
      failed = {{}, tip_uid(), feed.error(), {}, context_.now() + silence_timeout(options_.every)};
    TRUSS_ASSIGN(stream.feed, std::move(feed));
    if (tip.anchor) stream.writer.set_anchor(*tip.anchor);
    return {};
  }

  /// Records in the archive that it no longer follows the cluster, for status, restore and drill.
  Result<> raise_alert(const std::string& reason) {
    if (!appender_.is_writer() || !defect_.empty() || !appender_.tip()->head.alert.empty())
      return {};
    context_.warn(reason);
    // The marker releases the archive, in case another archiver can still reach the right cluster.
    TRUSS_TRY(appender_.append_marker(appender_.tip()->head.id.number + 1, WriterState::kReleased,
                                      reason));
    context_.monitor.on_segment(appender_.tip()->head, std::nullopt);
    return {};
  }

  Result<> use(Connection& connection) {
    at_known_endpoints_ |= connection.stream != nullptr;

    const bool continues = connection.stream != nullptr;
    committed_ = false;
    auto used = take_role(connection);
    if (used || used.error().code == Code::kAlreadyExists) return used;
    if (used.error().code == Code::kInvalidArgument || (!continues && !committed_)) {
      reject(connection, used.error());
    } else {
      rejections_.erase(connection.address);
    }
    return used;
  }

  Result<> take_role(Connection& connection) {
    const std::optional<Tip>& tip = appender_.tip();
    if (tip && !appender_.is_writer() && !standby_.is_vacant(tip->head))
      return stand_by(connection);
    if (!connection.stream) return begin_timeline(connection);
    if (!appender_.is_writer()) {
      const bool has_base = !catalog_.spans.empty() && catalog_.spans.back().end.id == tip->head.id;
      state_.bases.reset(has_base ? std::optional(catalog_.spans.back().base) : std::nullopt);
    }
    // A hash soon after each reconnect lets a drill check the revisions on both sides of it.
    state_.next_hash = std::min(state_.next_hash, context_.now() + 2 * options_.every);
    Follower follower(context_, state_, *connection.source, *connection.stream);
    return follow(connection, follower);
  }

  Result<> stand_by(Connection& connection) {
    state_.bases.reset(std::nullopt);
    connection.stream.reset();
    if (connection.diverged) {
      TRUSS_ASSIGN(const auto snapshot, SnapshotDownload::run(context_, *connection.source));
      TRUSS_TRY(snapshot->check_key_space(*connection.source));
      TRUSS_TRY(admit(connection, *snapshot));
    }
    started_ |= !connection.diverged;
    TRUSS_ASSIGN(const auto outcome,
                 standby_.wait(appender_.tip()->head, *connection.source, connection.diverged));
    if (outcome == Standby::Outcome::kReread) return {};
    outlived_ = true;
    return not_this_cluster(
        connection,
        "another archiver is still archiving a different cluster there, and must be stopped first");
  }

  std::uint64_t next_timeline() const {
    const std::uint64_t listed = catalog_.timelines.empty() ? 0 : catalog_.timelines.back().number;
    return std::max(listed, appender_.tip() ? appender_.tip()->head.id.timeline : 0) + 1;
  }

  std::string tip_uid() const { return appender_.tip() ? appender_.tip()->head.timeline_uid : ""; }

  Unexpected not_this_cluster(const Connection& connection, const std::string& reason) const {
    return fail(Code::kFailedPrecondition,
                "the cluster at " + connection.address + " does not belong to the archive " +
                    context_.store.address() + ": " + reason + " (" + connection.obstacle +
                    "); check --endpoints and --to, or pass --new-timeline " +
                    std::to_string(next_timeline()) +
                    " to store this cluster's backups in that archive anyway");
  }

  void reject(const Connection& connection, const Error& error) {
    Rejection& known = rejections_[connection.address];
    // An empty cluster's snapshot is cheap, and the operator is probably about to restore it.
    const Duration previous = connection.position.revision == 1 ? Duration() : known.backoff;
    const Duration backoff =
        std::min<Duration>(std::max(2 * previous, options_.every), std::chrono::minutes(5));
    // A copy stays rejected, or it would take the archive when the original's archiver next pauses.
    const MonoTime until =
        std::exchange(outlived_, false) ? MonoTime::max() : context_.now() + backoff;
    known = {connection.position, tip_uid(), error, backoff, until};
  }

  Result<> check_not_rejected(const Connection& connection) {
    const auto found = rejections_.find(connection.address);
    if (found == rejections_.end()) return {};
    const Rejection& known = found->second;
    const Position& now = connection.position;
    const bool same = (!connection.stream || known.error.code == Code::kInvalidArgument) &&
                      tip_uid() == known.timeline_uid &&
                      now.cluster_id == known.position.cluster_id &&
                      now.revision >= known.position.revision;
    if (same && context_.now() < known.until) return Unexpected(known.error);
    if (!same) rejections_.erase(found);
    return {};
  }

  /// Fails unless the cluster may begin a new timeline in this archive.
  Result<> admit(const Connection& connection, Snapshot& snapshot) {
    if (appender_.is_writer()) {
      TRUSS_ASSIGN(catalog_, read_catalog(context_.store));
    }
    if (catalog_.timelines.empty() || options_.new_timeline == next_timeline()) return {};
    std::string reason = "no segment can be read, so the archived cluster is unknown";
    if (appender_.tip()) {
      // A snapshot restore restarts the raft log, but keeps the revision.
      const bool may_be_rebuilt =
          seen_empty_ && connection.diverged &&
          std::cmp_greater_equal(connection.position.committed_index, connection.position.revision);
      TRUSS_ASSIGN(
          reason,
          check_lineage(catalog_, appender_.tip()->head,
                        {snapshot.db(), connection.position.cluster_id, snapshot.revision(),
                         snapshot.marker(), connection.diverged, at_known_endpoints_, options_.key,
                         context_.site(), connection.reproduces_end, may_be_rebuilt}));
    }
    if (reason.empty()) return {};
    return not_this_cluster(connection, reason);
  }

  Result<> begin_timeline(Connection& connection) {
    Source& source = *connection.source;
    const MonoTime asked = context_.now();
    TRUSS_ASSIGN(connection.position, source.position());
    TRUSS_ASSIGN(auto snapshot, SnapshotDownload::run(context_, source));
    TRUSS_TRY(snapshot->check_key_space(source));
    TRUSS_TRY(admit(connection, *snapshot));
    TRUSS_ASSIGN(const bool snapshot_usable, open_stream(connection, *snapshot));
    TRUSS_TRY(close_timeline(connection.obstacle));
    committed_ = true;
    defect_.clear();
    state_.bases.reset(std::nullopt);
    context_.monitor.count(&Monitor::Counters::timelines);
    Follower follower(context_, state_, source, *connection.stream);
    if (snapshot_usable)
      TRUSS_TRY(follower.begin_with(std::move(snapshot), asked, connection.obstacle));
    snapshot.reset();
    return follow(connection, follower);
  }

  /// Opens the watch of a new timeline. Returns: whether the watch continues `snapshot`. It cannot
  /// if the cluster was compacted during the download, and a later snapshot then becomes the base.
  Result<bool> open_stream(Connection& connection, Snapshot& snapshot) {
    Source& source = *connection.source;
    TRUSS_ASSIGN(const Position now, source.position());
    TRUSS_TRY(check_not_behind(
        {.cluster_id = connection.position.cluster_id, .revision = snapshot.revision()}, now));
    TRUSS_ASSIGN(const bool retained, source.has(snapshot.revision()));
    const bool usable = retained && snapshot.revision() >= connection.position.revision;
    std::int64_t start = usable ? snapshot.revision() : now.revision;
    // Starting one revision earlier provides a witness before the next change arrives.
    TRUSS_ASSIGN(const bool with_witness, start > 1 ? source.has(start - 1) : Result<bool>(false));
    start -= with_witness ? 1 : 0;
    Head head{.id = {next_timeline(), 0},
              .timeline_uid = random_bytes(8),
              .cluster_id = now.cluster_id,
              .revision = start,
              .fingerprint = encode_fingerprint({{.from = start + 1}, {.from = start + 1}})};
    if (appender_.tip() && options_.new_timeline != head.id.timeline)
      succeed(head, appender_.tip()->head, connection.reproduces_end);
    connection.stream = std::make_unique<Stream>(Stream{SegmentWriter(options_.key, head, "")});
    TRUSS_ASSIGN(connection.stream->feed, Feed::begin(context_.host.clock, source, start + 1));
    // Checking again shows that the watch was opened on the history of the snapshot.
    TRUSS_ASSIGN(connection.stream->key_space_checked, snapshot.check_key_space(source));
    return usable;
  }

  /// Takes the last timeline's next name, so that no other archiver can continue that timeline.
  Result<> close_timeline(const std::string& reason) {
    if (!appender_.tip()) return {};
    const Head end = appender_.tip()->head;
    context_.warn("timeline " + std::to_string(end.id.timeline) + " ends: " + reason);
    if (end.writer_state == WriterState::kClosed) return {};
    std::uint64_t last = end.id.number;
    for (const Timeline& timeline : catalog_.timelines) {
      if (timeline.number != end.id.timeline || appender_.is_writer()) continue;
      last =
          std::max(last, timeline.segments.back().last);  // Unreadable segments may follow the tip.
    }
    return appender_.append_marker(last + 1, WriterState::kClosed, "");
  }

  Result<> follow(Connection& connection, Follower& follower) {
    const Head& head = connection.stream->writer.head();
    context_.log("following " + connection.address + " from revision " +
                 std::to_string(head.revision) + " into " +
                 join_path(context_.store.address(), timeline_directory(head.id.timeline)));
    seen_empty_ = false;
    auto ended = follower.run();
    const std::optional<Tip>& tip = appender_.tip();
    const bool in_timeline = tip && tip->head.timeline_uid == head.timeline_uid;
    lost_segment_ = !appender_.is_writer();
    at_known_endpoints_ |= in_timeline;
    if (!in_timeline)
      appender_.reset(tip);  // The new timeline has no segment, so the archive is read again.
    if (ended || (ended.error().code != Code::kDataLoss && ended.error().code != Code::kOutOfRange))
      return ended;
    // The next round normally finds the break by itself. If the same break recurs although the
    // archive's end checks out, the watch cannot get past it.
    if (std::exchange(last_break_, ended.error().message) == ended.error().message)
      repeated_break_ = ended.error();
    return ended;
  }

  Context& context_;
  const ArchiverOptions& options_;
  ArchiverState state_;
  Appender& appender_;
  Standby standby_;
  const std::vector<std::string> addresses_;
  std::size_t next_address_ = 0;

  Catalog catalog_;
  std::string defect_;  ///< Why no cluster can continue the last timeline. Empty if one can.
  std::map<std::string, Rejection> rejections_;     ///< By endpoint.
  std::map<std::string, Rejection> failed_proofs_;  ///< By endpoint.
  std::optional<MonoTime> diverged_since_;
  std::string last_break_;
  std::optional<Error> repeated_break_;
  bool at_known_endpoints_ = false;  ///< See Candidate::at_known_endpoints.
  bool seen_empty_ = false;  ///< An endpoint has been empty since the cluster was last followed.

  bool started_ = false;  ///< This archiver has stood by, so its errors are no longer fatal.
  bool fatal_ = false;    ///< Retrying cannot fix the error of this round.
  bool committed_ =
      false;  ///< This round has closed the old timeline, so no other endpoint is tried.
  bool lost_segment_ = false;  ///< This round ended with a segment that could not be stored.
  bool outlived_ = false;      ///< This round has seen the archive advance without its cluster.
  std::size_t permanent_failures_ = 0;
};

}  // namespace

Result<> run_archiver(const Host& host, Store& store, const ArchiverOptions& options,
                      Monitor& monitor) {
  TRUSS_TRY(host.scratch_file());
  Context context(host, store, options, monitor);
  return Archiver(context).run();
}

}  // namespace truss::archive
