#include "truss/recovery/received_snapshot.h"

#include "truss/apply/database_membership.h"
#include "truss/apply/db_summary.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/verify.h"
#include "truss/schema/auth.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/v2_store.h"

namespace truss::recovery {
namespace {

template <class Decode>
Result<> decode_bucket(bolt::Tx& tx, schema::BucketId id, Decode decode) {
  TRUSS_ASSIGN(const auto bucket, tx.bucket(schema::bucket_name(id)));
  if (!bucket) return {};
  for (bolt::Cursor cursor = bucket->cursor();;) {
    TRUSS_ASSIGN(const auto pair, cursor.next());
    if (!pair) return {};
    TRUSS_TRY(decode(pair->value));
  }
}

Result<> decode_key_records(bolt::Tx& tx) {
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (!keys) return {};
  bolt::Cursor cursor = keys->cursor();
  for (schema::Revision last{-1, 0};;) {
    TRUSS_ASSIGN(const auto pair, cursor.next());
    if (!pair) return {};
    TRUSS_ASSIGN(const auto record, schema::decode_revision(pair->key));
    TRUSS_TRY(schema::decode_key_value(pair->value));
    if (record.revision <= last) return fail(Code::kCorruption, "revisions are out of order");
    last = record.revision;
  }
}

}  // namespace

Result<> verify_received(FileSystem& files, const std::string& path) {
  TRUSS_ASSIGN(const auto corrupt, bolt::verify_file(files, path));
  if (!corrupt.empty()) return fail(Code::kCorruption, corrupt.front().message);
  TRUSS_ASSIGN(const auto db, bolt::DB::open(files, path, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  if (bolt::meta_of(tx).root_checksum) return {};
  TRUSS_TRY(schema::read_leases(tx));
  TRUSS_TRY(schema::read_alarms(tx));
  TRUSS_TRY(decode_bucket(tx, schema::BucketId::kAuthUsers, schema::decode_auth_user));
  TRUSS_TRY(decode_bucket(tx, schema::BucketId::kAuthRoles, schema::decode_auth_role));
  return decode_key_records(tx);
}

std::string received_db_path(const std::string& snap_dir, raft::Index index) {
  return join_path(snap_dir, snap::snap_db_file_name(index));
}

Result<> add_missing_v2_data(FileSystem& files, const std::string& path, raft::Snapshot& snapshot) {
  if (!snapshot.data.empty()) return {};
  TRUSS_ASSIGN(const DbSummary db, read_db_summary(files, path));
  const snap::V2Membership membership = membership_at(snapshot.metadata, db);
  if (membership.members.empty()) {
    return fail(Code::kFailedPrecondition,
                path + ": neither the received database nor its snapshot lists the members");
  }
  snapshot.data = SharedBytes::copy(snap::write_v2_store(membership));
  return {};
}

Result<> check_received(FileSystem& files, const std::string& path, const raft::Snapshot& snapshot,
                        CompatLevel level) {
  const auto refuse = [&](const std::string& why) {
    return fail(Code::kFailedPrecondition, path + ": " + why);
  };
  TRUSS_ASSIGN(const auto document,
               snap::parse_v2_store(snapshot.data.view(), snap::V2Keys::kIgnore));
  TRUSS_TRY(verify_received(files, path));
  TRUSS_ASSIGN(const DbSummary facts, read_db_summary(files, path));
  const std::uint64_t index = facts.meta.consistent_index;
  if (index < snapshot.metadata.index.value()) {
    return refuse("the received database has consistent index " + std::to_string(index) +
                  ", which is older than its snapshot at index " +
                  std::to_string(snapshot.metadata.index.value()));
  }
  const auto version = parse_version(document.version);
  if (version && *version > cluster::version_of(level)) {
    return refuse("the cluster version is " + document.version +
                  ", but this member runs at compatibility level " +
                  std::string(level_name(level)) +
                  "; run the archive or image for that version, or raise --compat");
  }
  return {};
}

}  // namespace truss::recovery
