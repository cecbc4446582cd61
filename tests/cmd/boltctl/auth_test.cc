#include "support.h"
#include "truss/common/coding.h"
#include "truss/common/testing/sim_file_system.h"
#include "truss/test_support/artefacts.h"

// Users and roles as etcd stores them, and that the hashes of passwords stay where they are.
using namespace truss;
using namespace truss::bolttool::testing;
using truss::testing::SimFileSystem;

namespace {

const std::string kHash = "$2a$10$dGTyvV8/MqGAHuQcBKunfOuyfj90PoMmJt.ogxeT/1G6JxX577h9y";

std::string user_record(const std::string& name) {
  std::string out;
  PbWriter writer(out);
  writer.put_bytes(1, name);
  writer.put_bytes(2, kHash);
  writer.put_bytes(3, "reader");
  return out;
}

/// So many users that their bucket has pages of its own; they lie on free ones if `removed`.
void make_users(FileSystem& fs, bool removed) {
  auto db = bolt::testing::open_db(fs, "/db", {.page_size = 1024});
  bolt::Tx tx = must(db->begin_write());
  bolt::Bucket users = must(tx.create_bucket("authUsers"));
  for (int i = 0; i < 60; ++i) {
    const std::string name = "user " + bolt::testing::key_of(i);
    must(users.put(name, user_record(name)));
  }
  must(tx.commit());
  if (!removed) return;
  tx = must(db->begin_write());
  must(tx.remove_bucket("authUsers"));
  must(tx.commit());
}

std::vector<std::string> every_page(FileSystem& fs) {
  std::vector<std::string> words = {"page", "/db"};
  const std::uint64_t pages = must(fs.stat("/db")).size / 1024;
  for (std::uint64_t id = 0; id < pages; ++id) words.push_back(std::to_string(id));
  return words;
}

}  // namespace

TEST_CASE("boltctl auth: users and roles that real etcd stored") {
  PosixFileSystem fs;
  const std::string file = test_support::artefact_dir() + "/snapshot.db";
  const auto get = [&](const char* bucket, const char* name) {
    return run(fs, {"get", file, bucket, name}).out;
  };
  CHECK(get("authUsers", "alice") == "roles \"reader\", \"writer\"; password set\n");
  CHECK(get("authUsers", "nopw") == "no roles; no password\n");
  CHECK(get("authRoles", "reader") == "READ prefix \"key/\"\n");
  CHECK(get("authRoles", "writer") == "READWRITE from \"post/\"; WRITE \"single\"\n");
  CHECK(get("authRoles", "root") == "all permissions\n");
  const std::string raw = run(fs, {"get", file, "authUsers", "root", "--raw"}).out;
  CHECK(raw.find("$2a$10$") != std::string::npos);
}

TEST_CASE("boltctl auth: no hash of a password is shown unless raw bytes are asked for") {
  for (const bool removed : {false, true}) {
    CAPTURE(removed);
    SimFileSystem fs;
    make_users(fs, removed);
    std::vector<std::vector<std::string>> lines = {
        {"dump", "/db"}, {"scan", "/db"}, every_page(fs)};
    if (!removed) lines.push_back({"get", "/db", "authUsers", "user 000007"});
    for (std::vector<std::string> words : lines) {
      words.insert(words.end(), {"-o", ""});
      for (const char* form : {"text", "json", "table"}) {
        words.back() = form;
        const Ran ran = run(fs, words);
        CAPTURE(words.front());
        CAPTURE(form);
        CHECK(ran.code == 0);
        CHECK(ran.out.find("$2a$") == std::string::npos);
      }
    }
    const Ran raw = run(fs, {"dump", "/db", "--raw"});
    CHECK((raw.out.find(kHash) != std::string::npos) == !removed);
  }
}
