#include "truss/snaptool/verify.h"

#include <algorithm>

#include "index_check.h"
#include "truss/bolt/live_check.h"
#include "truss/bolt/meta_pages.h"
#include "truss/common/coding.h"
#include "truss/schema/buckets.h"
#include "truss/schema/membership.h"
#include "truss/schema/meta.h"
#include "truss/schema/records.h"
#include "truss/snap/image.h"
#include "truss/tool/next.h"

namespace truss::snaptool {
namespace {

using schema::bucket_name;
using schema::BucketId;

class Verifier {
 public:
  Verifier(FileSystem& fs, bool skip_hash_check, const FaultSink& fault, const Progress& progress)
      : fs_(fs), skip_hash_check_(skip_hash_check), fault_(fault), progress_(progress) {}

  Result<Inventory> run(const std::string& path, DbFile::Lock lock = DbFile::Lock::kShared) {
    TRUSS_ASSIGN(const std::string db, db_path_of(fs_, path));
    auto file = DbFile::open(fs_, db, lock);
    if (file && is_truncated(*file)) return count_remains(file->tx());
    // A wrong size already explains why there is no trailer.
    if (!file || carries_hash(db, file->file_bytes(), file->db().page_size()))
      TRUSS_TRY(trailer(db));
    if (!file) {
      out_.unread = true;
      TRUSS_TRY(judge("pages", file));
      return out_;
    }
    out_.page_bytes = file->db().page_size();
    out_.image_bytes = file->tx().size_bytes();
    check_size(*file);
    if (const std::string lost = lost_meta_page(fs_, db); !lost.empty()) say("pages", lost);
    TRUSS_TRY(pages(*file));
    TRUSS_TRY(file->if_unchanged(contents(file->tx())));
    return out_;
  }

 private:
  void say(std::string_view place, const std::string& what) {
    if (truncated_) return;
    ++out_.faults;
    fault_(place, what);
  }
  /// Damage is a fault and no error. Anything else stays one.
  template <class T>
  Result<> judge(std::string_view place, const Result<T>& result) {
    if (result) return {};
    if (result.error().code != Code::kCorruption) return Unexpected(result.error());
    say(place, tool::message_of(result.error()));
    return {};
  }

  /// A truncation is one fault, however many pages refer to the missing part.
  bool is_truncated(DbFile& file) {
    if (file.file_bytes() >= file.tx().size_bytes()) return false;
    out_.unread = true;
    out_.page_bytes = file.db().page_size();
    out_.image_bytes = file.tx().size_bytes();
    say("pages", file.path() + ": the file is truncated: it has " +
                     std::to_string(file.file_bytes()) + " of the database's " +
                     std::to_string(out_.image_bytes) + " bytes");
    return true;
  }

  /// Counts the buckets that a truncated file still has. Their faults are not reported.
  Inventory count_remains(bolt::Tx& tx) {
    truncated_ = true;
    (void)meta(tx);
    (void)leases(tx);
    (void)membership(tx);
    Inventory without_keys = out_;
    if (!keys(tx) || out_.gaps > 0) return without_keys;
    return out_;
  }

  Result<> trailer(const std::string& db) {
    if (skip_hash_check_) return {};
    TRUSS_ASSIGN(const FileInfo file, fs_.stat(db));
    if (!snap::has_image_hash(file.size) && is_members_own(fs_, db)) return {};
    const Result<> right = check_trailer(fs_, db, true, progress_);
    out_.hashed = right.has_value();
    return judge("trailer", right);
  }

  void check_size(DbFile& file) {
    const auto hashed = carries_hash(file.path(), file.file_bytes(), file.db().page_size());
    if (!hashed) return say("trailer", hashed.error().message);
    const std::uint64_t image = file.file_bytes() - (*hashed ? snap::kImageHashBytes : 0);
    if (*hashed && image != out_.image_bytes) {
      say("trailer", "the database image has " + std::to_string(image) +
                         " bytes, but its meta page specifies " + std::to_string(out_.image_bytes));
    }
  }

  Result<> pages(DbFile& file) {
    return judge("pages", file.db().check([&](const std::string& what) { say("pages", what); }));
  }

  Result<> contents(bolt::Tx& tx) {
    for (const BucketId id : {BucketId::kKey, BucketId::kMeta}) {
      const auto bucket = tx.bucket(bucket_name(id));
      TRUSS_TRY(judge(bucket_name(id), bucket));
      if (bucket && !*bucket)
        say(bucket_name(id), "this bucket is missing, so the file is not an etcd database");
    }
    TRUSS_TRY(judge("meta", meta(tx)));
    TRUSS_TRY(judge("lease", leases(tx)));
    TRUSS_TRY(judge("members", membership(tx)));
    TRUSS_TRY(judge("alarm", schema::read_alarms(tx)));
    TRUSS_TRY(judge("auth", schema::read_auth_enabled(tx)));
    TRUSS_TRY(judge("authUsers", messages(tx, BucketId::kAuthUsers)));
    TRUSS_TRY(judge("authRoles", messages(tx, BucketId::kAuthRoles)));
    const Result<> counted = keys(tx);
    out_.unread = !counted;
    return judge("key", counted);
  }

