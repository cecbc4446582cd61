#include "db_history.h"

#include <algorithm>
#include <optional>
#include <string>

#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/revision.h"

namespace truss::waltool {
namespace {

std::string revisions(std::int64_t first, std::int64_t last) {
  const std::string from = std::to_string(first);
  return first == last ? "revision " + from + " is missing"
                       : "revisions " + from + " to " + std::to_string(last) + " are missing";
}

Result<std::string> read_records(bolt::Tx& tx, std::int64_t compacted) {
  TRUSS_ASSIGN(const auto bucket, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  std::string gap;
  if (!bucket) return gap;
  std::int64_t next = std::max<std::int64_t>(compacted, 1) + 1;
  bolt::Cursor cursor = bucket->cursor();
  TRUSS_ASSIGN(auto pair, cursor.first());
  while (pair) {
    TRUSS_ASSIGN(const auto at, schema::decode_revision(pair->key));
    TRUSS_TRY(schema::decode_key_value(pair->value));
    if (at.revision.main > next && gap.empty()) gap = revisions(next, at.revision.main - 1);
    next = std::max(next, at.revision.main + 1);
    TRUSS_ASSIGN(pair, cursor.next());
  }
  return gap;
}

}  // namespace

Result<std::string> check_history(bolt::Tx& tx) {
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  const std::int64_t compacted =
      std::max(meta.scheduled_compact.value_or(0), meta.finished_compact.value_or(0));
  return read_records(tx, compacted);
}

}  // namespace truss::waltool
