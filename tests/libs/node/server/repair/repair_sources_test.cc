#include <doctest/doctest.h>

#include "database_repair_lab.h"
#include "truss/bolt/intact_reader.h"
#include "truss/bolt/meta_pages.h"
#include "truss/recovery/peer_messages.h"
#include "truss/recovery/received_snapshot.h"
#include "truss/recovery/wal_coverage.h"
#include "truss/snap/v2_store.h"

/// Corrupt records are never passed on or accepted.
namespace database_repair_test {

TEST_CASE("database repair: a leaf supplies records only if nothing but records is corrupt") {
  Lab lab(1);
  lab.stop("a");
  const auto intact_values = [&] {
    const auto file = lab.disk("a").open(kDb, {}).value();
    const auto choice = bolt::choose_meta(bolt::read_head(*file).value(), kDb).value();
    const bolt::IntactReader reader(*file, kDb, choice.meta);
    int count = 0;
    const auto note = [&](ByteView, ByteView value) {
      count += value.find(std::string(900, 'x')) != ByteView::npos ? 1 : 0;
      return true;
    };
    for (std::optional<std::string> from = ""; from;) {
      const auto hole = reader.scan("key", *from, note);
      from = hole ? hole->end : std::nullopt;
    }
    return count;
  };
  const std::string bytes = read_file(lab.disk("a"), kDb).value();
  const std::string marker = marker_of(40);
  lab.corrupt("a", marker);
  CHECK(intact_values() == kKeys - 1);
  // An unused flag of the first element belongs to no record.
  for (auto at = bytes.find(marker); at != std::string::npos; at = bytes.find(marker, at + 1)) {
    lab.overwrite("a", at / kPage * kPage + bolt::kHeaderBytes + 3, "#");
  }
  CHECK(intact_values() < kKeys - 1);
}

TEST_CASE("database repair: a corrupt database never reaches a lagging follower") {
  Lab lab(3, [](Config& config) {
    purge_wal(config);
    config.snapshot_catchup_entries = 5;
  });
  const std::string lagging = lab.follower();
  lab.stop(lagging);
  lab.write_padding(60);
  lab.corrupt(lab.leader(), marker_of(40));
  lab.restart(lagging);
  lab.world.run_for(30s);
  CHECK(lab[lagging].logger().contains("applied snapshot"));
  CHECK(lab.counters(lagging).database_repairs == 0);
  lab.check_intact();
}

TEST_CASE("database repair: a founder without a WAL or database finds the members added later") {
  Lab lab(1, keep_whole_wal);
  for (const std::string name : {"b", "c"}) {
    REQUIRE(lab.add("a", name));
    REQUIRE(lab.join(name));
    REQUIRE(lab[name].run_until_ready());
    lab.names.push_back(name);
    lab.settle();
  }
  lab.stop("a");
  const std::string wal = "/data/member/wal";
  const std::string segment = wal::list_segments(lab.disk("a"), wal).value().front().file_name();
  const auto file = lab.disk("a").open(join_path(wal, segment), {.write = true}).value();
  REQUIRE(file->pwrite(std::string(file->size().value() - kPage, '\0'), kPage));
  REQUIRE(lab.disk("a").remove(kDb));
  lab.restart("a");
  lab.world.run_for(30s);
  lab.check_intact();
}

TEST_CASE("database repair: a received database is verified before it is installed") {
  Lab lab(1);
  lab.stop("a");
  raft::Snapshot snapshot;
  snapshot.data = SharedBytes::copy(snap::write_v2_store({}));
  CHECK(check_received(lab.disk("a"), kDb, snapshot, kDefaultLevel));
  lab.corrupt("a", marker_of(40));
  const Result<> checked = check_received(lab.disk("a"), kDb, snapshot, kDefaultLevel);
  REQUIRE_FALSE(checked);
  CHECK(checked.error().code == Code::kCorruption);
}

TEST_CASE("database repair: a message with a changed byte is rejected") {
  const DatabaseResponse response{DatabaseState{7, 2, 5, 3, kPage},
                                  {false, {false, "next"}, {{"k", "v"}, {"l", ""}}}};
  const std::string bytes = encode(response);
  CHECK(decode_database_response(bytes) == response);
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    std::string changed = bytes;
    changed[i] ^= 1;
    CHECK_FALSE(decode_database_response(changed));
  }
}

TEST_CASE("database repair: a state just before the oldest WAL segment is not used") {
  Lab lab;
  const std::string name = lab.follower();
  lab.stop(name);
  const DataDir dir = lab.config(name).dir();
  const ReplayableWal survey = replayable_wal(lab.disk(name), dir.wal);
  const auto segments = wal::list_segments(lab.disk(name), dir.wal).value();
  const raft::Index first = segments.front().first_index;
  REQUIRE(survey.first == first);
  const WalCoverage fit(survey, dir, lab.disk(name));
  for (const raft::Index index : {first - 1, first}) {
    DatabaseState state;
    state.index = index.value();
    state.term = survey.hard_state.term.value();
    const bool opens = wal::select_segments(dir.wal, segments, index).has_value();
    CHECK(opens == (index == first));
    CHECK(fit.snapshot_for(state).has_value() == opens);
  }
}

TEST_CASE("database repair messages keep the encoding of release 0.9.0") {
  const auto body = [](const std::string& bytes) {
    return to_hex(bytes.substr(0, bytes.size() - 4));
  };
  DatabaseRequest request{DatabaseRequest::Kind::kRead, 5};
  request.query.bucket = static_cast<schema::BucketId>(0);
  request.query.end = BucketPosition::end();
  CHECK(body(encode(request)) == "080110051a0020002a00");
  CHECK(decode_database_request(encode(request)) == request);

  const DatabaseResponse response{DatabaseState{.index = 7},
                                  {false, {false, "n"}, {{"a", ""}, {"b", "v"}}, true}};
  CHECK(body(encode(response)) == "0a02080730011a016e2201612201622a0176");
  CHECK(decode_database_response(encode(response)) == response);

  request.query.target.revision = -1;
  CHECK_FALSE(decode_database_request(encode(request)));
}

}  // namespace database_repair_test