  Result<> meta(bolt::Tx& tx) {
    TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
    const auto read = read_revisions(tx);
    if (!read) return {};  // keys() will meet the same, and say so
    const Revisions revisions = *read;
    out_.revision = revisions.newest;
    out_.compact_revision = revisions.compact;
    const std::int64_t scheduled = meta.scheduled_compact.value_or(-1);
    const std::int64_t finished = meta.finished_compact.value_or(-1);
    if (finished > scheduled) {
      say("meta", "the finished compaction, at revision " + std::to_string(finished) +
                      ", is later than the last scheduled compaction, at revision " +
                      std::to_string(scheduled));
    }
    if (revisions.compact > revisions.newest && revisions.newest > 0) {
      ++out_.gaps;
      say("meta", "the compaction revision " + std::to_string(revisions.compact) +
                      " is higher than the newest revision " + std::to_string(revisions.newest));
    }
    return {};
  }

  Result<> leases(bolt::Tx& tx) {
    TRUSS_ASSIGN(const auto leases, schema::read_leases(tx));
    out_.leases = leases.size();
    for (const schema::LeaseRecord& lease : leases) {
      leases_.insert(lease.id);
      if (lease.id <= 0) say("lease", "lease ID " + std::to_string(lease.id) + " is not positive");
      if (lease.ttl > 0 && lease.remaining_ttl >= 0 && lease.remaining_ttl <= lease.ttl) continue;
      say("lease", "lease " + std::to_string(lease.id) + " has invalid times: TTL " +
                       std::to_string(lease.ttl) + " s, remaining " +
                       std::to_string(lease.remaining_ttl) + " s");
    }
    return {};
  }

  Result<> membership(bolt::Tx& tx) {
    TRUSS_ASSIGN(const schema::Membership all, schema::read_membership(tx));
    out_.members = all.members.size();
    for (const cluster::Member& member : all.members) {
      if (!std::count(all.removed.begin(), all.removed.end(), member.id)) continue;
      say("members", "member " + schema::member_key(member.id) +
                         " is listed as both a current and a removed member");
    }
    return {};
  }

  /// Values of a bucket that are protobuf messages.
  Result<> messages(bolt::Tx& tx, BucketId id) {
    TRUSS_ASSIGN(const auto bucket, tx.bucket(bucket_name(id)));
    if (!bucket) return {};
    bolt::Cursor cursor = bucket->cursor();
    TRUSS_ASSIGN(auto pair, cursor.first());
    while (pair) {
      PbReader in(pair->value);
      while (in.next()) {
      }
      if (!in.ok())
        say(bucket_name(id), "key " + truss::quoted(pair->key) + ": malformed protobuf");
      TRUSS_ASSIGN(pair, cursor.next());
    }
    return {};
  }

  Result<> keys(bolt::Tx& tx) {
    IndexCheck index(out_, leases_, [&](const std::string& what) { say("key", what); });
    TRUSS_TRY(for_each_record(tx, {}, [&](const Record& record) -> Result<bool> {
      index.add(record);
      return true;
    }));
    return index.finish(tx);
  }

  FileSystem& fs_;
  const bool skip_hash_check_;
  const FaultSink& fault_;
  const Progress& progress_;
  Inventory out_;
  bool truncated_ = false;
  absl::flat_hash_set<std::int64_t> leases_;
};

/// Returns nothing if the member has committed since `watch` began, because pages may have been
/// reused. Faults are held back until that is known.
Result<std::optional<Inventory>> verify_one_state(FileSystem& fs, const std::string& db,
                                                  const bolt::CommitWatch& watch,
                                                  const FaultSink& fault) {
  constexpr std::size_t kMaxHeldFaults = 1000;
  if (watch.moved_on()) return std::nullopt;
  std::vector<std::pair<std::string, std::string>> held;
  const FaultSink hold = [&](std::string_view place, const std::string& what) {
    if (held.size() < kMaxHeldFaults) held.emplace_back(place, what);
  };
  const auto found = Verifier(fs, true, hold, {}).run(db, DbFile::Lock::kNone);
  if (watch.moved_on()) return std::nullopt;
  TRUSS_TRY(found);
  for (const auto& [place, what] : held) fault(place, what);
  return *found;
}

Result<Inventory> verify_running(FileSystem& fs, const std::string& db, const FaultSink& fault,
                                 const Progress& progress) {
  TRUSS_ASSIGN(const auto file, fs.open(db, {}));
  TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(*file));
  TRUSS_ASSIGN(const std::uint64_t bytes, file->size());
  Inventory out{.in_parts = true};
  const auto report = [&](const std::string& what) {
    ++out.faults;
    fault("pages", what);
  };
  const auto tree = bolt::check_live(fs, db, report, [&](double done) {
    if (progress) progress(static_cast<std::uint64_t>(done * static_cast<double>(bytes)), bytes);
    return Result<>();
  });
  if (!tree && tree.error().code != Code::kCorruption) return Unexpected(tree.error());
  if (!tree) report(tree.error().message);
  if (out.faults == 0) {
    TRUSS_ASSIGN(const auto whole, verify_one_state(fs, db, watch, fault));
    if (whole) out = *whole;
  }
  out.running = true;
  return out;
}

}  // namespace

Result<Inventory> verify(FileSystem& fs, const std::string& path, bool skip_hash_check,
                         const FaultSink& fault, const Progress& progress) {
  if (is_members_own(fs, path)) {
    TRUSS_ASSIGN(const std::string db, db_path_of(fs, path));
    const auto file = DbFile::open(fs, db);
    if (!file && file.error().code == Code::kUnavailable)
      return verify_running(fs, db, fault, progress);
  }
  return Verifier(fs, skip_hash_check, fault, progress).run(path);
}

}  // namespace truss::snaptool
