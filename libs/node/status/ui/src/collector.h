#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "events.h"
#include "history.h"
#include "round_trips.h"
#include "truss/raft/status.h"
#include "truss/top/report.h"
#include "truss/ui/overview.h"
#include "truss/ui/ui.h"

namespace truss::ui {

/// Collects what this member knows about itself and its peers, without asking them. Thread: one.
class Collector {
 public:
  /// All arguments are borrowed.
  Collector(server::Server& server, const Clock& clock, const Options& options);

  /// Looks for events, and takes a sample if one is due. Returns the time until the next call.
  Duration tick();
  /// Looks for events and for new probes of the peers.
  void observe();

  /// Returns the report that this member gives to its peers.
  top::MemberReport report() const;
  /// Returns the members, sorted by name, without what they report themselves.
  std::vector<Member> members() const;
  /// Returns the overview without the parts that add_cluster() fills in.
  Overview overview() const;

 private:
  /// The latest status from the raft thread. It is shared because a callback may outlive this
  /// object.
  struct Raft {
    std::mutex mutex;
    raft::Status status;
    std::atomic<bool> ready{false};
  };

  std::vector<cluster::PeerMetrics> peers() const;
  bool is_raft_idle() const;
  void refresh_raft_status();
  raft::Status raft_status() const;
  Sample sample() const;
  std::vector<top::PeerView> peer_views() const;
  Space space(const server::Status& status) const;
  std::string name_of(raft::NodeId id) const;

  server::Server& server_;
  const Clock& clock_;
  const Options& options_;
  const WallTime started_ = clock_.wall();
  const std::shared_ptr<Raft> raft_ = std::make_shared<Raft>();
  MonoTime next_sample_{};
  raft::Index committed_at_refresh_{};
  History history_;
  RoundTrips round_trips_;
  EventLog events_;
};

}  // namespace truss::ui
