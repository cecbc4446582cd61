#include <sstream>

#include "../../../tools/waltool/sim_names.h"
#include "commands.h"
#include "disk_tools.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/page.h"
#include "truss/wal/sync_record.h"
#include "truss/wal/takeover.h"
#include "wal_cluster.h"

/// `walctl fsck` must predict what the member does with a damaged directory.
namespace truss::server::testing::agreement_test {

using namespace std::chrono_literals;

constexpr const char* kDb = "/data/member/snap/db";
constexpr int kKeys = 40;
constexpr std::size_t kPage = 4096;

struct Report {
  bool says(const std::string& outcome) const {
    return text.find(R"("outcome":")" + outcome + "\"") != std::string::npos;
  }
  bool reports_loss() const { return code == 12 || code == 13; }

  int code = 0;
  std::string text;
};

Report run_walctl(SimFileSystem& disk, const std::string& command) {
  walctl_test::SimNames names(disk);
  SystemClock clock;
  SystemProcess process;
  std::ostringstream out;
  tool::Console console{out, out};
  const walctl::Commands commands({disk, names, clock, process, {}});
  const int code = tool::run_tool(commands.root(), {command, "-o", "json", "/data"}, console);
  return {code, out.str()};
}

void purge_wal(Config& config) {
  config.snapshot_count = 10;
  config.wal_segment_bytes = 16 << 10;
  config.max_wals = 1;
  config.purge_interval = 1s;
}

void put_keys(PeerCluster& cluster, int from, int to) {
  for (int i = from; i < to; ++i) {
    const std::string key = "k" + std::to_string(i);
    REQUIRE(*cluster[cluster.leader()].put(key, value_of(key)));
    if (i % 10 == 4) cluster.settle();
  }
}

bool has_all_keys(SimServer& member) {
  for (int i = 0; i < kKeys; ++i) {
    const std::string key = "k" + std::to_string(i);
    if (member.get(key) != value_of(key)) return false;
  }
  return true;
}

/// Returns the disk of the only member. After a crash, the last keys are only in its WAL.
std::unique_ptr<SimFileSystem> lone_disk(bool purged, bool crashed) {
  PeerCluster cluster(1, purged ? purge_wal : nullptr);
  put_keys(cluster, 0, kKeys);
  crashed ? cluster.kill("a") : cluster.stop("a");
  return cluster.disk("a").clone();
}

/// Damages the used part of a random file, and returns what it has done.
std::string damage(SimFileSystem& disk, Random& random) {
  std::vector<std::string> paths;
  for (const std::string dir : {"/data/member/snap", kWalDir}) {
    const auto names = disk.list(dir).value();
    for (const std::string& name : names) {
      const int weight = name == "db" ? 4 : name.ends_with(".wal") ? 3 : 1;
      if (!name.ends_with(".tmp")) paths.insert(paths.end(), weight, join_path(dir, name));
    }
  }
  const std::string path = paths[random.below(paths.size())];
  const std::string bytes = read_file(disk, path).value();
  const std::size_t used = bytes.find_last_not_of('\0') + 1;
  if (used == 0) return "";
  const std::size_t at = random.below(used);
  const std::string where = " " + path + " at " + std::to_string(at) + "; ";
  const std::uint64_t kind = random.below(10);
  if (kind == 0) {
    REQUIRE(disk.remove(path));
    return "removed" + where;
  }
  if (kind == 1) {
    REQUIRE(disk.open(path, {.write = true}).value()->truncate(at));
    return "truncated" + where;
  }
  if (kind < 5) {
    overwrite_durably(disk, path, std::string(512, kind == 2 ? '?' : '\0'), at / 512 * 512);
    return "overwrote a sector of" + where;
  }
  overwrite_durably(disk, path, std::string(1, static_cast<char>(bytes[at] ^ (1 << at % 8))), at);
  return "flipped a bit of" + where;
}

/// Leaves out the empty segment that a member preallocates when it opens its WAL.
std::map<std::string, std::string> data_of(FileSystem& disk) {
  auto files = fingerprint(disk, "/data");
  files.erase(join_path(kWalDir, "0.tmp"));
  return files;
}

/// Returns whether the only member has all keys, or nullopt if it refuses and changes nothing.
std::optional<bool> start_alone(SimFileSystem& disk) {
  auto before = data_of(disk);
  const bool lacks_mark =
      wal::read_sync_record(disk, kWalDir) && !wal::read_takeover(disk, kWalDir);
  SimRuntime world(1);
  SimServer member(world, disk, small_config());
  if (!member.started()) {
    // A member replaces a corrupt takeover mark before it loads the database.
    const std::string record = join_path(kWalDir, wal::kSyncRecordName);
    if (lacks_mark) before.at(record) = data_of(disk).at(record);
    CHECK_MESSAGE(data_of(disk) == before, member.error());
    return std::nullopt;
  }
  REQUIRE(member.run_until_ready());
  REQUIRE(member.read_index());
  return has_all_keys(member);
}

