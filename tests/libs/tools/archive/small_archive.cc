#include "small_archive.h"

#include <doctest/doctest.h>

#include <fstream>

#include "format/crypto.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/schema/buckets.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"
#include "truss/snaptool/key_source.h"
#include "write/base_backup.h"
#include "write/lineage.h"

namespace truss::archive_test {
namespace {

Time time_of(std::int64_t revision) { return second(10 * static_cast<int>(revision)); }

}  // namespace

SmallArchive::SmallArchive(Key encrypt_to)
    : key(std::move(encrypt_to)),
      store(directory_store(files, directory / "archive")),
      writer(key, {.revision = 1}, "") {
  begin_timeline();
  take_base_backup();
}

void SmallArchive::begin_timeline() {
  const ObjectHeader start{.id = {writer.header().id.timeline + 1, 0},
                           .timeline_uid = random_bytes(8),
                           .revision = writer.header().revision,
                           .epoch = 1,
                           .epoch_start = wall_time(writer.header().revision)};
  writer = SegmentWriter(key, start, "");
}

Time SmallArchive::wall_time(std::int64_t revision) const {
  return time_of(revision) + clock_error_;
}

void SmallArchive::jump_clock(int seconds) {
  clock_error_ += std::chrono::seconds(seconds);
  ObjectHeader& header = writer.header();
  header.epoch = header.id.number;
  header.epoch_start = wall_time(header.revision) + std::chrono::seconds(6);
}

void SmallArchive::put(const std::string& name, const std::string& value, std::int64_t lease) {
  auto& [created, version] = live_.try_emplace(name, writer.header().revision + 1, 0).first->second;
  change({.key = name,
          .create_revision = created,
          .version = ++version,
          .value = value,
          .lease = lease},
         false);
}

void SmallArchive::remove(const std::string& name) {
  live_.erase(name);
  change({.key = name}, true);
}

void SmallArchive::change(schema::KeyValueView kv, bool deleted) {
  const std::int64_t revision = writer.header().revision + 1;
  Change next{revision};
  std::string buffer;
  add_record(next.records, deleted ? Tag::kDelete : Tag::kPut,
             deleted ? kv.key : canonical(kv, buffer));
  REQUIRE(writer.add(next, wall_time(revision)));
  if (!deleted) kv.mod_revision = revision;
  records_.emplace(schema::RevisionKey({revision, 0}, deleted).view(), canonical(kv, buffer));
}

void SmallArchive::close_segment(bool confirmed) {
  if (confirmed) writer.header().access_revision = writer.header().revision;
  writer.header().time = wall_time(writer.header().revision) + std::chrono::seconds(5);
  writer.header().steady_time = time_of(writer.header().revision) + std::chrono::seconds(5);
  const std::string bytes = writer.close().value();
  REQUIRE(put_object(*store, writer.last().id.name(), bytes));
}

std::unique_ptr<bolt::DB> SmallArchive::database() {
  auto db = bolt::DB::open(disk_, "/db" + std::to_string(++databases_), {.page_checksums = false})
                .value();
  bolt::Tx tx = db->begin_write().value();
  REQUIRE(schema::create_buckets(tx));
  for (const auto& record : records_)
    REQUIRE(tx.bucket("key").value()->put(record.first, record.second));
  REQUIRE(
      tx.bucket("auth").value()->put(schema::kAuthRevisionKey, schema::encode_u64(auth_revision)));
  if (auth_enabled) REQUIRE(tx.bucket("auth").value()->put(schema::kAuthEnabledKey, "\1"));
  REQUIRE(tx.commit());
  return db;
}

Result<std::uint64_t> SmallArchive::prune_before(int horizon, std::uint64_t keep_base_backups,
                                                 const std::function<bool()>& stop) {
  const PruneOptions options{
      {std::chrono::seconds(1), keep_base_backups}, second(1'000'000'000), second(horizon + 1)};
  return prune(*store, plan_prune(read_catalog(*store).value(), options), stop);
}

void SmallArchive::take_base_backup() {
  const auto db = database();
  ObjectHeader header = writer.header();
  header.id.kind = ObjectKind::kBaseBackup;
  header.time = wall_time(header.revision);
  header.steady_time = time_of(header.revision);
  header.fingerprint =
      encode_fingerprint(fingerprint_of(*db, header.revision, detail_of(header)).value());
  REQUIRE(store_base_backup(*store, *db, header, key, [] { return false; }));
}

Archive SmallArchive::open() {
  warnings.clear();
  return {{files, clock, {}, {}, directory.path()},
          directory_store(files, store->address()),
          read_catalog(*store).value(),
          {key},
          [this](const std::string& what) { warnings += what + "\n"; }};
}

Result<std::string> SmallArchive::keys_at(const Point& point, const snaptool::KeySet& selected) {
  TRUSS_ASSIGN(snaptool::DbFile db, open_db(open(), point, selected));
  TRUSS_TRY(snaptool::check_pages(db));
  TRUSS_ASSIGN(const auto keys, snaptool::file_keys(db, {}, 0));
  std::string text;
  while (const auto kv = keys->next().value())
    text += std::string(kv->key) + "=" + std::string(kv->value) + " ";
  return text;
}

Result<std::int64_t> SmallArchive::dry_run(const Point& point, bool allow_outdated_auth) {
  SystemProcess process;
  testing::MemoryLogger log;
  const RestoreOptions options{.point = point,
                               .members = {{"", directory / "data"}},
                               .dry_run = true,
                               .allow_outdated_auth = allow_outdated_auth};
  TRUSS_ASSIGN(const Restored restored, restore(open(), process, log, options));
  return restored.moment.revision;
}

void overwrite(const std::string& path, const std::string& bytes) {
  std::ofstream(path, std::ios::binary) << bytes;
}

}  // namespace truss::archive_test
