#include "support.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"

using namespace truss;
using namespace truss::bolttool::testing;

TEST_CASE("boltctl scan finds a key in a database so small that its key bucket is inline") {
  truss::testing::SimFileSystem fs;
  {
    auto db = bolt::testing::open_db(fs, "/db", {});
    bolt::Tx tx = must(db->begin_write());
    bolt::Bucket keys = must(tx.create_bucket("key"));
    const auto record = schema::encode_key_value({"/secret", 2, 2, 1, "hunter2"});
    must(keys.put(schema::RevisionKey({2, 0}).view(), record.view()));
    must(tx.commit());
  }
  CHECK(run(fs, {"scan", "/db", "--prefix", "/secret"}).out.find("hunter2") != std::string::npos);
  CHECK(run(fs, {"scan", "/db", "--prefix", "/other"}).out.empty());
}