TEST_CASE("walctl fsck predicts the start of the only member on 1,000 damaged directories") {
  const std::array disks = {lone_disk(false, false), lone_disk(false, true), lone_disk(true, false),
                            lone_disk(true, true)};
  std::map<std::string, int> seen;
  for (std::uint64_t seed = 0; seed < 1000; ++seed) {
    SeededRandom random(seed);
    const auto disk = disks.at(seed % disks.size())->clone();
    std::string what = damage(*disk, random);
    if (random.below(2) == 0) what += damage(*disk, random);
    const auto before = fingerprint(*disk, "/data");
    const Report fsck = run_walctl(*disk, "fsck");
    INFO("seed ", seed, ": ", what, fsck.text);
    REQUIRE(fingerprint(*disk, "/data") == before);
    const bool knows_end = wal::read_sync_record(*disk, kWalDir).has_value();
    const std::optional<bool> complete = start_alone(*disk->clone());
    if (!wal::has_wal(*disk, kWalDir)) {
      CHECK(fsck.code == 3);
      continue;
    }
    CHECK(fsck.says("refuses") == !complete.has_value());
    if (complete && knows_end) CHECK(*complete);
    if (complete == true) CHECK_FALSE(fsck.reports_loss());
    if (fsck.code == 0) CHECK(complete.has_value());
    // A repair that needs no flag keeps every key, unless the member itself would start without.
    if (!complete && !fsck.reports_loss()) {
      const auto copy = disk->clone();
      if (run_walctl(*copy, "repair").code == 0) CHECK(start_alone(*copy) == true);
    }
    for (const std::string outcome : {"starts", "repairs", "refuses"}) {
      seen[outcome] += fsck.says(outcome) ? 1 : 0;
    }
    if (fsck.text.find(R"("kind":"recover")") == std::string::npos) continue;
    ++seen["recover"];
    const Report repair = run_walctl(*disk, "repair");
    CHECK_MESSAGE(repair.code == 0, repair.text);
    CHECK(run_walctl(*disk, "fsck").code == 0);
    CHECK(start_alone(*disk) == complete);
  }
  for (const std::string name : {"starts", "repairs", "refuses", "recover"}) {
    CHECK_MESSAGE(seen[name] >= 20, name);
  }
}

TEST_CASE("walctl and the only member both refuse a WAL that ends with a corrupt entry") {
  const auto disk = lone_disk(false, true);
  const std::string path =
      join_path(kWalDir, wal::list_segments(*disk, kWalDir).value().back().file_name());
  // This frame of 16 bytes holds an entry with a wrong CRC, and has no sector of zeros.
  const std::string record("\x10\0\0\0\0\0\0\0\x08\x02\x10\x01\x1a\x0a??????????", 24);
  overwrite_durably(*disk, path, record, wal::read_sync_record(*disk, kWalDir)->end.offset);
  CHECK_FALSE(start_alone(*disk->clone()).has_value());
  const Report fsck = run_walctl(*disk, "fsck");
  CHECK_MESSAGE((fsck.says("refuses") && fsck.reports_loss()), fsck.text);
  const auto before = fingerprint(*disk, "/data");
  CHECK(run_walctl(*disk, "repair").code == 5);
  CHECK(fingerprint(*disk, "/data") == before);
}

TEST_CASE("walctl fsck never advises replacing a member that recovers from its peers") {
  PeerCluster cluster(3, purge_wal);
  put_keys(cluster, 0, kKeys);
  int from_peers = 0;
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    SeededRandom random(seed);
    const std::string name = cluster.follower();
    cluster.kill(name);
    REQUIRE(remove_all(cluster.disk(name), "/data/member/quarantine"));
    const std::string what = damage(cluster.disk(name), random);
    const Report fsck = run_walctl(cluster.disk(name), "fsck");
    INFO("seed ", seed, ": ", what, fsck.text);
    CHECK_FALSE(fsck.says("refuses"));
    CHECK(fsck.text.find(R"("next":"env ETCDCTL)") == std::string::npos);
    from_peers += fsck.says("needs-peers") ? 1 : 0;
    REQUIRE_MESSAGE(cluster.start(name), cluster.error(name));
    REQUIRE(cluster[name].run_until_ready());
    cluster.settle();
    CHECK(has_all_keys(cluster[name]));
  }
  CHECK(from_peers > 0);
}

TEST_CASE("the only member survives a flipped bit in any byte that holds no record") {
  const auto original = lone_disk(true, false);
  const std::string bytes = read_file(*original, kDb).value();
  std::set<bool> kinds;
  for (std::size_t start = 2 * kPage; start < bytes.size(); start += kPage) {
    bolt::PageRef page;
    if (!page.read_header(bytes.data() + start, kPage) || page.count == 0) continue;
    kinds.insert(page.leaf);
    // The ID, the overflow count, an element, the unused space, the checksum table and the trailer.
    const std::size_t table = kPage - bolt::kTrailerBytes - bolt::kChecksumBytes * page.count;
    for (const std::size_t at :
         {std::size_t{0}, std::size_t{12}, std::size_t{20}, table - 1, table, kPage - 7}) {
      const auto disk = original->clone();
      overwrite_durably(*disk, kDb, std::string(1, static_cast<char>(bytes[start + at] ^ 1)),
                        start + at);
      INFO("page ", start / kPage, ", offset ", at);
      CHECK(start_alone(*disk) == true);
    }
  }
  CHECK(kinds.size() == 2);
}

}  // namespace truss::server::testing::agreement_test
