#include "truss/bolt/bolt.h"
#include "truss/common/coding.h"
#include "truss/schema/buckets.h"
#include "truss/schema/membership.h"
#include "truss/schema/meta.h"
#include "truss/tool/unlocked_files.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {
namespace {

// Beside a writer, pages may change under a reader; the next look is at a newer root.
constexpr int kTries = 5;

Result<std::int64_t> last_revision(bolt::Tx& tx) {
  TRUSS_ASSIGN(const auto bucket, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (!bucket) return 0;
  TRUSS_ASSIGN(const auto last, bucket->cursor().last());
  if (!last || last->key.size() < 8) return 0;
  return static_cast<std::int64_t>(load_be64(last->key.data()));
}

Result<DbFacts> read_once(FileSystem& fs, const std::string& path, std::uint64_t txid) {
  TRUSS_ASSIGN(const FileInfo info, fs.stat(path));
  if (info.size == 0) return fail(Code::kCorruption, path + ": the file is empty");
  bolt::Options options;
  options.read_only = true;
  options.txid = txid;
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, options));
  TRUSS_ASSIGN(auto tx, db->begin_read());
  TRUSS_ASSIGN(const auto meta, schema::read_meta(tx));
  TRUSS_ASSIGN(const auto membership, schema::read_membership(tx));
  DbFacts out;
  out.consistent_index = meta.consistent_index;
  out.term = meta.term;
  out.compacted = meta.finished_compact.value_or(0);
  out.storage_version = meta.storage_version.value_or("");
  out.has_conf_state = meta.conf_state.has_value();
  out.cluster_version = membership.cluster_version;
  for (const raft::NodeId id : membership.removed) out.removed.push_back(id.value());
  const auto first = [](const std::vector<std::string>& urls) {
    return urls.empty() ? std::string() : urls.front();
  };
  for (const auto& member : membership.members) {
    out.members[member.id.value()] = member.is_learner;
    out.addresses[member.id.value()] = {member.name, first(member.peer_urls),
                                        first(member.client_urls)};
  }
  TRUSS_ASSIGN(out.revision, last_revision(tx));
  return out;
}

}  // namespace

Result<DbFacts> read_db(FileSystem& fs, const std::string& path, std::uint64_t txid) {
  tool::UnlockedFiles files(fs);
  for (int i = 1;; ++i) {
    auto facts = read_once(files, path, txid);
    if (facts || i == kTries || facts.error().code != Code::kCorruption) return facts;
  }
}

}  // namespace truss::waltool
