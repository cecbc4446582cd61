#include "truss/cluster/member_json.h"

#include "truss/common/join.h"
#include "truss/common/json_writer.h"
#include "truss/common/text.h"
#include "truss/json/json.h"

namespace truss::cluster {
namespace {

Unexpected bad_json(std::string_view json, std::string_view why) {
  return fail(Code::kCorruption,
              "member JSON " + truss::quoted(json.substr(0, 200)) + ": " + std::string(why));
}

Result<Json> parse(std::string_view json) {
  if (Json document = Json::parse(json); document.exists()) return document;
  return bad_json(json, "not valid JSON");
}

bool read_member(const Json& object, Member& out) {
  const auto id = object["id"].uint64();
  out.id = raft::NodeId(id.value_or(0));
  return id && object["peerURLs"].read(out.peer_urls) && object["isLearner"].read(out.is_learner) &&
         object["name"].read(out.name) && object["clientURLs"].read(out.client_urls);
}

}  // namespace

std::string member_json(const Member& member) {
  return json_object([&](JsonWriter& json) {
    json.field("id", member.id.value()).key("peerURLs");
    (member.peer_urls.empty() ? json.null() : json.value(member.peer_urls))
        .field_if_set("isLearner", member.is_learner)
        .field_if_set("name", member.name)
        .field_if_set("clientURLs", member.client_urls);
  });
}

std::string promote_json(raft::NodeId id) {
  return json_object([&](JsonWriter& json) {
    json.field("id", id.value()).key("peerURLs").null().field("isPromote", true);
  });
}

Result<MemberContext> parse_member_json(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse(json));
  MemberContext out;
  if (read_member(document, out.member) && document["isPromote"].read(out.is_promote)) {
    return out;
  }
  return bad_json(json,
                  "the value is not a JSON object, or a field is missing or has the wrong type");
}

std::string members_json(const std::vector<Member>& members) {
  return "[" + join_words(members, ",", member_json) + "]";
}

Result<std::vector<Member>> parse_members_json(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse(json));
  if (!document.is_array()) return bad_json(json, "not a list");
  std::vector<Member> out;
  for (const Json& item : document.items()) {
    if (!read_member(item, out.emplace_back())) {
      return bad_json(json, "a member has a missing field or a field of the wrong type");
    }
  }
  return out;
}

std::string attributes_json(std::string_view name, const std::vector<std::string>& client_urls) {
  return json_object([&](JsonWriter& json) {
    json.field_if_set("name", name).field_if_set("clientURLs", client_urls);
  });
}

Result<PublishedAttributes> parse_attributes_json(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse(json));
  PublishedAttributes out;
  if (document.is_object() && document["name"].read(out.name) &&
      document["clientURLs"].read(out.client_urls)) {
    return out;
  }
  return bad_json(json, "the value is not a JSON object, or a field has the wrong type");
}

std::string raft_attributes_json(const Member& member) {
  return json_object([&](JsonWriter& json) {
    json.field("peerURLs", member.peer_urls).field_if_set("isLearner", member.is_learner);
  });
}

}  // namespace truss::cluster
