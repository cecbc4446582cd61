#pragma once

#include "calls/context.h"
#include "calls/local_calls.h"
#include "calls/method.h"
#include "services/waiting_calls.h"
#include "truss/proto/election.pb.h"

namespace truss::api {

/// v3electionpb.Election. Source: server/etcdserver/api/v3election,
/// client/v3/concurrency/election.go.
class ElectionService {
 public:
  ElectionService(Context& context, WaitingCalls& waiting) : context_(context), waiting_(waiting) {}
  /// `table` must outlive the calls and must contain the KV and Lease services.
  void register_methods(MethodTable& table);

 private:
  static void proclaim(const LocalCalls& calls, const v3electionpb::ProclaimRequest& request,
                       std::int64_t lease, Done done);
  static void resign(const LocalCalls& calls, const v3electionpb::ResignRequest& request,
                     Done done);
  static void leader(const LocalCalls& calls, const v3electionpb::LeaderRequest& request,
                     Done done);

  Context& context_;
  WaitingCalls& waiting_;
};

}  // namespace truss::api
