#include "services/campaign_call.h"

#include "truss/proto/election.pb.h"

namespace truss::api {

void CampaignCall::begin(ByteView request) {
  const auto r = parse<v3electionpb::CampaignRequest>(request);
  queue_up(r.name(), r.lease(), r.value());
}

/// As in etcd, the header is that of the transaction that queued the key.
SharedBytes CampaignCall::response(const Place& place, const etcdserverpb::ResponseHeader&) const {
  v3electionpb::CampaignResponse elected;
  *elected.mutable_header() = place.header;
  auto& leader = *elected.mutable_leader();
  leader.set_name(place.name);
  leader.set_key(place.key);
  leader.set_rev(place.create_revision);
  leader.set_lease(place.lease);
  return serialize(elected);
}

}  // namespace truss::api
