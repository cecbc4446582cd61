#include "corpus.h"

#include <algorithm>

namespace truss::walctl_test {

waltool::Evidence evidence_of(const Files& files, const Beside& beside) {
  auto evidence = BareWal(files).evidence();
  evidence.has_snap_dir = true;
  if (beside.db) {
    evidence.database = {waltool::DatabaseCondition::kReadable};
    evidence.db.emplace();
    evidence.db->meta.consistent_index = beside.applied;
    if (beside.applied >= 1) evidence.db->membership.members = {{.id = raft::NodeId(7)}};
  }
  if (beside.snapshot > 0) {
    waltool::SnapFacts snap;
    snap.mark = {raft::Index(beside.snapshot), raft::Term(1)};
    // Of the log's own history, as far as that is left.
    if (const auto* run = evidence.entries.find(snap.mark.index))
      snap.mark.term = std::max(run->term, raft::Term(1));
    for (const auto& mark : evidence.marks)
      if (mark.index == snap.mark.index) snap.mark = mark;
    snap.readable = true;
    snap.members = {{7, false}};
    evidence.snaps.push_back(snap);
  }
  return evidence;
}

std::string text(const Truth& truth) {
  if (!truth.lost) return truth.verdict;
  return truth.verdict + " " + std::to_string(truth.lost->first) + ".." +
         std::to_string(truth.lost->second);
}

}  // namespace truss::walctl_test
