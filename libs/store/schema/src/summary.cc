#include "truss/schema/summary.h"

#include "truss/bolt/bolt.h"
#include "truss/bolt/meta.h"
#include "truss/schema/stored_term.h"

namespace truss::schema {

Result<Summary> read_summary(bolt::Tx& tx) {
  Summary summary;
  TRUSS_ASSIGN(summary.meta, read_meta(tx));
  TRUSS_ASSIGN(summary.membership, read_membership(tx));
  summary.foreign = !bolt::meta_of(tx).root_checksum && summary.meta.consistent_index > 0;
  if (term_may_be_outdated(summary.meta.term, summary.meta.consistent_index,
                           summary.membership.members.size(), summary.membership.cluster_version))
    summary.meta.term = 0;
  return summary;
}

}  // namespace truss::schema
