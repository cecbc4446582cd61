#include "truss/recovery/table.h"

#include <doctest/doctest.h>

#include <set>

namespace truss::recovery {
namespace {

constexpr int kCombinations = 5 * 5 * 3 << 10;

TableInputs combination(int number) {
  const auto take = [&number](int values) {
    const int value = number % values;
    number /= values;
    return value;
  };
  TableInputs f{static_cast<TableInputs::Opening>(take(5)), static_cast<TableInputs::Wal>(take(5)),
                static_cast<TableInputs::Marker>(take(3))};
  static_assert(sizeof(TableInputs) == 13, "a new fact must be enumerated");
  for (bool* flag : {&f.in_use, &f.rewrite_interrupted, &f.record_is_ahead, &f.restored_backup,
                     &f.foreign_database, &f.corrupt_database, &f.repairs_used_up, &f.auto_repair,
                     &f.force_new_cluster, &f.lost_commit}) {
    *flag = take(2) == 1;
  }
  return f;
}

/// States the safety rules without the table's order or its helper functions.
bool is_allowed(Action action, const TableInputs& f) {
  using enum TableInputs::Wal;
  if (f.in_use || (f.lost_commit && !f.force_new_cluster)) return false;
  if (f.rewrite_interrupted) return action == Action::kFinishRewrite;
  if (f.opening != TableInputs::Opening::kFails && f.wal == kNeedsNoRepair)
    return action == Action::kStart &&
           (f.marker != TableInputs::Marker::kWiped || f.force_new_cluster);
  if (f.foreign_database) return false;
  if (action == Action::kAcceptRollback) return f.restored_backup && f.wal == kNoCopy;
  if (f.repairs_used_up) return false;
  if (action == Action::kRepairDatabase) return f.corrupt_database && f.auto_repair;
  return action == Action::kRewriteWal && (f.wal == kCovered || f.wal == kLostEntries) &&
         (f.auto_repair || f.force_new_cluster);
}

TEST_CASE("recovery table: every action is safe, and a member refuses only if none is") {
  using enum Action;
  std::set<Case> chosen;
  for (int number = 0; number < kCombinations; ++number) {
    CAPTURE(number);
    const TableInputs f = combination(number);
    const Row& row = decide_recovery(f);
    chosen.insert(row.id);
    bool any = false;
    for (const Action action :
         {kStart, kFinishRewrite, kRewriteWal, kRepairDatabase, kAcceptRollback})
      any = any || is_allowed(action, f);
    REQUIRE((row.action == kRefuse ? !any : is_allowed(row.action, f)));
    if (row.id == Case::kCoveredWal) REQUIRE(f.wal == TableInputs::Wal::kCovered);
    if (row.id == Case::kAbandonedEntries) REQUIRE(f.force_new_cluster);
    // The messages of these rows quote the error of the opening.
    if (row.id == Case::kUnusable ||
        (row.id == Case::kRepairOff && f.wal == TableInputs::Wal::kNeedsNoRepair))
      REQUIRE(f.opening == TableInputs::Opening::kFails);
  }
  CHECK(chosen.size() == recovery_table().size());
  for (const Row& row : recovery_table()) CHECK(std::string(name_of(row.id)) == row.name);
}

}  // namespace
}  // namespace truss::recovery
