#include "truss/waltool/migrate.h"

#include <doctest/doctest.h>

#include "sim_member.h"
#include "sim_names.h"
#include "truss/schema/buckets.h"
#include "truss/schema/records.h"
#include "truss/waltool/directory.h"

using namespace truss;
using namespace truss::testing;
using namespace truss::walctl_test;

namespace {

struct MigratedMember {
  MigratedMember() {
    const ModelLog log = make_log(3, {.batches = 4,
                                      .segment_bytes = 2048,
                                      .last_bytes = 4096,
                                      .snapshot_every = 0,
                                      .new_term = 0});
    make_member(disk, log.files, log.commit);
    dir = member_dir(disk);
  }
  void put(ByteView key, const std::string& value) {
    change_db(disk, dir.db, [&](bolt::Tx& tx) { walctl_test::put(tx, "meta", key, value); });
  }
  Result<waltool::Migration> plan(unsigned minor) {
    return waltool::plan_migration(disk, waltool::Directory(disk, dir).read().value(), minor);
  }
  std::string after(unsigned minor) {
    SimNames names(disk);
    REQUIRE(waltool::migrate({disk, names, process}, dir, plan(minor).value()).has_value());
    return waltool::read_db(disk, dir.db).value().meta.storage_version.value_or("");
  }

  SimFileSystem disk;
  SystemProcess process;
  datadir::DataDir dir;
};

}  // namespace

TEST_CASE("migrate: a db of 3.4 is refused, one of 3.5 goes up and back") {
  MigratedMember member;
  CHECK(member.plan(6).error().code == Code::kFailedPrecondition);
  member.put(schema::kTermKey, schema::encode_u64(2));
  schema::ConfState voters;
  voters.voters = {kOldMember};
  member.put(schema::kConfStateKey, schema::encode_conf_state(voters));
  CHECK(member.plan(6).value().from_minor == 5);
  CHECK(member.after(6) == "3.6.0");
  CHECK(member.plan(5).value().from_minor == 6);
  CHECK(member.after(7) == "3.7.0");
  CHECK(member.after(5).empty());
}
