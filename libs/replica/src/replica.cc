#include "truss/replica/replica.h"

#include <algorithm>
#include <set>
#include <utility>

#include "log_directory.h"
#include "ready_loop.h"
#include "snapshot_schedule.h"
#include "truss/raft/codec.h"
#include "truss/raft/membership.h"

namespace truss::replica {
namespace {

Options with_safeguards(Options options) {
  raft::Config& config = options.raft;
  config.check_quorum = true;  // ReadyLoop sets it too, but validate() must see it.
  if (config.max_size_per_message == raft::kNoLimit) config.max_size_per_message = 1 << 20;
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

}  // namespace

/// Applies entries and takes snapshots inside process(). An application with durable state receives
/// only what follows `options_.raft.applied`.
class Replica::Impl final : ReadyLoop::Owner {
 public:
  Impl(FileSystem& files, Process& process, Logger& logger, const std::string& dir, Options options)
      : options_(std::move(options)), logger_(logger), log_(files, process, logger, dir) {}

  Result<> open(Random& random) {
    TRUSS_TRY(log_.open(options_, wal::encode_identity({options_.raft.id, options_.cluster_id})));
    TRUSS_TRY(loop_.start(options_.raft, random));
    if (options_.members.empty() || !log_.hard_state().empty()) return {};
    std::ranges::sort(options_.members, {}, &raft::Peer::id);
    return node().bootstrap(options_.members);
  }

  raft::RawNode& node() { return loop_.node(); }

  Result<> process(Application& application) {
    if (application_ != nullptr) {
      return fail(Code::kFailedPrecondition,
                  "replica: process() was called from a callback; the running call does that work");
    }
    application_ = &application;
    Result<> result = loop_.process();
    application_ = nullptr;
    return result;
  }

 private:
  void send(std::vector<raft::Message> messages) override {
    std::erase_if(messages, [this](const raft::Message& message) {
      if (message.type == raft::MessageType::kHeartbeat && waiting_.contains(message.to))
        schedule_.note_waiting_member();
      if (message.type != raft::MessageType::kSnap || lists(message.snapshot, message.to))
        return false;
      wait_for_snapshot(message.to);
      return true;
    });
    if (!messages.empty()) application_->send(std::move(messages));
  }

  void read(ByteView context) override { application_->read(context); }

  void finish_ready() override {
    take_snapshot_if_due();
    release_waiting_members();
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
      node().report_snapshot(member, false);
  }

  Result<> restore(const raft::Snapshot& snapshot) override {
    if (snapshot.metadata.index > options_.raft.applied) TRUSS_TRY(application_->restore(snapshot));
    schedule_.note_attempt(SnapshotSchedule::Outcome::kSaved, snapshot.data.size());
    return {};
  }

  void apply(const raft::Entry& entry) override {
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
    TRUSS_ASSIGN(const bool changed, loop_.change_members(change));
    if (changed) schedule_.note_new_members();
    // Raft ignores a change without a node ID.
    const auto is_canceled = [](const auto& one) { return one.node_id == raft::kNoNode; };
    if (!change.changes.empty() && std::ranges::all_of(change.changes, is_canceled)) return {};
    if (entry.index > options_.raft.applied) application_->change_members(change);
    return {};
  }

  void take_snapshot_if_due() {
    using enum SnapshotSchedule::Outcome;
    if (!schedule_.due() || loop_.handed_over().index < options_.raft.applied) return;
    const raft::Snapshot snapshot{application_->snapshot(), loop_.handed_over()};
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
  ReadyLoop loop_{log_, logger_, *this};
  Application* application_ = nullptr;  ///< set during process()
  SnapshotSchedule schedule_{options_.snapshot_entries, options_.snapshot_bytes};
  std::set<raft::NodeId> waiting_;  ///< the members that need a snapshot which lists them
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
