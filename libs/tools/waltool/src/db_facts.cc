#include <algorithm>
#include <array>
#include <cerrno>

#include "truss/bolt/bolt.h"
#include "truss/common/coding.h"
#include "truss/schema/buckets.h"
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

Result<schema::Summary> read_once(FileSystem& fs, const std::string& path, std::uint64_t txid) {
  TRUSS_ASSIGN(const FileInfo info, fs.stat(path));
  if (info.size == 0) return fail(Code::kCorruption, path + ": the file is empty");
  bolt::Options options;
  options.read_only = true;
  options.txid = txid;
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, options));
  TRUSS_ASSIGN(auto tx, db->begin_read());
  TRUSS_ASSIGN(schema::Summary out, schema::read_summary(tx));
  TRUSS_ASSIGN(out.revision, last_revision(tx));
  return out;
}

}  // namespace

std::int64_t current_revision(const schema::Summary& db) {
  return std::max<std::int64_t>({1, db.revision, db.meta.compacted().value_or(0)});
}

bool is_fault_of_file(const Error& error) {
  constexpr std::array kOfProcess = {ENOMEM, EMFILE, ENFILE, ESTALE, ETIMEDOUT, ENOTCONN, ENODEV};
  return error.code != Code::kPermissionDenied &&
         std::ranges::count(kOfProcess, error.sys_errno) == 0;
}

Result<schema::Summary> read_db(FileSystem& fs, const std::string& path, std::uint64_t txid) {
  tool::UnlockedFiles files(fs);
  for (int i = 1;; ++i) {
    auto facts = read_once(files, path, txid);
    if (facts || i == kTries || facts.error().code != Code::kCorruption) return facts;
  }
}

}  // namespace truss::waltool
