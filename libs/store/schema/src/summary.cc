#include "truss/schema/summary.h"

#include "truss/bolt/bolt.h"
#include "truss/bolt/meta.h"

namespace truss::schema {

Result<Summary> read_summary(bolt::Tx& tx) {
  Summary summary;
  TRUSS_ASSIGN(summary.meta, read_meta(tx));
  TRUSS_ASSIGN(summary.membership, read_membership(tx));
  summary.foreign = !tx.meta().root_checksum && summary.meta.consistent_index > 0;
  // A restore stores term 1, which has one entry for each member. Level 3.4 never updates the term.
  const std::size_t members = summary.membership.members.size();
  if (summary.meta.term == 1 && members > 0 && summary.meta.consistent_index > members)
    summary.meta.term = 0;
  return summary;
}

}  // namespace truss::schema
