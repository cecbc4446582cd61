// Single faults, and what each tool says about them.
#include <algorithm>

#include "tools.h"
#include "truss/bolt/bolt.h"
#include "truss/schema/key_value.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"
#include "truss/tool/exit_code.h"

namespace truss::walctl_test {
namespace {

Files replaced(Files files, const std::string& path, const std::string& from,
               const std::string& to) {
  std::string& bytes = files.at(path);
  REQUIRE(bytes.find(from) != std::string::npos);
  for (auto at = bytes.find(from); at != std::string::npos; at = bytes.find(from, at))
    bytes.replace(at, from.size(), to);
  return files;
}

/// Commits `change` to the database of etcd's member. The file gets no page checksums.
Files changed_member(const std::function<void(bolt::Tx&)>& change,
                     Files files = stored().etcd_member) {
  Tools tools(files);
  change_db(tools.disk, kDatabase, change);
  files[kDatabase] = read_file(tools.disk, kDatabase).value();
  return files;
}

/// Returns a snapshot with a correct hash of that database.
Files changed_snapshot(const std::function<void(bolt::Tx&)>& change) {
  Tools tools(changed_member(change));
  const auto db = bolt::DB::open(tools.disk, kDatabase, {.read_only = true}).value();
  std::string image;
  REQUIRE(db->begin_read().value().write_to([&](ByteView piece) {
    image += piece;
    return Result<>();
  }));
  return {{kSnapshot, with_hash(image)}};
}

/// Adds a new key. The newest revision of etcd's member is 271.
void put_key(bolt::Tx& tx, std::int64_t revision, std::int64_t lease) {
  put(tx, "key", schema::RevisionKey({revision, 0}).view(),
      schema::encode_key_value({"new", revision, revision, 1, "value", lease}).view());
}

}  // namespace

TEST_CASE("boltctl prints no value whose page checksum is wrong") {
  Tools tools(replaced(stored().truss_member, kDatabase, "50-50-50-", "50-51-50-"));
  for (const char* line :
       {"boltctl get /data key 54", "boltctl get /data key /app/k0", "boltctl dump /data key",
        "boltctl stats /data", "boltctl compact /data --dry-run"}) {
    const Output output = tools.run(line);
    CHECK_MESSAGE((output.code != 0 && output.says("checksum mismatch")), line);
    CHECK_FALSE(output.says("50-51-50-"));
  }
  CHECK(tools.run("boltctl get /data meta consistent_index").code == 0);
  CHECK(tools.run("boltctl scan /data").says("50-51-50-"));
  const std::string fault = tools.run("boltctl check /data").out;
  const int page = std::stoi(fault.substr(fault.find("page ") + 5));
  CHECK(tools.run("boltctl check /data --from-page " + std::to_string(page)).code == 1);
}

TEST_CASE("every reader verifies the hash of a snapshot without page checksums") {
  Files files = stored().etcd_snapshot;
  files[kSnapshot].back() ^= 1;
  Tools tools(files);
  for (const char* line :
       {"boltctl check /backup.db", "boltctl dump /backup.db", "boltctl top /backup.db",
        "snapctl status /backup.db", "snapctl verify /backup.db"}) {
    const Output output = tools.run(line);
    CHECK_MESSAGE((output.code != 0 && output.says("expected sha256")), line);
  }
  CHECK(tools.run("snapctl status /backup.db --skip-hash-check").code == 0);
  CHECK(tools.run("snapctl verify /backup.db").says("sha256:     wrong\n"));
}

TEST_CASE("the trailer of a snapshot in a data directory counts only until the first commit") {
  Files files = stored().etcd_member;
  files[kDatabase] = changed_snapshot([](bolt::Tx&) {}).at(kSnapshot);
  files[kDatabase].back() ^= 1;
  Tools copied(files);
  Tools used(changed_member([](bolt::Tx& tx) { put(tx, "meta", "other", "1"); }, files));
  const auto file = used.disk.open(kDatabase, {.write = true}).value();
  REQUIRE(file->truncate(file->size().value() / 4096 * 4096 + 32));
  for (const char* line : {"boltctl check /data", "snapctl verify /data", "walctl fsck /data"}) {
    CHECK_MESSAGE(copied.run(line).code != 0, line);
    CHECK_MESSAGE(used.run(line).code == 0, line);
  }
}

TEST_CASE("a missing lease does not hide a record that cannot be decoded") {
  const auto lose_lease = [](bolt::Tx& tx) { put_key(tx, 273, 77); };
  const Output both = Tools(changed_snapshot([&](bolt::Tx& tx) {
                        put(tx, "key", schema::RevisionKey({272, 0}).view(), "\x0a\x7f");
                        lose_lease(tx);
                      })).run("snapctl verify /backup.db");
  CHECK(both.says("damaged"));
  CHECK_FALSE(both.says("Every record is readable"));
  CHECK_FALSE(both.says("next: snapctl restore"));
  CHECK(both.says("live keys:   unknown"));
  const Output with_gap = Tools(changed_snapshot(lose_lease)).run("snapctl verify /backup.db");
  CHECK(with_gap.says("revision 272 is missing"));
  CHECK(with_gap.says("Every record is readable"));
}

TEST_CASE("leases that cannot be read are unknown, and not missing") {
  Tools tools(changed_snapshot([](bolt::Tx& tx) {
    put(tx, "lease", schema::lease_key(77), "\xff");
    put_key(tx, 272, 77);
  }));
  const Output json = tools.run("snapctl verify /backup.db -o json");
  CHECK(json.says("\"faults\":1,"));
  CHECK(json.says("\"unknown\":[\"leases\"]"));
}

TEST_CASE("a negative lease ID and a compaction at the last deletion are no faults") {
  Tools tools(changed_snapshot([](bolt::Tx& tx) {
    put(tx, "lease", schema::lease_key(-5), schema::encode_lease({.id = -5, .ttl = 60}));
    for (const char* key : {"scheduledCompactRev", "finishedCompactRev"})
      put(tx, "meta", key, schema::RevisionKey({272, 0}).view());
  }));
  CHECK(tools.run("snapctl verify /backup.db").code == 0);
}

TEST_CASE("info and verify both count a compaction that has not finished") {
  Tools tools(changed_member([](bolt::Tx& tx) {
    put(tx, "meta", "scheduledCompactRev", schema::RevisionKey({250, 0}).view());
  }));
  for (const char* line : {"snapctl verify /data -o json", "walctl info /data -o json"})
    CHECK_MESSAGE(tools.run(line).says("\"compactRevision\":250"), line);
}

TEST_CASE("fsck and verify agree about a user that cannot be decoded") {
  Tools tools(changed_member([](bolt::Tx& tx) { put(tx, "authUsers", "root", "\x0a\x7f"); }));
  for (const char* line : {"snapctl verify /data", "walctl fsck /data"}) {
    const Output output = tools.run(line);
    CHECK_MESSAGE((output.code != 0 && output.says("malformed protobuf")), line);
  }
}

TEST_CASE("verify rejects a directory for a value that only its WAL reveals as wrong") {
  Tools tools(changed_member([](bolt::Tx& tx) {
    const auto last = tx.bucket("key").value().value().cursor().last().value().value();
    schema::KeyValueView kv = schema::decode_key_value(last.value).value();
    kv.value = "changed";
    put(tx, "key", std::string(last.key), schema::encode_key_value(kv).view());
  }));
  for (const char* line : {"snapctl verify /data", "snapctl status /data", "walctl fsck /data"}) {
    const Output output = tools.run(line);
    CHECK_MESSAGE((output.code != 0 && output.says("differs from its put in the WAL")), line);
  }
  CHECK(tools.run("snapctl verify /data").says("next: walctl fsck /data"));
  CHECK(tools.run("snapctl verify /data/member/snap/db --skip-hash-check").code == 0);
}

TEST_CASE("a check says what it could not verify, and which members the file lists") {
  Tools tools(stored().etcd_member);
  CHECK(tools.run("boltctl check /data").says("only the structure was checked"));
  CHECK(tools.run("snapctl verify /data").says("values, because the pages have no checksums"));
  for (const char* line : {"snapctl verify /data", "snapctl status /data"})
    CHECK_MESSAGE(tools.run(line).says(" s1 http://"), line);
}

TEST_CASE("top shows leases without keys") {
  Tools tools(changed_member([](bolt::Tx& tx) {
    REQUIRE(tx.remove_bucket("lease"));
    REQUIRE(tx.create_bucket("lease"));
    for (std::int64_t id = 1; id <= 30; ++id)
      put(tx, "lease", schema::lease_key(id), schema::encode_lease({.id = id, .ttl = 60}));
    put_key(tx, 272, 30);
  }));
  CHECK(tools.run("boltctl top /data").says("30  29 of them have no keys"));
  CHECK(tools.run("boltctl top /data --by lease").says("0000000000000001 (TTL 60 s) no keys"));
}

TEST_CASE("get reads a running member's database, and warns") {
  Tools tools(stored().etcd_member);
  const auto db = bolt::DB::open(tools.disk, kDatabase, {}).value();
  const Output output = tools.run("snapctl get /data --keys-only");
  CHECK(output.code == 0);
  CHECK(output.says("may lack the latest writes"));
  CHECK(std::ranges::count(output.out, '\n') == 100);
}

TEST_CASE("compact says how to get space on a full volume, also under the name defrag") {
  Tools tools(stored().etcd_member);
  tools.disk.inject([](const testing::SimOp& op) {
    return op.kind == testing::OpKind::kWrite ? std::optional(testing::SimFault::error(ENOSPC))
                                              : std::nullopt;
  });
  const Output output = tools.run("boltctl defrag /data --in-place");
  CHECK(output.code == tool::kIo);
  CHECK(output.says("which needs about"));
  CHECK(output.says("--to FILE"));
  CHECK(tools.disk.list("/data/member/snap").value().size() == 2);
}

}  // namespace truss::walctl_test
