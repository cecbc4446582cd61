#include "truss/waltool/database.h"

#include "truss/cluster/member_json.h"
#include "truss/common/coding.h"
#include "truss/tool/unlocked_files.h"

namespace truss::waltool {
namespace {

Result<schema::Summary> read_once(FileSystem& fs, const std::string& path, std::uint64_t txid) {
  TRUSS_ASSIGN(const FileInfo info, fs.stat(path));
  if (info.size == 0) return fail(Code::kCorruption, path + ": the file is empty");
  TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs, path, txid));
  TRUSS_ASSIGN(schema::Summary out, schema::read_summary(db.tx));
  TRUSS_ASSIGN(out.revision, db.last_revision());
  return out;
}

}  // namespace

Result<OpenDb> OpenDb::read(FileSystem& fs, const std::string& path, std::uint64_t txid) {
  OpenDb out;
  out.unlocked_ = std::make_unique<tool::UnlockedFiles>(fs);
  const bolt::Options options{.read_only = true, .low_memory = true, .txid = txid};
  TRUSS_ASSIGN(out.file_, bolt::DB::open(*out.unlocked_, path, options));
  TRUSS_ASSIGN(out.tx, out.file_->begin_read());
  return out;
}

Result<OpenDb> OpenDb::edit(FileSystem& fs, const std::string& path, Process* process) {
  OpenDb out;
  bolt::FatalHandler fatal;
  if (process != nullptr) fatal = [process](std::string_view why) { process->fatal(why); };
  const bolt::Options options{.low_memory = true, .page_checksums = false};
  TRUSS_ASSIGN(out.file_, bolt::DB::open(fs, path, options, fatal));
  TRUSS_ASSIGN(out.tx, out.file_->begin_write());
  return out;
}

Result<std::optional<ByteView>> OpenDb::get(BucketId id, ByteView key) {
  TRUSS_ASSIGN(const auto bucket, find(id));
  return bucket ? bucket->get(key) : std::nullopt;
}

Result<std::int64_t> OpenDb::last_revision() {
  TRUSS_ASSIGN(const auto keys, find(BucketId::kKey));
  TRUSS_ASSIGN(const auto last, keys ? keys->cursor().last() : std::nullopt);
  return last && last->key.size() >= 8 ? static_cast<std::int64_t>(load_be64(last->key.data())) : 0;
}

Result<Pairs> OpenDb::pairs(BucketId id) {
  Pairs out;
  TRUSS_TRY(each_pair(id, [&](const bolt::KeyValue& pair) {
    out.emplace_back(pair.key, pair.value);
    return Result<>();
  }));
  return out;
}

Result<> OpenDb::replace(BucketId id, const Pairs& pairs) {
  TRUSS_ASSIGN(const auto old, find(id));
  if (old) TRUSS_TRY(tx.remove_bucket(bucket_name(id)));
  TRUSS_ASSIGN(bolt::Bucket bucket, make(id));
  for (const auto& [key, value] : pairs) TRUSS_TRY(bucket.put(key, value));
  return {};
}

Result<DbMembers> OpenDb::members() {
  DbMembers out;
  TRUSS_ASSIGN(out.members, pairs(BucketId::kMembers));
  TRUSS_ASSIGN(out.removed, pairs(BucketId::kMembersRemoved));
  TRUSS_ASSIGN(out.conf_state, get(BucketId::kMeta, schema::kConfStateKey));
  return out;
}

Result<> OpenDb::commit_members(const DbMembers& records) {
  TRUSS_TRY(replace(BucketId::kMembers, records.members));
  TRUSS_TRY(replace(BucketId::kMembersRemoved, records.removed));
  TRUSS_ASSIGN(bolt::Bucket meta, make(BucketId::kMeta));
  TRUSS_TRY(records.conf_state ? meta.put(schema::kConfStateKey, *records.conf_state)
                               : meta.remove(schema::kConfStateKey));
  return tx.commit();
}

Result<> OpenDb::commit_members(const std::vector<cluster::Member>& current,
                                const std::vector<cluster::Member>& retired) {
  TRUSS_ASSIGN(DbMembers records, members());
  records.members.clear();
  schema::ConfState conf;
  for (const cluster::Member& member : current) {
    const std::string key = schema::member_key(member.id);
    records.members.emplace_back(key, cluster::member_json(member));
    std::erase_if(records.removed, [&](const auto& pair) { return pair.first == key; });
    (member.is_learner ? conf.learners : conf.voters).push_back(member.id.value());
  }
  for (const cluster::Member& member : retired)
    records.removed.emplace_back(schema::member_key(member.id), schema::kRemovedValue);
  if (records.conf_state) records.conf_state = schema::encode_conf_state(conf);
  return commit_members(records);
}

Result<schema::Summary> read_db(FileSystem& fs, const std::string& path, std::uint64_t txid) {
  // A writer may change the pages under a reader. The next attempt reads a newer root.
  constexpr int kTries = 5;
  for (int i = 1;; ++i) {
    auto facts = read_once(fs, path, txid);
    if (facts || i == kTries || facts.error().code != Code::kCorruption) return facts;
  }
}

std::int64_t current_revision(const schema::Summary& db) {
  return std::max<std::int64_t>({1, db.revision, db.meta.compacted().value_or(0)});
}

}  // namespace truss::waltool
