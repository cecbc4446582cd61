#pragma once

#include <functional>

#include "members/version_form.h"
#include "serve/proposer.h"

namespace truss::server {

/// Publishes the member's name and client URLs through the log, again until it is done, in the form
/// that every member of the cluster can read: as long as neither the cluster's version nor its
/// servers tell which that is, it asks again for a while.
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
  /// Call after a received snapshot was installed. It may cover our proposal, which then gets no
  /// answer; the membership shows whether it was applied.
  void log_replaced();

 private:
  void choose(const PolledVersions& others);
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
  int polls_left_ = 4;
  int attempt_ = 0;  ///< answers to earlier ones are late
  bool done_ = false;
  bool replaced_ = false;  ///< see log_replaced(); from then on names are those of now
};

}  // namespace truss::server
