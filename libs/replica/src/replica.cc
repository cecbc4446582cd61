#include "truss/replica/replica.h"

#include <algorithm>
#include <bit>
#include <map>
#include <set>
#include <utility>

#include "log_directory.h"
#include "snapshot_schedule.h"
#include "truss/raft/codec.h"
#include "truss/raft/membership.h"

namespace truss::replica {
namespace {

/// Further reads get no response, as if a message had been lost.
constexpr std::size_t kMaxWaitingReads = 65536;

/// Adds the settings that no service should run without. They are not default values, because
/// `.raft = {.id = id}` would replace those.
Options with_safeguards(Options options) {
  raft::Config& config = options.raft;
  config.pre_vote = true;              // A node that was cut off would depose a healthy leader.
  config.check_quorum = true;          // A leader that is cut off would keep accepting proposals.
  config.step_down_on_removal = true;  // A removed leader would reject every write.
  if (config.max_size_per_message == raft::kNoLimit) config.max_size_per_message = 1 << 20;
  options.wal.sync_record = false;  // LogDirectory starts it after it has accepted the directory.
  return options;
}

Result<> validate(const Options& options) {
  const auto invalid = [](const std::string& why) {
    return fail(Code::kInvalidArgument, "replica options: " + why);
  };
  TRUSS_TRY(raft::validate(options.raft));
  if (options.raft.async_storage_writes) return invalid("async_storage_writes must be false");
  if (options.wal.limits.max_record_bytes != 0)
    return invalid(
        "wal.limits.max_record_bytes must be 0, or a large entry would prevent the next start");
  if (options.snapshot_entries == 0) return invalid("snapshot_entries must be greater than 0");
  if (options.snapshot_bytes == 0) return invalid("snapshot_bytes must be greater than 0");
  if (!options.members.empty() &&
      std::ranges::count(options.members, options.raft.id, &raft::Peer::id) != 1) {
    return invalid("members must list this node once, or be empty if it joins a running cluster");
  }
  return {};
}

Result<raft::ConfChangeV2> decode_change(const raft::Entry& entry) {
  if (entry.type == raft::EntryType::kConfChangeV2)
    return raft::decode_conf_change_v2(entry.data.view());
  TRUSS_ASSIGN(const raft::ConfChange change, raft::decode_conf_change(entry.data.view()));
  return raft::as_v2(change);
}

bool lists(const raft::Snapshot& snapshot, raft::NodeId id) {
  const raft::ConfState& members = snapshot.metadata.conf_state;
  const auto in = [id](const auto& ids) { return std::ranges::count(ids, id) > 0; };
  return in(members.voters) || in(members.learners) || in(members.voters_outgoing);
}

/// The library reads no clock, so it logs the 1st, 2nd, 4th, 8th, ... occurrence of a problem.
bool is_logged(std::uint64_t occurrence) { return std::has_single_bit(occurrence); }

}  // namespace

/// Raft always replays the entries after the snapshot, because it needs their membership changes.
/// An application with durable state receives only those after `options_.raft.applied`.
class Replica::Impl {
 public:
  Impl(FileSystem& files, Process& process, Logger& logger, const std::string& dir, Options options)
      : options_(std::move(options)), logger_(logger), log_(files, process, logger, dir) {}

  Result<> open(Random& random) {
    TRUSS_TRY(log_.open(options_));
    raft::Config config = options_.raft;
    config.applied = raft::Index();
    TRUSS_ASSIGN(node_, raft::RawNode::create(config, log_.storage(), random, logger_));
    if (options_.members.empty() || !log_.storage().hard_state().empty()) return {};
    std::ranges::sort(options_.members, {}, &raft::Peer::id);
    return node_->bootstrap(options_.members);
  }

  raft::RawNode& node() { return *node_; }

  Result<> process(Application& application) {
    if (application_ != nullptr) {
      return fail(Code::kFailedPrecondition,
                  "replica: process() was called from a callback; the running call does that work");
    }
    if (const raft::Index lost = node_->lost_index(); lost != raft::Index()) {
      return log_.lost("this node has lost its log, because it lacks entry " +
                       std::to_string(lost.value()) + ", which it had acknowledged to the leader");
    }
    application_ = &application;
    Result<> result = restore_if_behind();
    while (result && (ready_ != nullptr || node_->has_ready())) result = process_ready();
    application_ = nullptr;
    return result;
  }

 private:
  /// After an error, the next call continues with the step that has failed.
  Result<> process_ready() {
    if (ready_ == nullptr) {
      ready_ = &node_->ready();
      ready_saved_ = false;
      send(0, ready_->send_at_once);
    }
    if (!ready_saved_) TRUSS_TRY(log_.save(*ready_));
    ready_saved_ = true;
    TRUSS_TRY(restore_if_behind());
    send(ready_->send_at_once, ready_->messages.size());
    for (const raft::Entry& entry : ready_->committed_entries) apply(entry);
    serve_reads();
    ready_ = nullptr;
    node_->advance();
    take_snapshot_if_due();
    release_waiting_members();
    return {};
  }

