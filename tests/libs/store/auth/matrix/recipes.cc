#include "cells.h"
#include "truss/proto/election.pb.h"
#include "truss/proto/lock.pb.h"

namespace truss::matrix {
namespace {

template <class Request>
void ask(std::vector<Question>& all, const std::string& name, const std::string& method,
         const Request& request) {
  all.push_back({name, method, std::make_unique<Request>(request), true, false});
}

/// A leader key that holds no leadership. An authorized caller gets an error that says so.
v3electionpb::LeaderKey old_leader(const std::string& name) {
  v3electionpb::LeaderKey leader;
  leader.set_name(name);
  leader.set_key(name + "/1");
  leader.set_rev(1);
  leader.set_lease(kLeaseOfNone);
  return leader;
}

void add_lock_questions(std::vector<Question>& all, const std::string& name) {
  v3lockpb::LockRequest lock;
  lock.set_name(name);
  lock.set_lease(kLeaseOfNone);
  ask(all, "lock " + name, "v3lockpb.Lock/Lock", lock);
  v3lockpb::UnlockRequest unlock;
  unlock.set_key(name);
  ask(all, "unlock " + name, "v3lockpb.Lock/Unlock", unlock);
}

void add_election_questions(std::vector<Question>& all, const std::string& name) {
  const std::string service = "v3electionpb.Election/";
  v3electionpb::CampaignRequest campaign;
  campaign.set_name(name);
  campaign.set_lease(kLeaseOfNone);
  campaign.set_value("me");
  ask(all, "campaign for " + name, service + "Campaign", campaign);
  v3electionpb::ProclaimRequest proclaim;
  *proclaim.mutable_leader() = old_leader(name);
  proclaim.set_value("me again");
  ask(all, "proclaim for " + name, service + "Proclaim", proclaim);
  v3electionpb::ResignRequest resign;
  *resign.mutable_leader() = old_leader(name);
  ask(all, "resign from " + name, service + "Resign", resign);
}

}  // namespace

std::vector<Question> recipe_questions() {
  std::vector<Question> all;
  for (const std::string name : {"a", "c", "cc", "d"}) {
    add_lock_questions(all, name);
    add_election_questions(all, name);
  }
  for (const std::string name : {"a", "b"}) {
    v3electionpb::LeaderRequest leader;
    leader.set_name(name);
    ask(all, "leader of " + name, "v3electionpb.Election/Leader", leader);
    if (name == "b") ask(all, "leaders of b", "v3electionpb.Election/Observe", leader);
  }
  return all;
}

}  // namespace truss::matrix
