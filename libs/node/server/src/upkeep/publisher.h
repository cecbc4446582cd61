#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>

#include "serve/proposer.h"
#include "upkeep/version_form.h"

namespace truss::server {

/// Publishes the member's name and client URLs through the log, again until it is done, in the form
/// that every member of the cluster can read. The cluster's version or the versions of its servers
/// decide that form.
///
/// Lives on: upkeep executor.
class Publisher {
 public:
  Publisher(ThisMember& member, Executor& executor, Proposer& proposer,
            std::function<void()> published)
      : member_(member),
        executor_(executor),
        proposer_(proposer),
        published_(std::move(published)) {}

  void publish();
  /// Chooses the form now instead of at the next check, if it is still open.
  void reconsider();
  /// Call after a received snapshot was installed. It may cover our proposal, which then gets no
  /// answer; the membership shows whether it was applied.
  void log_replaced();

 private:
  std::optional<VersionForm> choose_form();
  void ask(const Member& peer);
  void again(Duration pause);
  void look();
  void propose(VersionForm form);
  void finish(const Result<ApplyResponse>& response);
  /// Whether the cluster knows name and client URLs as they are.
  bool known() const;
  void succeed();
  void announce();

  ThisMember& member_;
  Executor& executor_;
  Proposer& proposer_;
  const std::function<void()> published_;
  std::map<raft::NodeId, PeerVersions> versions_;  ///< the peers' answers
  std::set<raft::NodeId> asked_;                   ///< the peers whose answers are awaited
  std::optional<MonoTime> asking_since_;
  bool choosing_ = false;  ///< publish() waits for what decides the form
  int attempt_ = 0;        ///< answers to earlier ones are late
  bool done_ = false;
  bool replaced_ = false;  ///< see log_replaced(); from then on names are those of now
};

}  // namespace truss::server
