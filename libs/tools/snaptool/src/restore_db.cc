#include "restore_db.h"

#include <algorithm>
#include <optional>

#include "image_sink.h"
#include "truss/bolt/unused_space.h"
#include "truss/cluster/member_json.h"
#include "truss/schema/buckets.h"
#include "truss/schema/history.h"
#include "truss/schema/membership.h"
#include "truss/schema/records.h"
#include "truss/snap/image.h"
#include "truss/snaptool/records.h"
#include "truss/tool/next.h"

// The db of a restored member.
namespace truss::snaptool {
namespace {

using schema::bucket_name;
using schema::BucketId;

/// Reads the image once: what is hashed is what is written.
Result<> copy(File& source, ImageSink& target, std::uint64_t bytes, const std::string& path,
              const Progress& progress) {
  while (target.bytes() < bytes) {
    const std::span<char> room = target.room();
    const std::uint64_t offset = target.bytes();
    const std::uint64_t wanted = std::min<std::uint64_t>(room.size(), bytes - offset);
    TRUSS_ASSIGN(const std::size_t got, source.pread(room.first(wanted), offset));
    if (got == 0) return fail(Code::kCorruption, path + ": the file shrank while being read");
    TRUSS_TRY(target.advance(got));
    if (progress) progress(target.bytes(), bytes);
  }
  return target.finish();
}

Result<> compare_trailer(File& source, std::uint64_t image, const snap::ImageHash& own,
                         const std::string& path) {
  snap::ImageHash expected{};
  TRUSS_ASSIGN(const std::size_t got, source.pread(expected, image));
  if (got == snap::kImageHashBytes && own == expected) return {};
  return fail(Code::kCorruption, path + ": expected sha256 " +
                                     to_hex({expected.data(), expected.size()}) + ", got " +
                                     to_hex({own.data(), own.size()}) +
                                     "; the snapshot is corrupt: restore from another copy");
}

/// Walks the pages of the snapshot. Nobody writes to it meanwhile, and where it has a SHA-256 the
/// copy was compared with that: the copy's pages are the same.
Result<> walk_pages(DbFile& file, bolt::PageSet& reached) {
  const bolt::Meta& meta = file.tx().meta();
  const bool whole = file.tx().view().page_limit == meta.high_water;
  if (!whole || meta.freelist != bolt::kNoFreelist) return check_pages(file);
  if (bolt::walk_tree(file.tx().view(), meta, true, 1, reached).empty()) return {};
  return check_pages(file);  // names the first fault, and how many there are
}

/// A snapshot from etcd or from an earlier release has deleted data in its free pages.
Result<> erase_unused(const bolt::Tx& tx, const bolt::PageSet& reached, File& source, File& copy) {
  const bool walked = tx.meta().freelist == bolt::kNoFreelist;
  TRUSS_ASSIGN(const auto unused, walked ? bolt::UnusedPages(reached, tx.view().page_size)
                                         : bolt::UnusedPages::of_tree(tx.view(), tx.meta()));
  return unused.erase(source, copy).map([](bool) {});
}

/// Empties a bucket, or makes it.
Result<bolt::Bucket> fresh_bucket(bolt::Tx& tx, BucketId id) {
  TRUSS_ASSIGN(const auto old, tx.bucket(bucket_name(id)));
  if (old) TRUSS_TRY(tx.remove_bucket(bucket_name(id)));
  return tx.create_bucket(bucket_name(id));
}

Result<> write_membership(bolt::Tx& tx, const RestorePlan& plan) {
  TRUSS_TRY(fresh_bucket(tx, BucketId::kMembersRemoved));
  TRUSS_ASSIGN(bolt::Bucket members, fresh_bucket(tx, BucketId::kMembers));
  TRUSS_ASSIGN(bolt::Bucket meta, tx.create_bucket_if_absent(bucket_name(BucketId::kMeta)));
  schema::ConfState voters;
  for (const cluster::Member& member : plan.members) {
    TRUSS_TRY(members.put(schema::member_key(member.id), cluster::member_json(member)));
    voters.voters.push_back(member.id.value());
  }
  TRUSS_TRY(meta.put(schema::kConsistentIndexKey, schema::encode_u64(plan.members.size())));
  TRUSS_TRY(meta.put(schema::kTermKey, schema::encode_u64(1)));
  return meta.put(schema::kConfStateKey, schema::encode_conf_state(voters));
}

/// etcdutl counts from the newest record, which old releases may have compacted away. The result is
/// the same as etcdutl's unless that would not raise the revision.
Result<> bump(bolt::Tx& tx, std::uint64_t by, EditedDb& out) {
  if (out.compact_revision - out.revision >= static_cast<std::int64_t>(by))
    out.revision = out.compact_revision;
  TRUSS_ASSIGN(out.revision, schema::bump_revision(tx, out.revision, by));
  out.compact_revision = out.revision;
  return {};
}

/// All others can be made anew.
Result<> check_is_etcd(bolt::Tx& tx, const std::string& path) {
  TRUSS_ASSIGN(const auto keys, tx.bucket(bucket_name(BucketId::kKey)));
  if (keys) return {};
  return fail(Code::kFailedPrecondition,
              path + ": not an etcd database: it has no bucket named \"key\"",
              tool::suggest({"boltctl", "buckets", path}));
}

}  // namespace

Result<bolt::PageSet> copy_image(FileSystem& fs, const RestoreOptions& options,
                                 const std::string& target, const Progress& progress) {
  TRUSS_ASSIGN(DbFile locked, DbFile::open(fs, options.snapshot));
  const std::string& path = locked.path();
  if (is_another_programs(locked)) TRUSS_TRY(locked.if_unchanged(check_is_etcd(locked.tx(), path)));
  auto hashed = carries_hash(path, locked.file_bytes(), locked.db().page_size());
  if (!hashed && !options.skip_hash_check) return Unexpected(hashed.error());
  const bool has_hash = snap::has_image_hash(locked.file_bytes());
  const bool check = !options.skip_hash_check && (has_hash || !is_members_own(fs, path));
  if (!has_hash && check) return Unexpected(check_trailer(fs, path, true).error());
  TRUSS_ASSIGN(const auto source, fs.open(path, {}));
  TRUSS_ASSIGN(const auto sink,
               ImageSink::create(fs, target,
                                 {.exclusive = true, .hash = check, .threads = options.threads}));
  const std::uint64_t image =
      has_hash ? locked.file_bytes() - snap::kImageHashBytes : locked.file_bytes();
  bolt::PageSet reached(locked.tx().view().page_limit);
  Result<> pages;
  const auto walk = [&] { pages = walk_pages(locked, reached); };
  Thread walker;
  if (options.threads > 1) walker = Thread("pages", walk);
  const Result<> copied = copy(*source, *sink, image, path, progress);
  if (options.threads <= 1) walk();
  walker.join();
  TRUSS_TRY(locked.if_unchanged(copied));
  if (check) TRUSS_TRY(compare_trailer(*source, image, sink->hasher().finish(), path));
  TRUSS_TRY(pages);
  TRUSS_ASSIGN(const auto restored, fs.open(target, {.write = true}));
  TRUSS_TRY(locked.if_unchanged(erase_unused(locked.tx(), reached, *source, *restored)));
  return reached;
}

Result<EditedDb> edit_db(FileSystem& fs, Process& process, const RestoreOptions& options,
                         const RestorePlan& plan, const std::string& path,
                         const bolt::PageSet& reached) {
  EditedDb out;
  TRUSS_ASSIGN(auto db, bolt::DB::open(fs, path,
                                       {.low_memory = true,
                                        .walk_threads = options.threads,
                                        .reachable = &reached,
                                        .page_checksums = true},
                                       [&](std::string_view why) { process.fatal(why); }));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_TRY(check_is_etcd(tx, options.snapshot));
  TRUSS_ASSIGN(const Revisions before, read_revisions(tx));
  out = {std::max(before.newest, std::int64_t{1}), before.compact};
  TRUSS_TRY(write_membership(tx, plan));
  if (options.mark_compacted) TRUSS_TRY(bump(tx, options.bump_revision, out));
  TRUSS_TRY(tx.commit());
  // A compaction may have removed the record of the newest revision.
  out.revision = std::max(out.revision, out.compact_revision);
  return out;
}

}  // namespace truss::snaptool
