#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "node/calls.h"
#include "node/disk_space.h"
#include "node/records.h"
#include "truss/common/file_system.h"
#include "truss/common/process.h"
#include "truss/common/random.h"

namespace truss::replica {

/// Raft's ticks in one election timeout. A leader sends a heartbeat in each.
inline constexpr std::uint64_t kElectionTicks = 10;

/// The outside world of a node.
struct Environment {
  FileSystem& files;
  Process& process;
  Runtime& runtime;
  Random& random;  ///< Thread: raft's, once the node runs.
  Logger& logger;
};

/// What the parts of a running node share. Thread: any, unless stated otherwise.
struct NodeContext : Environment {
  NodeContext(const Environment& environment, NodeOptions given, NodeRecord stored)
      : Environment(environment), options(std::move(given)), self(std::move(stored)) {}

  void propose(ByteView command, Done<std::string> done, Duration timeout) {
    add(proposals, Proposal::Kind::kCommand, command, std::move(done), timeout);
  }
  void request_change(const ChangeRequest& request, Done<std::string> done, Duration timeout) {
    add(changes, Proposal::Kind::kChangeRequest, encode_change_request(request), std::move(done),
        timeout);
  }
  void read(Done<std::string> done, Duration timeout) {
    reads.add(reads.next_number(), {}, timeout, std::move(done));
    wake();
  }
  /// Thread: raft's.
  Description describe() const { return {self.id, membership, last_entry, self.incarnation}; }
  /// Schedules `iterate`. All inputs until it runs share one sync.
  void wake() {
    if (awake.exchange(true)) return;
    raft_executor->post([this] {
      awake = false;
      iterate();
    });
  }

  const NodeOptions options;
  const NodeRecord self;
  const std::uint64_t run = random.next() | 1;
  const DiskSpace space{options.dir, segment_bytes_for(options.log_bytes)};

  const std::unique_ptr<Executor> raft_executor = runtime.make_executor("raft");
  const std::unique_ptr<Executor> apply_executor = runtime.make_executor("apply");
  const std::unique_ptr<Executor> snapshot_executor = runtime.make_executor("snapshot");
  const std::unique_ptr<Executor> callbacks = runtime.make_executor("callbacks");

  Calls proposals{*callbacks, runtime.clock(), "proposal", Calls::Effects::kPossible};
  Calls reads{*callbacks, runtime.clock(), "read", Calls::Effects::kNone};
  Calls changes{*callbacks, runtime.clock(), "change", Calls::Effects::kPossible};

  std::function<void()> iterate;    ///< Thread: raft's.
  std::function<void(Error)> stop;  ///< stops the node for good
  std::atomic<bool> awake{false};

  // Only the raft executor uses these members.
  Membership membership = self.first_members;  ///< as of the last entry that raft has handed over
  raft::SnapshotMark last_entry;
  std::uint64_t ticks = 0;

 private:
  void add(Calls& calls, Proposal::Kind kind, ByteView body, Done<std::string> done,
           Duration timeout) {
    const Calls::Number number = calls.next_number();
    calls.add(number, encode_proposal({kind, {run, number}, body}), timeout, std::move(done));
    wake();
  }
};

}  // namespace truss::replica
