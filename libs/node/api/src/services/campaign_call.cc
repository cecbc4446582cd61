#include "services/campaign_call.h"

#include <utility>

#include "services/recipe_keys.h"
#include "truss/proto/election.pb.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

}  // namespace

void CampaignCall::begin(ByteView request) {
  const auto r = parse<v3electionpb::CampaignRequest>(request);
  name_ = r.name();
  value_ = r.value();
  with_lease(r.lease(), [this](std::int64_t lease) { queue_up(lease); });
}

void CampaignCall::queue_up(std::int64_t lease) {
  lease_ = lease;
  key_ = session_key(name_, lease);
  pb::TxnRequest txn;
  *txn.add_compare() = created_at(key_, 0);
  *txn.add_success() = put(key_, value_, lease);
  *txn.add_failure() = get(key_);
  // Handle the response even if the client has left, because the key must then be deleted.
  ask<pb::TxnResponse>(
      "/etcdserverpb.KV/Txn", txn, [this](const pb::TxnResponse& response) { queued(response); },
      true);
}

void CampaignCall::queued(const pb::TxnResponse& response) {
  header_ = response.header();
  if (response.succeeded()) {
    create_revision_ = response.header().revision();
    return over() ? withdraw() : wait_in_line(name_, create_revision_ - 1);
  }
  if (over()) return;
  const auto& own = response.responses(0).response_range().kvs(0);
  create_revision_ = own.create_revision();
  own.value() == value_ ? wait_in_line(name_, create_revision_ - 1) : change_value();
}

/// Updates the value of a session that has already campaigned with a different one.
void CampaignCall::change_value() {
  pb::TxnRequest txn;
  *txn.add_compare() = created_at(key_, create_revision_);
  *txn.add_success() = put(key_, value_, lease_);
  ask<pb::TxnResponse>("/etcdserverpb.KV/Txn", txn, [this](const pb::TxnResponse& response) {
    if (response.succeeded()) return wait_in_line(name_, create_revision_ - 1);
    refuse({Code::kUnknown, "election: not leader"});
  });
}

void CampaignCall::first() {
  v3electionpb::CampaignResponse response;
  *response.mutable_header() = header_;
  auto& leader = *response.mutable_leader();
  leader.set_name(name_);
  leader.set_key(key_);
  leader.set_rev(create_revision_);
  leader.set_lease(lease_);
  answer(response);
}

void CampaignCall::withdraw() {
  if (create_revision_ == 0) return;
  pb::TxnRequest txn;
  *txn.add_compare() = created_at(key_, std::exchange(create_revision_, 0));
  *txn.add_success() = remove(key_);
  ask<pb::TxnResponse>("/etcdserverpb.KV/Txn", txn, [](const pb::TxnResponse&) {});
}

}  // namespace truss::api
