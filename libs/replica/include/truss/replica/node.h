#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/log.h"
#include "truss/net/tls.h"
#include "truss/replica/state_machine.h"

namespace truss::replica {

struct Member {
  raft::NodeId id{};     ///< not 0, and never used twice in a cluster
  std::string url{};     ///< where peers reach the node: `http://HOST:PORT` or `https://HOST:PORT`
  bool learner = false;  ///< a learner receives the log, but does not vote

  friend bool operator==(const Member&, const Member&) = default;
};

struct NodeOptions {
  std::string dir{};  ///< the directory of the log and the snapshots; its parent must exist
  /// The `HOST:PORT` to listen on. The default is that of the node's URL.
  std::string listen_address{};
  /// Needs a certificate and a key, and https:// in all URLs. With a `ca_file`, peers must present
  /// a certificate of that CA. Otherwise, any process that can connect can change the state.
  std::optional<net::TlsOptions> tls{};
  /// From 10 ms to 1 minute. Allow several round trips and disk syncs.
  Duration election_timeout = std::chrono::seconds(1);
  /// Bounds the log in memory, and is the amount of log between two snapshots. At least 64 KiB.
  std::uint64_t log_bytes = 64 << 20;
  /// It must outlive the node. By default, warnings and errors go to standard error.
  Logger* logger = nullptr;
  /// Receives the ID of each new leader, and 0 when the leader is lost. It can be called before
  /// open() returns, and skips to the latest leader if it falls behind.
  std::function<void(raft::NodeId leader)> on_leader{};
  /// Is called once if the node stops by itself: kNotFound if it was removed, kCorruption if it has
  /// lost data, or an error of the state machine or the disk. All calls fail from then on.
  std::function<void(const Error& why)> on_stop{};
};

/// What one node knows. It can be outdated.
struct NodeStatus {
  raft::NodeId id{};
  raft::NodeId leader{};  ///< 0 if none is known
  raft::Term term{};
  raft::Index committed{};
  raft::Index applied{};          ///< the state machine has applied the log up to here
  std::vector<Member> members{};  ///< ascending by ID
  std::optional<Error> stopped{};
};

/// Receives the result of a call.
template <class T = void>
using Done = std::move_only_function<void(Result<T>)>;

inline constexpr Duration kDefaultTimeout = std::chrono::seconds(5);
inline constexpr std::size_t kMaxCommandBytes = 8 << 20;

/// Whether a failed call may have taken effect, or may still do so. After any other error, it has
/// not and never will.
inline bool is_outcome_unknown(const Error& error) {
  return error.code == Code::kDeadlineExceeded || error.code == Code::kAborted;
}

/// A complete raft node, with its own threads, timers, log and connections. See
/// docs/guides/replicated-service.md.
///
/// Every call works on any node, and has exactly one result within its timeout. A call waits for a
/// leader if none is known, and fails as soon as the leader that has received it is lost.
/// Errors, for all calls: kDeadlineExceeded and kAborted if the outcome is unknown; kUnavailable if
/// the call had no effect; kResourceExhausted if too many calls wait or the disk is nearly full;
/// kCanceled if the node has stopped, so that a retry is useless.
///
/// Thread: any. Callbacks run on the node's threads, or inside the call if the node is overloaded
/// or being destroyed. They must not block, throw or destroy the node. In a callback or in the
/// state machine, the blocking forms fail with kFailedPrecondition.
class Node {
 public:
  /// Prepares `options.dir` for an initial member of a new cluster. Each of them must pass the same
  /// `members`. Errors: kInvalidArgument; kAlreadyExists if the directory has a log; I/O.
  [[nodiscard]] static Result<> create(const NodeOptions& options, raft::NodeId self,
                                       const std::vector<Member>& members);
  /// Prepares `options.dir` for a node that joins the cluster of the running node at `peer_url`.
  /// Call add_member() on an existing node, before or afterwards. Errors: as for create();
  /// kUnavailable if the peer does not respond; kAlreadyExists if the ID has been used.
  [[nodiscard]] static Result<> join(const NodeOptions& options, const Member& self,
                                     const std::string& peer_url);
  /// Recovers from a lost quorum: makes the stopped node in `options.dir` the only member of a new
  /// cluster, with all entries of its log. Entries that only the other nodes had are lost. A `url`
  /// that is not empty replaces the node's. Pass the options of open(): the call asks the members
  /// that the node knows, and listens for others for 5 seconds plus an election timeout. Those
  /// find it only at its former URL. Errors: those of open(); kFailedPrecondition if the running
  /// members are a quorum with this node, or one of them has a newer log or is being reset.
  [[nodiscard]] static Result<> reset_members(const NodeOptions& options,
                                              const std::string& url = {});
  /// Starts the node in `options.dir`, and returns when `state` has the entries that the node knows
  /// to be committed. `state` must outlive the node, and have no command after its durable index,
  /// so a state in memory must be new. Errors: kInvalidArgument; kNotFound if the directory has no
  /// node, or the node was removed; kUnavailable if the directory or the port is in use;
  /// kCorruption if the log or the state has lost data; those of `state`; I/O.
  [[nodiscard]] static Result<std::unique_ptr<Node>> open(NodeOptions options, StateMachine& state);

