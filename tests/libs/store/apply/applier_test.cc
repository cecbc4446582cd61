#include "truss/apply/applier.h"

#include "../mvcc/fixture.h"
#include "truss/apply/auth_records.h"
#include "truss/apply/rejections.h"
#include "truss/auth/nop_tokens.h"

namespace truss::apply {
namespace {

/// An Applier on a store, without a member.
struct LoneApplier {
  explicit LoneApplier(CompatLevel level, std::int64_t quota_bytes = 0)
      : quota(*data.backend, quota_bytes),
        applier({level, *data.store, lessor, users, alarms, quota, data.logger,
                 [] { return "3.6.0"; }}) {
    REQUIRE(alarms.load(*data.backend));
    REQUIRE(users.recover());
  }
  template <class Request>
  Applier::Answer apply(Request request) {
    return applier.apply({.id = 1, .by = {}, .op = std::move(request)}, raft::Index{1});
  }

  mvcc::Fixture data;
  lease::Lessor lessor{*data.backend, data.world.clock(), {}};
  AuthRecords records{*data.backend};
  auth::AuthStore users{records, auth::NopTokens::instance(), data.logger, {}};
  Alarms alarms;
  Quota quota;
  Applier applier;
};

TEST_CASE("applier: a put over the quota is applied and reported; the alarm blocks only puts") {
  LoneApplier lone(CompatLevel::k36, 1);
  CHECK(lone.apply(mvcc::PutRequest{.key = "a"}).error() == rejections::no_space());
  CHECK(lone.data.store->current_revision() == 2);
  REQUIRE(lone.apply(AlarmRequest{AlarmAction::kActivate, {raft::NodeId(1), AlarmType::kNoSpace}}));
  CHECK(lone.apply(mvcc::PutRequest{.key = "b"}).error() == rejections::no_space());
  CHECK(lone.apply(mvcc::DeleteRangeRequest{.key = "a"}).value().revision == 3);
}

TEST_CASE("applier: a CORRUPT alarm rejects every change until it is disarmed") {
  LoneApplier lone(CompatLevel::k36);
  const AlarmMember alarm{raft::NodeId(1), AlarmType::kCorrupt};
  const mvcc::PutRequest put{.key = "a"};
  REQUIRE(lone.apply(put));
  REQUIRE(lone.apply(AlarmRequest{AlarmAction::kActivate, alarm}));
  CHECK(lone.apply(put).error() == rejections::corrupt());
  CHECK(lone.apply(mvcc::DeleteRangeRequest{.key = "a"}).error() == rejections::corrupt());
  CHECK(lone.apply(mvcc::TxnRequest{{}, {mvcc::RequestOp{put}}, {}}).error() ==
        rejections::corrupt());
  CHECK(lone.data.store->current_revision() == 2);
  REQUIRE(lone.apply(AlarmRequest{AlarmAction::kDeactivate, alarm}));
  CHECK(lone.apply(put).value().revision == 3);
}

TEST_CASE(
    "applier: a refused range stops its txn if it is nested, and at the top level from 3.7 on") {
  const mvcc::RequestOp put{mvcc::PutRequest{.key = "a"}};
  const mvcc::RequestOp future{mvcc::RangeRequest{.key = "a", .revision = 99}};
  const mvcc::RequestOp nested{mvcc::TxnRequest{{}, {future}, {}}};
  for (const auto level : {CompatLevel::k34, CompatLevel::k36, CompatLevel::k37}) {
    LoneApplier lone(level);
    CHECK(lone.apply(mvcc::TxnRequest{{}, {put, nested}, {}}).error().code == Code::kOutOfRange);
    CHECK(lone.data.store->current_revision() == 1);
    const bool writes = level < CompatLevel::k37;
    CHECK(lone.apply(mvcc::TxnRequest{{}, {put, future}, {}}).error().code ==
          (writes ? Code::kUnknown : Code::kOutOfRange));
    CHECK(lone.data.store->current_revision() == (writes ? 2 : 1));
  }
}

}  // namespace
}  // namespace truss::apply
