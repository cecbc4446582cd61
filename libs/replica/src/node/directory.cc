#include "node/directory.h"

#include <algorithm>
#include <set>
#include <utility>

#include "node/peer_search.h"
#include "node/policy.h"
#include "truss/common/crc32c.h"
#include "truss/common/file_writes.h"
#include "truss/peer/endpoint_owner.h"
#include "truss/raft/codec.h"
#include "truss/snap/state_file.h"

namespace truss::replica {
namespace {

Unexpected invalid_option(const std::string& why) {
  return fail(Code::kInvalidArgument, "node options: " + why);
}

Options log_options(const NodeOptions& options, const NodeRecord& self) {
  return {.raft = {.id = self.id, .applied = {}},
          .wal = {.segment_bytes = segment_bytes_for(options.log_bytes)}};
}

/// The cluster ID depends on the members, so nodes with different lists do not form a cluster.
Result<Membership> initial_membership(const NodeOptions& options, std::vector<Member> members) {
  const auto invalid = [](const std::string& why) {
    return fail(Code::kInvalidArgument, "the initial members " + why);
  };
  if (members.size() > kMaxMembers)
    return invalid("exceed the limit of " + std::to_string(kMaxMembers));
  if (std::ranges::all_of(members, &Member::learner)) return invalid("need at least one voter");
  std::ranges::sort(members, {}, &Member::id);
  Membership membership;
  std::set<std::string> urls;
  for (const Member& member : members) {
    TRUSS_TRY(check_member(options, member));
    if (membership.find(member.id)) return invalid("list " + node_name(member.id) + " twice");
    if (!urls.insert(member.url).second) return invalid("list the URL " + member.url + " twice");
    membership.members.push_back({member.id, member.url, member.learner});
  }
  const std::string encoded = encode_membership(membership);
  membership.cluster_id = std::uint64_t{encoded.size()} << 32 | crc32c(encoded);
  return membership;
}

/// The initial members share a snapshot at index 1, so a later member never replays old changes.
Result<> save_first_snapshot(LogDirectory& log, const Membership& members) {
  const snap::StateHeader header{{}, true, encode_membership(members)};
  raft::Ready first;
  first.snapshot = {SharedBytes::copy(snap::encode_state_header(header)),
                    {members.conf_state(), raft::Index(1), raft::Term(1)}};
  first.hard_state = {raft::Term(1), raft::kNoNode, raft::Index(1)};
  return log.save(first);
}

Result<> check_unused(FileSystem& files, const NodeOptions& options) {
  TRUSS_TRY(check_options(options));
  if (!wal::has_wal(files, options.dir)) return {};
  return fail(
      Code::kAlreadyExists,
      options.dir + ": the directory already has a raft log; open the node without creating it");
}

Result<> create_log(const Environment& env, const NodeOptions& options, NodeRecord self) {
  self.incarnation = env.random.next() | 1;
  Options created = log_options(options, self);
  created.create_if_missing = true;
  LogDirectory log(env.files, env.process, env.logger, options.dir);
  TRUSS_TRY(log.open(created, encode_node_record(self)));
  return self.joined ? Result<>() : save_first_snapshot(log, self.first_members);
}

std::vector<raft::Entry> entries_from(LogDirectory& log, raft::Index first) {
  const raft::MemoryStorage& memory = log.entries().memory();
  std::vector<raft::Entry> entries;
  if (first >= memory.first_index())
    (void)memory.entries(first, memory.last_index() + 1, raft::kNoLimit, entries);
  return entries;
}

Result<std::string> read_dismissal(FileSystem& files, const std::string& dir) {
  return read_file(files, snap::dismissal_path(dir), 1 << 20);
}

/// Describes the node as of the entry `through`, committed or not.
Result<Description> describe_log(LogDirectory& log, const NodeOptions& options,
                                 const NodeRecord& own, raft::Index through) {
  const raft::Snapshot snapshot = log.snapshot();
  const auto header = snap::decode_state_header(snapshot.data.view());
  auto members = header ? decode_membership(header->members) : std::nullopt;
  if (!members) {
    return fail(Code::kFailedPrecondition,
                options.dir + ": the node has not received any data; reset another node");
  }
  Description self{own.id,
                   *std::move(members),
                   {snapshot.metadata.index, snapshot.metadata.term},
                   own.incarnation};
  for (const raft::Entry& entry : entries_from(log, snapshot.metadata.index + 1)) {
    if (entry.index > through) break;
    self.last_entry = {entry.index, entry.term};
    if (auto decision = decode_decision(entry)) self.membership = std::move(decision->membership);
  }
  return self;
}

/// Whether the node knows that its removal was committed, from its log or from a peer.
Result<bool> knows_of_removal(FileSystem& files, LogDirectory& log, const NodeOptions& options,
                              const NodeRecord& own) {
  TRUSS_ASSIGN(const Description self, describe_log(log, options, own, log.hard_state().commit));
  const auto peer = decode_description(read_dismissal(files, options.dir).value_or(""));
  return self.membership.was_removed(own.id) ||
         (peer && peer->membership.cluster_id == self.membership.cluster_id &&
          peer->membership.was_removed(own.id));
}

/// Commits the whole log, up to and including `last`.
Result<> commit_reset(LogDirectory& log, const raft::Entry& last, bool append) {
  raft::Ready ready;
  if (append) ready.entries = {last};
  ready.hard_state = {last.term, raft::kNoNode, last.index};
  return log.save(ready);
}

}  // namespace

Result<> check_options(const NodeOptions& options) {
  using namespace std::chrono_literals;
  if (options.dir.empty()) return invalid_option("dir must name the node's directory");
  if (options.election_timeout < 10ms || options.election_timeout > 1min)
    return invalid_option("election_timeout must be between 10 ms and 1 minute");
  if (options.log_bytes < 64 << 10 || options.log_bytes > std::uint64_t{1} << 40)
    return invalid_option("log_bytes must be between 64 KiB and 1 TiB");
  return {};
}

Result<> check_member(const NodeOptions& options, const Member& member) {
  const auto invalid = [&](const std::string& why) {
    return fail(Code::kInvalidArgument, node_name(member.id) + ": " + why);
  };
  if (raft::is_storage_thread(member.id)) return invalid("the ID is reserved; choose another one");
  if (member.url.size() > kMaxUrlBytes)
    return invalid("the URL is longer than " + std::to_string(kMaxUrlBytes) + " bytes");
  return peer::check_node_address(member.id, member.url, options.tls.has_value());
}

Result<> create_directory(const Environment& env, const NodeOptions& options, raft::NodeId self,
                          const std::vector<Member>& members) {
  TRUSS_TRY(check_unused(env.files, options));
  TRUSS_ASSIGN(const Membership membership, initial_membership(options, members));
  const MemberRecord* own = membership.find(self);
  if (own == nullptr) {
    return fail(Code::kInvalidArgument, "the initial members do not list " + node_name(self) +
                                            "; a later member must call join()");
  }
  return create_log(env, options, {.id = self, .url = own->url, .first_members = membership});
}

Result<> create_joining_directory(const Environment& env, const NodeOptions& options,
                                  const Member& self, const std::string& peer_url) {
  TRUSS_TRY(check_unused(env.files, options));
  TRUSS_TRY(check_member(options, self));
  TRUSS_TRY(check_member(options, {self.id, peer_url}));
  TRUSS_ASSIGN(const Description peer, describe_peer(env, options, peer_url));
  const MemberRecord* known = peer.membership.find(self.id);
  if (peer.membership.was_removed(self.id) ||
      (known && (known->incarnation != 0 || known->url != self.url))) {
    return fail(Code::kAlreadyExists,
                "cannot join as " + node_name(self.id) + " at " + self.url +
                    ": the cluster has used that ID for another directory or URL; choose a new ID");
  }
  return create_log(
      env, options,
      {.id = self.id, .url = self.url, .first_members = peer.membership, .joined = true});
}

/// The reset is one committed entry in a new term. The entries before it may have been
/// acknowledged, even if this node has not learned that they were committed.
Result<> reset_directory(const Environment& env, const NodeOptions& options,
                         const std::string& url) {
  TRUSS_TRY(check_options(options));
  TRUSS_ASSIGN(const NodeRecord record, read_node_record(env.files, options.dir));
  LogDirectory log(env.files, env.process, env.logger, options.dir);
  TRUSS_TRY(open_log(log, options, record));
  TRUSS_ASSIGN(const Description self,
               describe_log(log, options, record, log.entries().last_index()));
  TRUSS_ASSIGN(const bool was_removed, knows_of_removal(env.files, log, options, record));
  const MemberRecord* known = self.membership.find(record.id);
  const std::string former_url = known ? known->url : record.url;
  const MemberRecord own{
      .id = record.id, .url = url.empty() ? former_url : url, .incarnation = record.incarnation};
  TRUSS_TRY(check_member(options, {own.id, own.url}));
  TRUSS_TRY(check_running_peers(env, options, self, own.url, former_url));
  const Decision reset{.membership =
                           plan_reset(self.membership, own, env.random.next() | 1, was_removed)};
  const auto data = SharedBytes::copy(raft::encoded(encode_decision(reset, self.membership)));
  TRUSS_TRY(commit_reset(
      log,
      {log.hard_state().term + 1, self.last_entry.index + 1, raft::EntryType::kConfChange, data},
      true));
  return remove_all(env.files, snap::dismissal_path(options.dir));
}

Result<> save_dismissal(FileSystem& files, const std::string& dir, const Description& peer) {
  return replace_file(files, snap::dismissal_path(dir), encode_description(peer));
}

/// The description is checked again, so that it has no effect after a reset of this directory.
Result<> check_dismissal(FileSystem& files, const std::string& dir, const Description& self) {
  const std::string path = snap::dismissal_path(dir);
  const Result<std::string> stored = read_dismissal(files, dir);
  if (!stored && stored.error().code == Code::kNotFound) return {};
  if (!stored) return Unexpected(stored.error());
  const auto peer = decode_description(*stored);
  if (!peer) {
    return fail(Code::kCorruption, path +
                                       ": a peer has stopped this node, but the reason cannot be "
                                       "read; join with a new ID and another directory");
  }
  const Result<> standing = check_standing(self, *peer);
  if (standing) return files.remove(path);
  return fail(standing.error().code, standing.error().message +
                                         "; if this directory has the data that counts, shut down "
                                         "the cluster of " +
                                         node_name(peer->id) + " for good, and delete " + path);
}

Result<NodeRecord> read_node_record(FileSystem& files, const std::string& dir) {
  const auto segments = wal::list_segments(files, dir);
  if (!segments && segments.error().code != Code::kNotFound) return Unexpected(segments.error());
  if (!segments) {
    return fail(Code::kNotFound,
                dir +
                    ": the directory has no raft log; create the node only if it has never run, "
                    "and otherwise remove it from its cluster and join with a new ID");
  }
  const std::string path = join_path(dir, segments->back().file_name());
  TRUSS_ASSIGN(const auto file, files.open(path, {}));
  wal::LogReader reader({{path, file.get()}});
  for (wal::Record record; record.type != wal::RecordType::kEntry;) {
    TRUSS_ASSIGN(const bool found, reader.next(record));
    if (!found) break;
    if (record.type != wal::RecordType::kMetadata) continue;
    if (auto own = decode_node_record(record.data)) return *std::move(own);
    return fail(Code::kFailedPrecondition,
                dir + ": the raft log belongs to a Replica or another program; check the path");
  }
  return fail(Code::kCorruption, path +
                                     ": the WAL segment has no metadata; put the file back, or "
                                     "replace this node with one that has a new ID");
}

Result<> open_log(LogDirectory& log, const NodeOptions& options, const NodeRecord& self,
                  raft::Index durable_index, const LogDirectory::SnapshotCheck& check) {
  Options opened = log_options(options, self);
  opened.raft.applied = durable_index;
  TRUSS_TRY(log.open(opened, encode_node_record(self), check));
  if (log.hard_state().empty() && !self.joined) return save_first_snapshot(log, self.first_members);
  for (const raft::Entry& last : entries_from(log, log.entries().last_index())) {
    const auto decision = decode_decision(last);
    if (decision && decision->call.run == 0 && log.hard_state().commit < last.index)
      return commit_reset(log, last, false);
  }
  return {};
}

}  // namespace truss::replica
