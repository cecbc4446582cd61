#include "small_archive.h"

#include <doctest/doctest.h>

#include <fstream>

#include "format/crypto.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/schema/buckets.h"
#include "truss/schema/revision.h"
#include "truss/snaptool/key_source.h"
#include "write/base.h"

namespace truss::archive_test {
namespace {

Time time_of(std::int64_t revision) { return second(10 * static_cast<int>(revision)); }

}  // namespace

SmallArchive::SmallArchive(Key encrypt_to)
    : key(std::move(encrypt_to)),
      store(folder_store(files, folder / "archive")),
      writer(key, {.revision = 1}, "") {
  begin_timeline();
  take_base();
}

void SmallArchive::begin_timeline() {
  const Head start{.id = {writer.head().id.timeline + 1, 0},
                   .timeline_mark = random_bytes(8),
                   .revision = writer.head().revision};
  writer = SegmentWriter(key, start, "");
}

void SmallArchive::put(const std::string& name, const std::string& value, std::int64_t lease) {
  change({.key = name, .create_revision = 2, .version = 1, .value = value, .lease = lease}, false);
}

void SmallArchive::remove(const std::string& name) { change({.key = name}, true); }

void SmallArchive::change(schema::KeyValueView kv, bool deleted) {
  const std::int64_t revision = writer.head().revision + 1;
  Change next{revision, time_of(revision)};
  std::string room;
  add_record(next.records, deleted ? Tag::kDelete : Tag::kPut,
             deleted ? kv.key : canonical(kv, room));
  REQUIRE(writer.add(next));
  if (!deleted) kv.mod_revision = revision;
  records_.emplace(schema::RevisionKey({revision, 0}, deleted).view(), canonical(kv, room));
}

void SmallArchive::close_segment() {
  writer.head().time = time_of(writer.head().revision) + std::chrono::seconds(5);
  const std::string bytes = writer.close().value();
  REQUIRE(put_object(*store, writer.last().id.name(), bytes));
}

void SmallArchive::take_base() {
  testing::SimFileSystem disk;
  const auto db = bolt::DB::open(disk, "/db", {}).value();
  bolt::Tx tx = db->begin_write().value();
  REQUIRE(schema::create_buckets(tx));
  for (const auto& record : records_)
    REQUIRE(tx.bucket("key").value()->put(record.first, record.second));
  REQUIRE(tx.commit());
  Head head = writer.head();
  head.id.kind = ObjectKind::kBase;
  head.time = time_of(head.revision);
  REQUIRE(store_base(*store, *db, head, key, [] { return false; }));
}

Archive SmallArchive::open() {
  warnings.clear();
  return {{files, clock, {}, {}, folder.path()},
          folder_store(files, store->address()),
          read_catalog(*store).value(),
          {key},
          [this](const std::string& what) { warnings += what + "\n"; }};
}

Result<std::string> SmallArchive::keys_at(const Point& point) {
  TRUSS_ASSIGN(snaptool::DbFile db, open_db(open(), point));
  TRUSS_TRY(snaptool::check_pages(db));
  TRUSS_ASSIGN(const auto keys, snaptool::file_keys(db, {}, 0));
  std::string text;
  while (const auto kv = keys->next().value())
    text += std::string(kv->key) + "=" + std::string(kv->value) + " ";
  return text;
}

void overwrite(const std::string& path, const std::string& bytes) {
  std::ofstream(path, std::ios::binary) << bytes;
}

}  // namespace truss::archive_test
