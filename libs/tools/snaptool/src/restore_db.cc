#include "restore_db.h"

#include <algorithm>
#include <optional>

#include "image_sink.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/open_hints.h"
#include "truss/bolt/page.h"
#include "truss/bolt/unused_space.h"
#include "truss/cluster/member_json.h"
#include "truss/recovery/database_end.h"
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
  const bolt::Meta& meta = bolt::meta_of(file.tx());
  const bool whole = bolt::view_of(file.tx()).page_limit == meta.high_water;
  if (!whole || meta.freelist != bolt::kNoFreelist) return check_pages(file);
  if (bolt::walk_tree(bolt::view_of(file.tx()), meta, true, 1, reached).empty()) return {};
  return check_pages(file);  // names the first fault, and how many there are
}

/// A snapshot from etcd or from an earlier release has deleted data in its free pages.
Result<> erase_unused(const bolt::Tx& tx, const bolt::PageSet& reached, File& source, File& copy) {
  const bool walked = bolt::meta_of(tx).freelist == bolt::kNoFreelist;
  TRUSS_ASSIGN(const auto unused,
               walked ? bolt::UnusedPages(reached, bolt::view_of(tx).page_size)
                      : bolt::UnusedPages::of_tree(bolt::view_of(tx), bolt::meta_of(tx)));
  return unused.erase(source, copy).transform([](bool) {});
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

/// All others can be made anew.
Result<> check_is_etcd(bolt::Tx& tx, const std::string& path) {
  TRUSS_ASSIGN(const auto keys, tx.bucket(bucket_name(BucketId::kKey)));
  if (keys) return {};
  return fail(Code::kFailedPrecondition,
              path + ": not an etcd database: it has no bucket named \"key\"",
              tool::suggest({"boltctl", "buckets", path}));
}

/// Checks the kind and the size of the file. Returns whether its trailer is to be compared.
Result<bool> check_outline(FileSystem& fs, const RestoreOptions& options, DbFile& file) {
  const std::string& path = file.path();
  if (is_another_programs(file)) TRUSS_TRY(file.if_unchanged(check_is_etcd(file.tx(), path)));
  if (options.skip_hash_check) return false;
  TRUSS_ASSIGN(const bool has_hash, recovery::ends_with_hash(fs, path));
  if (has_hash || is_members_own(fs, path)) return has_hash;
  return Unexpected(check_trailer(fs, path, true).error());
}

std::uint64_t bytes_before_trailer(const DbFile& file) {
  const std::uint64_t bytes = file.file_bytes();
  return snap::has_image_hash(bytes) ? bytes - snap::kImageHashBytes : bytes;
}

}  // namespace

Result<snap::ImageHash> hash_image(FileSystem& fs, const DbFile& file, const Progress& progress) {
  TRUSS_ASSIGN(const auto source, fs.open(file.path(), {}));
  const std::uint64_t bytes = bytes_before_trailer(file);
  snap::ImageHasher hasher;
  std::string chunk(std::size_t{256} << 10, '\0');
  for (std::uint64_t offset = 0; offset < bytes;) {
    chunk.resize(std::min<std::uint64_t>(chunk.size(), bytes - offset));
    TRUSS_ASSIGN(const std::size_t got, source->pread(chunk, offset));
    if (got == 0)
      return fail(Code::kCorruption, file.path() + ": the file shrank while being read");
    hasher.update({chunk.data(), got});
    offset += got;
    if (progress) progress(offset, bytes);
  }
  return hasher.finish();
}

Result<snap::ImageHash> check_image(FileSystem& fs, const RestoreOptions& options, DbFile& file,
                                    const Progress& progress) {
  TRUSS_ASSIGN(const bool check, check_outline(fs, options, file));
  TRUSS_ASSIGN(const snap::ImageHash hash, file.if_unchanged(hash_image(fs, file, progress)));
  if (check) {
    TRUSS_ASSIGN(const auto source, fs.open(file.path(), {}));
    TRUSS_TRY(compare_trailer(*source, bytes_before_trailer(file), hash, file.path()));
  }
  bolt::PageSet reached(bolt::view_of(file.tx()).page_limit);
  TRUSS_TRY(file.if_unchanged(walk_pages(file, reached)));
  return hash;
}

