#include <algorithm>

#include "core.h"
#include "truss/common/check.h"

namespace truss::raft {

namespace {

void check_log(const Log& log) {
  TRUSS_CHECK(log.applied() <= log.applying(), "the applied index exceeds the applying index");
  TRUSS_CHECK(log.applying() <= log.committed(), "the applying index exceeds the commit index");
  TRUSS_CHECK(log.committed() <= log.last_index(), "the commit index exceeds the last index");
  const Unstable& unstable = log.unstable();
  TRUSS_CHECK(
      unstable.offset() <= unstable.in_progress() && unstable.in_progress() <= unstable.end(),
      "the offsets of the unstable log are out of order");
  for (Index i = unstable.offset(); i < unstable.end(); ++i) {
    TRUSS_CHECK(unstable.at(i).index == i, "gap in the unstable log");
  }
}

void check_leader(const Core& core) {
  for (const Progress& peer : core.tracker().peers()) {
    TRUSS_CHECK(peer.match < peer.next, "a peer's match index is not below its next index");
    TRUSS_CHECK(peer.match <= core.log().last_index(),
                "a peer's match index exceeds the leader's last index");
    TRUSS_CHECK(peer.next <= core.log().last_index() + 1 ||
                    peer.state == ProgressState::kSnapshot || peer.id == core.id(),
                "a peer's next index is past the end of the log");
    TRUSS_CHECK(peer.state == ProgressState::kReplicate || peer.inflights.count() == 0,
                "a peer has inflight messages outside the replicate state");
  }
  TRUSS_CHECK(core.log().last_term() == core.term(),
              "the leader's last entry is not from its own term");
}

}  // namespace

void Core::check_invariants() const {
  check_log(log_);
  TRUSS_CHECK(term_ == Term{} || log_.last_term() <= term_,
              "the log has an entry from a future term");
  if (role() == Role::kCandidate || leading() != nullptr) {
    TRUSS_CHECK(vote_ == id(), "a leader or candidate has not voted for itself");
  }
  if (leading() != nullptr) check_leader(*this);
}

}  // namespace truss::raft
