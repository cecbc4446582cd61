#pragma once

#include <vector>

#include "repair_plan.h"

/// The boundary between the decisions of judge() and their wording. judge.cc builds no sentence,
/// and judgement_text.cc changes no decision.
namespace truss::waltool {

/// Why judge() has decided as it has.
struct Reasons {
  /// The rule that has produced the verdict.
  enum class Rule : std::uint8_t {
    kIntact,
    kLostWrites,     ///< see Evidence::holds_lost_writes()
    kRollback,       ///< the previous database transaction and the WAL have everything
    kMemberObjects,  ///< the WAL is intact, but a member would not simply start
    kMemberRepairs,  ///< only the member's own recovery can combine the files
    kDamage,         ///< the verdict follows from the missing entries
    kReplica,
  };
  /// Why the files do not show whether data is lost.
  enum class Uncertainty : std::uint8_t {
    kNone,
    kCompressedSegment,
    kWalOnly,
    kMismatch,
    kNoIdentity,
    kHeadlessSegment,
    kSearchLimit,
    kWrongDatabase,    ///< the database loads, but is wrong, and the WAL cannot rebuild it
    kCorruptDatabase,  ///< the database does not load, and the WAL cannot rebuild it
    kForcedCluster,
    kCutWithoutDatabase,
    kCorruptEnd,  ///< see is_alone_with_corrupt_end()
  };

  Rule rule = Rule::kIntact;
  Uncertainty uncertainty = Uncertainty::kNone;
  bool lacks_restored_keys = false;  ///< only the unusable database had the keys of a restore
  bool lacks_term = false;           ///< a new WAL is needed, but its first term is unknown
  std::vector<IndexRange> without_members{};  ///< applied, but their membership changes are unknown
  std::vector<IndexRange> unchecked{};        ///< missing from a WAL whose database was not seen
  std::vector<const SnapFacts*> unusable_snaps{};  ///< they point into the evidence
  std::string rolled_back_fault{};  ///< with kRollback, the fault of the last transaction
};

/// Fills `judgement.why` and `judgement.cannot_exclude`.
void explain_judgement(const Evidence& evidence, const StartingPoint& from, const Reasons& reasons,
                       Judgement& judgement);

}  // namespace truss::waltool
