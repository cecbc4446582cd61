#include "sim_member.h"

#include <doctest/doctest.h>

#include "truss/cluster/member_json.h"
#include "truss/schema/records.h"
#include "truss/waltool/entries.h"

namespace truss::walctl_test {

void make_member(truss::testing::SimFileSystem& disk, const Files& files, std::uint64_t applied) {
  put_files(disk, files, "/m/member/wal/");
  REQUIRE(disk.make_dir("/m/member/snap"));
  REQUIRE(disk.sync_dir("/m/member"));
  const cluster::Member member{
      .id = raft::NodeId(kOldMember), .peer_urls = {"http://127.0.0.1:2380"}, .name = "old"};
  change_db(disk, "/m/member/snap/db", [&](bolt::Tx& tx) {
    REQUIRE(schema::create_buckets(tx));
    put(tx, "meta", schema::kConsistentIndexKey, schema::encode_u64(applied));
    put(tx, "members", schema::member_key(kOldMember), cluster::member_json(member));
  });
}

datadir::DataDir member_dir(FileSystem& fs) { return waltool::locate(fs, "/m").value(); }

Entries entries_of(FileSystem& fs, const datadir::DataDir& dir) {
  Entries out;
  const auto take = [&](const waltool::LogEntry& entry) {
    out.emplace_back(entry.index.value(), entry.term.value(), std::string(entry.data));
    return true;
  };
  REQUIRE(waltool::each_entry(fs, dir, take).has_value());
  return out;
}

std::vector<std::uint64_t> db_members(FileSystem& fs, const datadir::DataDir& dir) {
  std::vector<std::uint64_t> out;
  const auto facts = waltool::read_db(fs, dir.db).value();
  for (const auto& [id, learner] : waltool::member_ids(facts.membership.members)) out.push_back(id);
  return out;
}

}  // namespace truss::walctl_test
