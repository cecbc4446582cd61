#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/common/error.h"

/// Encodes members as JSON, byte for byte as etcd does. This encoding is used in the `members`
/// bucket, in the context of membership entries, in the v2 store and in responses to peers.
///
/// The parsers ignore unknown fields and replace invalid UTF-8 with U+FFFD, as Go does. They return
/// kCorruption if the text does not have the expected structure.
namespace truss::cluster {

/// Returns `{"id":N,"peerURLs":[…],"isLearner":true,"name":"…","clientURLs":[…]}`. The last three
/// fields are omitted when false or empty. An empty list of peer URLs is written as `null`.
std::string member_json(const Member& member);
/// Returns the context of an entry that promotes a learner:
/// `{"id":N,"peerURLs":null,"isPromote":true}`.
std::string promote_json(raft::NodeId id);

/// The context of a membership entry. `is_promote` turns an AddNode change into a promotion.
struct MemberContext {
  Member member;
  bool is_promote = false;
};
Result<MemberContext> parse_member_json(std::string_view json);

/// Encodes a list of members, as in the response to `GET /members`.
std::string members_json(const std::vector<Member>& members);
Result<std::vector<Member>> parse_members_json(std::string_view json);

/// The attributes that a member publishes about itself: `{"name":"…","clientURLs":[…]}`.
struct PublishedAttributes {
  std::string name;
  std::vector<std::string> client_urls;
};
std::string attributes_json(std::string_view name, const std::vector<std::string>& client_urls);
Result<PublishedAttributes> parse_attributes_json(std::string_view json);

/// Encodes the attributes that are set by membership changes: `{"peerURLs":[…],"isLearner":true}`.
std::string raft_attributes_json(const Member& member);

}  // namespace truss::cluster