  /// Hands the leadership over, fails the waiting calls, and waits for the state machine. A
  /// callback that keeps retrying meanwhile is dropped after 64 calls.
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Replicates a command, and returns the Command::result of this node's state machine.
  /// Errors: kInvalidArgument above kMaxCommandBytes. Durability: a quorum has it on disk.
  void propose(ByteView command, Done<std::string> done, Duration timeout = kDefaultTimeout);
  [[nodiscard]] Result<std::string> propose(ByteView command, Duration timeout = kDefaultTimeout);

  /// A linearizable read. On success, `done` runs on the apply thread between two batches, and may
  /// read the state. After an error, it must not.
  void read(Done<> done, Duration timeout = kDefaultTimeout);
  /// Runs `query` where `done` would run, and returns its value or passes on its exception.
  template <std::invocable Query>
  [[nodiscard]] auto read(Query query, Duration timeout = kDefaultTimeout);

  /// Adds a member, or makes a learner a voter. A voter joins as a learner, and the call succeeds
  /// when it has caught up and votes. That also happens after the timeout, and the call can be
  /// repeated. Errors: kInvalidArgument; kAlreadyExists if the ID or the URL has another use.
  void add_member(const Member& member, Done<> done, Duration timeout = kDefaultTimeout);
  [[nodiscard]] Result<> add_member(const Member& member, Duration timeout = kDefaultTimeout);

  /// Removes a member, which then stops. A leader first hands the leadership over. Errors:
  /// kNotFound; kFailedPrecondition if the remaining voters that respond would be no quorum.
  void remove_member(raft::NodeId id, Done<> done, Duration timeout = kDefaultTimeout);
  [[nodiscard]] Result<> remove_member(raft::NodeId id, Duration timeout = kDefaultTimeout);

  /// Makes the voter `to` the leader, or any other voter if `to` is 0. Errors: kNotFound.
  void transfer_leadership(raft::NodeId to, Done<> done, Duration timeout = kDefaultTimeout);
  [[nodiscard]] Result<> transfer_leadership(raft::NodeId to, Duration timeout = kDefaultTimeout);

  NodeStatus status() const;

 private:
  struct Impl;
  explicit Node(std::unique_ptr<Impl> impl);
  [[nodiscard]] Result<> run_query(const std::function<void()>& query, Duration timeout);

  std::unique_ptr<Impl> impl_;
};

template <std::invocable Query>
auto Node::read(Query query, Duration timeout) {
  using Value = std::remove_cvref_t<std::invoke_result_t<Query>>;
  if constexpr (std::is_void_v<Value>) {
    return run_query([&] { query(); }, timeout);
  } else {
    std::optional<Value> value;
    return run_query([&] { value.emplace(query()); }, timeout).transform([&] {
      return *std::move(value);
    });
  }
}

}  // namespace truss::replica