  void send(std::size_t begin, std::size_t end) {
    std::vector<raft::Message> messages;
    for (std::size_t i = begin; i < end; ++i) {
      raft::Message& message = ready_->messages[i];
      if (message.type == raft::MessageType::kHeartbeat && waiting_.contains(message.to))
        schedule_.note_waiting_member();
      if (message.type == raft::MessageType::kSnap && !lists(message.snapshot, message.to)) {
        wait_for_snapshot(message.to);
      } else {
        messages.push_back(std::move(message));
      }
    }
    if (!messages.empty()) application_->send(std::move(messages));
  }

  /// The member would ignore the stored snapshot. Raft sends no other until it gets a report.
  void wait_for_snapshot(raft::NodeId member) {
    if (!waiting_.insert(member).second) return;
    logger_.warn("a new member cannot catch up until this node has saved a snapshot",
                 {{"node", member.value()}});
  }

  void release_waiting_members() {
    if (schedule_.failures() > 0) return;
    for (const raft::NodeId member : std::exchange(waiting_, {}))
      node_->report_snapshot(member, false);
  }

  /// The log begins after the applied index at a restart, and after a snapshot from the leader.
  Result<> restore_if_behind() {
    if (log_.storage().first_index() <= applied_.index + 1) return {};
    const raft::Snapshot snapshot = *log_.storage().snapshot();
    if (snapshot.metadata.index > options_.raft.applied) TRUSS_TRY(application_->restore(snapshot));
    applied_ = snapshot.metadata;
    schedule_.note_attempt(SnapshotSchedule::Outcome::kSaved, snapshot.data.size());
    return {};
  }

  void apply(const raft::Entry& entry) {
    applied_.index = entry.index;
    applied_.term = entry.term;
    schedule_.note_entry(entry.data.size());
    if (entry.type == raft::EntryType::kNormal) {
      if (entry.index > options_.raft.applied && !entry.data.empty()) application_->apply(entry);
    } else if (const Result<> changed = change_members(entry); !changed) {
      logger_.warn("ignored an invalid membership change",
                   {{"index", entry.index.value()}, {"error", changed.error().message}});
    }
  }

  Result<> change_members(const raft::Entry& entry) {
    TRUSS_ASSIGN(const raft::ConfChangeV2 change, decode_change(entry));
    TRUSS_ASSIGN(const raft::ConfState members, node_->apply_conf_change(change));
    if (std::exchange(applied_.conf_state, members) != members) schedule_.note_new_members();
    // Raft ignores a change without a node ID.
    const auto is_canceled = [](const auto& one) { return one.node_id == raft::kNoNode; };
    if (!change.changes.empty() && std::ranges::all_of(change.changes, is_canceled)) return {};
    if (entry.index > options_.raft.applied) application_->change_members(change);
    return {};
  }

  void serve_reads() {
    for (const raft::ReadState& read : ready_->read_states) {
      if (reads_.size() < kMaxWaitingReads) {
        reads_.emplace(read.index, read.context);
      } else if (is_logged(++dropped_reads_)) {
        logger_.warn("dropped a read because too many reads wait for entries",
                     {{"dropped-reads", dropped_reads_}});
      }
    }
    while (!reads_.empty() && reads_.begin()->first <= applied_.index) {
      application_->read(reads_.extract(reads_.begin()).mapped().view());
    }
  }

  void take_snapshot_if_due() {
    using enum SnapshotSchedule::Outcome;
    if (!schedule_.due() || applied_.index < options_.raft.applied) return;
    const raft::Snapshot snapshot{application_->snapshot(), applied_};
    const std::uint64_t bytes = snapshot.data.size();
    const Result<> saved = log_.compact(snapshot, options_);
    const bool oversized = bytes > kMaxSnapshotBytes;
    schedule_.note_attempt(saved ? kSaved : oversized ? kOversized : kNotWritten, bytes);
    if (oversized || is_logged(schedule_.failures())) {
      logger_.warn(
          "skipped a raft snapshot",
          {{"error", saved.error().message}, {"bytes", bytes}, {"failures", schedule_.failures()}});
    }
  }

  Options options_;
  Logger& logger_;
  LogDirectory log_;
  std::unique_ptr<raft::RawNode> node_;
  Application* application_ = nullptr;  ///< set during process()
  raft::Ready* ready_ = nullptr;        ///< set until advance()
  bool ready_saved_ = false;
  raft::SnapshotMetadata applied_;
  SnapshotSchedule schedule_{options_.snapshot_entries, options_.snapshot_bytes};
  std::set<raft::NodeId> waiting_;  ///< the members that need a snapshot which lists them
  std::uint64_t dropped_reads_ = 0;
  std::multimap<raft::Index, SharedBytes> reads_;
};

Result<std::unique_ptr<Replica>> Replica::open(FileSystem& files, Process& process, Random& random,
                                               Logger& logger, const std::string& dir,
                                               const Options& options) {
  Options effective = with_safeguards(options);
  TRUSS_TRY(validate(effective));
  auto impl = std::make_unique<Impl>(files, process, logger, dir, std::move(effective));
  TRUSS_TRY(impl->open(random));
  return std::unique_ptr<Replica>(new Replica(std::move(impl)));
}

Replica::Replica(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Replica::~Replica() = default;

raft::RawNode& Replica::node() { return impl_->node(); }

Result<> Replica::process(Application& application) { return impl_->process(application); }

}  // namespace truss::replica