Result<SourceImage> copy_image(FileSystem& fs, const RestoreOptions& options,
                               const std::string& target, const Progress& progress) {
  TRUSS_ASSIGN(DbFile locked, DbFile::open(fs, options.snapshot));
  const std::string& path = locked.path();
  TRUSS_ASSIGN(const bool check, check_outline(fs, options, locked));
  const bool hashes = check || options.ids_from_content;
  TRUSS_ASSIGN(const auto source, fs.open(path, {}));
  TRUSS_ASSIGN(const auto sink,
               ImageSink::create(fs, target,
                                 {.exclusive = true, .hash = hashes, .threads = options.threads}));
  const std::uint64_t image = bytes_before_trailer(locked);
  bolt::PageSet reached(bolt::view_of(locked.tx()).page_limit);
  Result<> pages;
  const auto walk = [&] { pages = walk_pages(locked, reached); };
  Thread walker;
  if (options.threads > 1) walker = Thread("pages", walk);
  const Result<> copied = copy(*source, *sink, image, path, progress);
  if (options.threads <= 1) walk();
  walker.join();
  TRUSS_TRY(locked.if_unchanged(copied));
  const snap::ImageHash hash = hashes ? sink->hasher().finish() : snap::ImageHash();
  if (check) TRUSS_TRY(compare_trailer(*source, image, hash, path));
  TRUSS_TRY(pages);
  TRUSS_ASSIGN(const auto restored, fs.open(target, {.write = true}));
  TRUSS_TRY(locked.if_unchanged(erase_unused(locked.tx(), reached, *source, *restored)));
  return SourceImage{std::move(reached), hash};
}

Result<EditedDb> restored_revisions(bolt::Tx& tx, const RestoreOptions& options) {
  TRUSS_TRY(check_is_etcd(tx, options.snapshot));
  TRUSS_ASSIGN(const Revisions before, read_revisions(tx));
  const std::int64_t newest = std::max(before.newest, std::int64_t{1});
  // A compaction may have removed the record of the newest revision.
  if (!options.mark_compacted) return EditedDb{std::max(newest, before.compact), before.compact};
  // etcdutl counts from the newest record. The result is the same as etcdutl's unless that would
  // not raise the revision.
  const auto bump = static_cast<std::int64_t>(options.bump_revision);
  const std::int64_t from = before.compact - newest >= bump ? before.compact : newest;
  if (bump > INT64_MAX - from) {
    return fail(Code::kInvalidArgument, "--bump-revision " + std::to_string(bump) +
                                            " is too large: the revision would overflow");
  }
  return EditedDb{from + bump, from + bump};
}

Result<EditedDb> edit_db(FileSystem& fs, Process& process, const RestoreOptions& options,
                         const RestorePlan& plan, const std::string& path,
                         const bolt::PageSet& reached) {
  TRUSS_ASSIGN(
      auto db,
      bolt::open_with_hints(
          fs, path, {.low_memory = true, .walk_threads = options.threads, .page_checksums = true},
          {.reachable = &reached}, [&](std::string_view why) { process.fatal(why); }));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_ASSIGN(const EditedDb out, restored_revisions(tx, options));
  TRUSS_TRY(write_membership(tx, plan));
  const std::uint64_t bump = options.bump_revision;
  if (bump > 0)
    TRUSS_TRY(schema::bump_revision(tx, out.revision - static_cast<std::int64_t>(bump), bump));
  TRUSS_TRY(tx.commit());
  return out;
}

}  // namespace truss::snaptool
