#include <doctest/doctest.h>

#include <set>

#include "lies.h"
#include "noticed.h"
#include "server_workload.h"
#include "truss/test_support/soak.h"

using namespace truss;
using namespace truss::testing;

// The sweep is itself proved: each promise taken away must make it fail.
namespace {

constexpr const char* kDb = "/data/member/member/snap/db";
constexpr int kOperations = 120;

bool noticed(ServerWorkload workload, const std::function<SimInjector()>& make_injector = {}) {
  workload.operations = kOperations;
  return sweep_notices(sweep_server, std::move(workload), 12, make_injector);
}

}  // namespace

TEST_CASE("the sweep fails without the fdatasync of the log") {
  CHECK(noticed({}, [] {
    return skip_matching([](const SimOp& op) {
      return op.kind == OpKind::kSyncData && op.path.starts_with("/data/member/member/wal/");
    });
  }));
}

TEST_CASE("a disk that keeps the meta page of a bolt commit and loses its data costs nothing") {
  std::uint64_t crashes = 0;
  const std::uint64_t seeds = test_support::usual_share(4);
  const std::uint64_t stride = test_support::usual_short_stride();
  for (std::uint64_t seed : test_support::rotated_seeds(seeds)) {
    ServerWorkload workload{
        .seed = seed, .operations = kOperations, .copies_per_point = 2, .stride = stride};
    workload.injector = skip_bolt_data_sync(kDb, 4096);
    const SweepResult result = sweep_server(workload);
    CHECK_MESSAGE(result.failures == 0, result.report);
    crashes += result.crashes;
  }
  CHECK(crashes > 250 * seeds / stride);
}

TEST_CASE("the sweep fails without any one of the directory syncs") {
  std::set<std::string> sites;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    ServerWorkload calm{.seed = seed, .operations = kOperations, .stride = 1'000'000};
    calm.injector = collect_dir_syncs(sites);
    const auto result = sweep_server(calm);
    CHECK_MESSAGE(result.failures == 0, result.report);
  }
  CHECK(sites.size() >= 8);
  // If a crash undoes the rename that creates the database, the member rebuilds it from the WAL.
  CHECK(sites.erase("/data/member/member/snap after rename") == 1);
  // Truss starts without a .snap file. Only etcd 3.6 and earlier need this sync.
  CHECK(sites.erase("/data/member/member/snap after create") == 1);
  // The empty /data could be left from a killed start (see data_dir_test.cc), but here it is
  // synced.
  std::erase_if(sites, [](const std::string& site) { return site.starts_with("/ after"); });
  for (const std::string& site : sites) {
    CAPTURE(site);
    MESSAGE("without the sync of ", site);
    ServerWorkload workload;
    // What only a late crash shows: a seed that does so at each seventh point.
    if (site.ends_with("/wal after remove")) {
      workload.seed = 22;
      workload.stride = 7;
    }
    // Beside the db, the making of the log syncs the directory that holds both once more.
    if (site == "/data/member/member after mkdir") workload.wal_dir = "/data/log";
    CHECK(noticed(workload, [&] { return skip_dir_sync(site); }));
  }
}
