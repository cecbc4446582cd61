// An election is a queue of keys; see recipe_keys.h. Campaign waits in that queue as a
// WaitingCall, and Observe is in observe_call.cc.
// The other RPCs are single KV calls: Leader reads the oldest key, and Proclaim and Resign put or
// delete the caller's key in a transaction that checks its create revision.

#include "services/election_service.h"

#include <utility>

#include "services/observe_call.h"
#include "services/recipe_keys.h"
#include "services/waiting_call.h"
#include "truss/proto/election.pb.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;
using v3electionpb::LeaderKey;

/// One Election.Campaign call. It waits until its key is the oldest in the election.
/// Lives on: the watch executor.
class CampaignCall final : public WaitingCall {
 public:
  CampaignCall(const Context& context, const MethodTable& methods, const CallInfo& info,
               std::shared_ptr<StreamPort> port, WaitingCalls& all)
      : WaitingCall(context, methods, info, std::move(port), all, "election: not leader") {}

 private:
  void begin(ByteView request) override;
  SharedBytes response(const Place& place,
                       const etcdserverpb::ResponseHeader& header) const override;
};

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

// The TTL of the lease that Proclaim grants if the leader key names none.
constexpr std::int64_t kNewSessionSeconds = 60;

Unexpected no_leader_key() { return fail(Code::kUnknown, "\"leader\" field must be provided"); }

// Returns a transaction that runs `then` only if the leader's key still has its create revision.
pb::TxnRequest if_leader(const LeaderKey& leader, pb::RequestOp then) {
  pb::TxnRequest txn;
  // Revision 0 would match a key that does not exist.
  *txn.add_compare() = created_at(leader.key(), leader.rev() == 0 ? -1 : leader.rev());
  *txn.add_success() = std::move(then);
  return txn;
}

}  // namespace

void ElectionService::proclaim(const LocalCalls& calls,
                               const v3electionpb::ProclaimRequest& request, std::int64_t lease,
                               Done done) {
  const LeaderKey& leader = request.leader();
  calls.call<pb::TxnResponse>("/etcdserverpb.KV/Txn",
                              if_leader(leader, put(leader.key(), request.value(), lease)),
                              [done = std::move(done)](Result<pb::TxnResponse> changed) mutable {
                                if (!changed) return done(Unexpected(std::move(changed).error()));
                                if (!changed->succeeded())
                                  return done(fail(Code::kUnknown, "election: not leader"));
                                v3electionpb::ProclaimResponse response;
                                *response.mutable_header() = changed->header();
                                done(serialize(response));
                              });
}

void ElectionService::resign(const LocalCalls& calls, const v3electionpb::ResignRequest& request,
                             Done done) {
  calls.call<pb::TxnResponse>("/etcdserverpb.KV/Txn",
                              if_leader(request.leader(), remove(request.leader().key())),
                              [done = std::move(done)](Result<pb::TxnResponse> gone) mutable {
                                if (!gone) return done(Unexpected(std::move(gone).error()));
                                v3electionpb::ResignResponse response;
                                *response.mutable_header() = gone->header();
                                done(serialize(response));
                              });
}

void ElectionService::leader(const LocalCalls& calls, const v3electionpb::LeaderRequest& request,
                             Done done) {
  calls.call<pb::RangeResponse>("/etcdserverpb.KV/Range", oldest_key(request.name()),
                                [done = std::move(done)](Result<pb::RangeResponse> found) mutable {
                                  if (!found) return done(Unexpected(std::move(found).error()));
                                  if (found->kvs().empty())
                                    return done(fail(Code::kUnknown, "election: no leader"));
                                  v3electionpb::LeaderResponse response;
                                  *response.mutable_header() = found->header();
                                  *response.mutable_kv() = found->kvs(0);
                                  done(serialize(response));
                                });
}

void ElectionService::register_methods(MethodTable& table) {
  table.add_waiting("/v3electionpb.Election/Campaign",
                    [this, &table](const CallInfo& info, std::shared_ptr<StreamPort> port) {
                      return std::make_shared<CampaignCall>(context_, table, info, std::move(port),
                                                            waiting_);
                    });
  table.add_stream("/v3electionpb.Election/Observe",
                   [this, &table](const CallInfo& info, std::shared_ptr<StreamPort> port) {
                     return std::make_shared<ObserveCall>(context_, table, info, std::move(port));
                   });
  table.add_unary("/v3electionpb.Election/Leader",
                  [this, &table](const CallInfo& info, SharedBytes request, Done done) {
                    leader(LocalCalls(context_, table, info),
                           parse<v3electionpb::LeaderRequest>(request.view()), std::move(done));
                  });
  table.add_unary("/v3electionpb.Election/Resign",
                  [this, &table](const CallInfo& info, SharedBytes request, Done done) {
                    const auto r = parse<v3electionpb::ResignRequest>(request.view());
                    if (!r.has_leader()) return done(no_leader_key());
                    resign(LocalCalls(context_, table, info), r, std::move(done));
                  });
  table.add_unary("/v3electionpb.Election/Proclaim",
                  [this, &table](const CallInfo& info, SharedBytes request, Done done) {
                    auto r = parse<v3electionpb::ProclaimRequest>(request.view());
                    if (!r.has_leader()) return done(no_leader_key());
                    const LocalCalls calls(context_, table, info);
                    if (r.leader().lease() != 0)
                      return proclaim(calls, r, r.leader().lease(), std::move(done));
                    pb::LeaseGrantRequest session;
                    session.set_ttl(kNewSessionSeconds);
                    calls.call<pb::LeaseGrantResponse>(
                        "/etcdserverpb.Lease/LeaseGrant", session,
                        [calls, r = std::move(r),
                         done = std::move(done)](Result<pb::LeaseGrantResponse> granted) mutable {
                          if (!granted) return done(Unexpected(std::move(granted).error()));
                          proclaim(calls, r, granted->id(), std::move(done));
                        });
                  });
}

}  // namespace truss::api
