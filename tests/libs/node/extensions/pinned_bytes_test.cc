#include <doctest/doctest.h>

#include "truss/extensions/commit_check.h"
#include "truss/extensions/database.h"
#include "truss/extensions/divergence.h"
#include "truss/extensions/lease_renewals.h"
#include "truss/extensions/lease_times.h"
#include "truss/extensions/lost_commit.h"
#include "truss/extensions/lost_entries.h"
#include "truss/extensions/origin.h"
#include "truss/extensions/slow_watchers.h"
#include "truss/extensions/space.h"

/// The names and the bytes that releases send. Rolling upgrades depend on them, so never
/// change an expected value.
namespace truss::extensions {
namespace {

using raft::Index;
using raft::NodeId;
using raft::Term;

template <class Message>
void check_bytes(const Message& message, const std::string& hex) {
  CHECK(to_hex(message.encode()) == hex);
  CHECK(to_hex(Message::decode(message.encode()).value().encode()) == hex);
}

TEST_CASE("commit-check") {
  CHECK(ByteView(kCommitCheckExtension) == "commit-check");
  check_bytes(CommitCheckRequest{NodeId(1), NodeId(2), Term(3), Index(400)}, "080110021803209003");
  check_bytes(
      CommitCheckResponse{
          LogOrigin::kChosen, true, Index(9), {Index(8), Term(7)}, Term(6), 0U, NodeId(5), Term(4)},
      "080210011809200828073006380040054804");
}

TEST_CASE("lost-commit") {
  CHECK(ByteView(kLostCommitExtension) == "lost-commit");
  check_bytes(LostCommit{NodeId(1),
                         cluster::ClusterId(2),
                         Index(3),
                         NodeId(4),
                         Term(5),
                         Index(6),
                         {{.id = NodeId(7), .peer_urls = {"a", "b"}}}},
              "0801100218032004280530063a080807120161120162");
}

TEST_CASE("data-report and data-verdict") {
  CHECK(ByteView(kDataReportExtension) == "data-report");
  CHECK(ByteView(kDataVerdictExtension) == "data-verdict");
  check_bytes(DataReport{NodeId(1), 2, true, Index(4), 5}, "08011002180120042805");
  check_bytes(DataVerdict{NodeId(1), 2, true, 4}, "0801100218012004");
}

TEST_CASE("wal") {
  CHECK(ByteView(kLostEntriesExtension) == "wal");
  check_bytes(EntryRequest{Index(1), {Index(2), Term(3)}},
              "0800100018002000280330024001500058006800");
  check_bytes(
      EntryResponse{{{Term(1), Index(2), {}, SharedBytes::copy("x")}}, {Index(3), Term(4)}, true},
      "0800100018002000280430033a090800100118022201784000500158006800");
}

TEST_CASE("database") {
  CHECK(ByteView(kDatabaseExtension) == "database");
  const DatabaseRequest request{
      DatabaseRequest::Kind::kRead,
      9,
      {{1, 2, 3, 4, 5}, schema::BucketId::kMeta, {false, "a"}, {false, "z"}, true}};
  CHECK(to_hex(encode(request)) == "080110091a0a0801100218032004280520092a016132017a3801a5e75de2");
  CHECK(decode_database_request(encode(request)).value() == request);
  const DatabaseResponse response{DatabaseState{1, 2, 3, 4, 5},
                                  {true, {false, "n"}, {{"a", ""}, {"b", "v"}}, true}};
  CHECK(to_hex(encode(response)) ==
        "0a0a08011002180320042805100130011a016e2201612201622a0176032ac54e");
  CHECK(decode_database_response(encode(response)).value() == response);
}

TEST_CASE("leases") {
  CHECK(ByteView(kLeaseTimesExtension) == "leases");
  const std::string bytes = encode_lease_times(
      Term(4), std::vector<lease::TimeLeft>{{lease::LeaseId{7}, std::chrono::seconds(3)}});
  CHECK(to_hex(bytes) == "04000000000000000700000000000000005ed0b200000000");
  const LeaseTimes times = decode_lease_times(bytes).value();
  CHECK(encode_lease_times(times.term, times.leases) == bytes);
}

TEST_CASE("lease-renewals") {
  CHECK(ByteView(kRenewalsExtension) == "lease-renewals");
  const RenewalBatch batch{258, kRenewalUndecided};
  CHECK(to_hex(encode_renewal_batch(batch)) == "0000000000000102ffffffffffffffff");
  CHECK(decode_renewal_batch(encode_renewal_batch(batch)) == batch);
}

TEST_CASE("space") {
  CHECK(ByteView(kSpaceExtension) == "space");
  check_bytes(SpaceRequest{NodeId(1), 258}, "01000000000000000201000000000000");
  check_bytes(SpaceResponse{258, true}, "02010000000000000100000000000000");
  check_bytes(SpaceResponse{258, false}, "02010000000000000000000000000000");
  CHECK_FALSE(SpaceRequest::decode(std::string(15, 'x')));
  CHECK_FALSE(SpaceResponse::decode(std::string(17, 'x')));
}

TEST_CASE("origin") {
  CHECK(ByteView(kOriginExtension) == "origin");
  for (const std::string text : {"", "restored"}) {
    CHECK(OriginResponse{!text.empty()}.encode() == text);
    CHECK(OriginResponse::decode(text).restored == !text.empty());
  }
}

TEST_CASE("slow-watchers") {
  CHECK(ByteView(kSlowWatchersExtension) == "slow-watchers");
  CHECK(ByteView(kSlowWatchersRequest) == " ends-alarm");
  for (const std::string text : {"", " ends-alarm"}) {
    check_bytes(SlowWatchersResponse{0, !text.empty()}, to_hex("0" + text));
    check_bytes(SlowWatchersResponse{10, !text.empty()}, to_hex("10" + text));
    CHECK_FALSE(SlowWatchersResponse::decode(text));
  }
}

}  // namespace
}  // namespace truss::extensions
