#include "truss/replica/replica.h"

#include <algorithm>
#include <map>
#include <utility>

#include "log_directory.h"
#include "truss/raft/codec.h"
#include "truss/raft/membership.h"

namespace truss::replica {
namespace {

/// Further reads get no response, as if a message had been lost.
constexpr std::size_t kMaxWaitingReads = 65536;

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
    return {};
  }

  void send(std::size_t begin, std::size_t end) {
    std::vector<raft::Message> messages;
    for (std::size_t i = begin; i < end; ++i) messages.push_back(std::move(ready_->messages[i]));
    if (std::ranges::count(messages, raft::MessageType::kSnap, &raft::Message::type) > 0) {
      // If the snapshot after a membership change was skipped, this makes it due again.
      last_attempt_.conf_state = log_.storage().snapshot()->metadata.conf_state;
    }
    if (!messages.empty()) application_->send(std::move(messages));
  }

  /// The log begins after the applied index at a restart, and after a snapshot from the leader.
  Result<> restore_if_behind() {
    if (log_.storage().first_index() <= applied_.index + 1) return {};
    const raft::Snapshot snapshot = *log_.storage().snapshot();
    if (snapshot.metadata.index > options_.raft.applied) TRUSS_TRY(application_->restore(snapshot));
    applied_ = last_attempt_ = snapshot.metadata;
    return {};
  }

  void apply(const raft::Entry& entry) {
    applied_.index = entry.index;
    applied_.term = entry.term;
    if (entry.type == raft::EntryType::kNormal) {
      if (entry.index > options_.raft.applied && !entry.data.empty()) application_->apply(entry);
    } else if (const Result<> changed = change_members(entry); !changed) {
      logger_.warn("ignored an invalid membership change",
                   {{"index", entry.index.value()}, {"error", changed.error().message}});
    }
  }

  Result<> change_members(const raft::Entry& entry) {
    TRUSS_ASSIGN(const raft::ConfChangeV2 change, decode_change(entry));
    TRUSS_ASSIGN(applied_.conf_state, node_->apply_conf_change(change));
    // Raft ignores a change without a node ID.
    const auto is_canceled = [](const auto& one) { return one.node_id == raft::kNoNode; };
    if (!change.changes.empty() && std::ranges::all_of(change.changes, is_canceled)) return {};
    if (entry.index > options_.raft.applied) application_->change_members(change);
    return {};
  }

  void serve_reads() {
    for (const raft::ReadState& read : ready_->read_states) {
      if (reads_.size() < kMaxWaitingReads) reads_.emplace(read.index, read.context);
    }
    while (!reads_.empty() && reads_.begin()->first <= applied_.index) {
      application_->read(reads_.extract(reads_.begin()).mapped().view());
    }
  }

  /// A new member ignores a snapshot that does not list it, so a membership change needs a new one.
  void take_snapshot_if_due() {
    const bool due = applied_.index - last_attempt_.index >= options_.snapshot_entries ||
                     applied_.conf_state != last_attempt_.conf_state;
    if (!due || applied_.index < options_.raft.applied) return;
    last_attempt_ = applied_;
    const Result<> saved =
        log_.compact({application_->snapshot(), applied_}, options_.catch_up_entries);
    if (!saved) logger_.warn("skipped a raft snapshot", {{"error", saved.error().message}});
  }

  Options options_;
  Logger& logger_;
  LogDirectory log_;
  std::unique_ptr<raft::RawNode> node_;
  Application* application_ = nullptr;  ///< set during process()
  raft::Ready* ready_ = nullptr;        ///< set until advance()
  bool ready_saved_ = false;
  raft::SnapshotMetadata applied_;
  raft::SnapshotMetadata last_attempt_;  ///< the last snapshot, even if it was skipped
  std::multimap<raft::Index, SharedBytes> reads_;
};

Result<std::unique_ptr<Replica>> Replica::open(FileSystem& files, Process& process, Random& random,
                                               Logger& logger, const std::string& dir,
                                               const Options& options) {
  TRUSS_TRY(validate(options));
  auto impl = std::make_unique<Impl>(files, process, logger, dir, options);
  TRUSS_TRY(impl->open(random));
  return std::unique_ptr<Replica>(new Replica(std::move(impl)));
}

Replica::Replica(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Replica::~Replica() = default;

raft::RawNode& Replica::node() { return impl_->node(); }

Result<> Replica::process(Application& application) { return impl_->process(application); }

}  // namespace truss::replica
