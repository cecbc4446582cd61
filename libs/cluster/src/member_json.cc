#include "truss/cluster/member_json.h"

#include <rapidjson/document.h>

#include "truss/common/go_text.h"
#include "truss/common/text.h"

namespace truss::cluster {
namespace {

using Json = rapidjson::Value;

Unexpected bad_json(std::string_view json, std::string_view why) {
  return fail(Code::kCorruption,
              "member JSON " + truss::quoted(json.substr(0, 200)) + ": " + std::string(why));
}

/// Parses iteratively, so that deeply nested input cannot overflow the stack.
Result<rapidjson::Document> parse(std::string_view json) {
  rapidjson::Document document;
  document.Parse<rapidjson::kParseIterativeFlag>(json.data(), json.size());
  if (document.HasParseError()) return bad_json(json, "not valid JSON");
  return document;
}

/// Returns the field `key`, or a null pointer if the field is absent or JSON null.
const Json* find(const Json& object, const char* key) {
  const auto it = object.FindMember(key);
  return it == object.MemberEnd() || it->value.IsNull() ? nullptr : &it->value;
}

std::string text_of(const Json& value) {
  return go_text({value.GetString(), value.GetStringLength()});
}

bool read_strings(const Json& object, const char* key, std::vector<std::string>& out) {
  const Json* list = find(object, key);
  if (list == nullptr) return true;
  if (!list->IsArray()) return false;
  for (const Json& item : list->GetArray()) {
    if (!item.IsString()) return false;
    out.push_back(text_of(item));
  }
  return true;
}

bool read_flag(const Json& object, const char* key, bool& out) {
  const Json* flag = find(object, key);
  if (flag != nullptr && flag->IsBool()) out = flag->GetBool();
  return flag == nullptr || flag->IsBool();
}

bool read_name(const Json& object, std::string& out) {
  const Json* name = find(object, "name");
  if (name != nullptr && name->IsString()) out = text_of(*name);
  return name == nullptr || name->IsString();
}

bool read_id(const Json& object, raft::NodeId& out) {
  const Json* id = find(object, "id");
  if (id == nullptr || !id->IsUint64()) return false;
  out = raft::NodeId(id->GetUint64());
  return true;
}

bool read_member(const Json& object, Member& out) {
  return object.IsObject() && read_id(object, out.id) &&
         read_strings(object, "peerURLs", out.peer_urls) &&
         read_flag(object, "isLearner", out.is_learner) && read_name(object, out.name) &&
         read_strings(object, "clientURLs", out.client_urls);
}

/// Encodes a member's published attributes as JSON fields, each preceded by a comma.
std::string published(std::string_view name, const std::vector<std::string>& client_urls) {
  std::string out;
  if (!name.empty()) append_json_string(out += ",\"name\":", name);
  if (!client_urls.empty()) append_json_strings(out += ",\"clientURLs\":", client_urls);
  return out;
}

}  // namespace

std::string member_json(const Member& member) {
  std::string out = "{\"id\":" + std::to_string(member.id.value()) + ",\"peerURLs\":";
  if (member.peer_urls.empty()) {
    out += "null";
  } else {
    append_json_strings(out, member.peer_urls);
  }
  if (member.is_learner) out += ",\"isLearner\":true";
  return out + published(member.name, member.client_urls) + "}";
}

std::string promote_json(raft::NodeId id) {
  return "{\"id\":" + std::to_string(id.value()) + ",\"peerURLs\":null,\"isPromote\":true}";
}

Result<MemberContext> parse_member_json(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse(json));
  MemberContext out;
  if (read_member(document, out.member) && read_flag(document, "isPromote", out.is_promote)) {
    return out;
  }
  return bad_json(json,
                  "the value is not a JSON object, or a field is missing or has the wrong type");
}

std::string members_json(const std::vector<Member>& members) {
  std::string out = "[";
  for (const Member& member : members) out += (out.size() > 1 ? "," : "") + member_json(member);
  return out + "]";
}

Result<std::vector<Member>> parse_members_json(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse(json));
  if (!document.IsArray()) return bad_json(json, "not a list");
  std::vector<Member> out;
  for (const Json& item : document.GetArray()) {
    if (!read_member(item, out.emplace_back())) {
      return bad_json(json, "a member has a missing field or a field of the wrong type");
    }
  }
  return out;
}

std::string attributes_json(std::string_view name, const std::vector<std::string>& client_urls) {
  const std::string fields = published(name, client_urls);
  return "{" + fields.substr(fields.empty() ? 0 : 1) + "}";
}

Result<PublishedAttributes> parse_attributes_json(std::string_view json) {
  TRUSS_ASSIGN(const auto document, parse(json));
  PublishedAttributes out;
  if (document.IsObject() && read_name(document, out.name) &&
      read_strings(document, "clientURLs", out.client_urls)) {
    return out;
  }
  return bad_json(json, "the value is not a JSON object, or a field has the wrong type");
}

std::string raft_attributes_json(const Member& member) {
  std::string out = "{\"peerURLs\":";
  append_json_strings(out, member.peer_urls);
  if (member.is_learner) out += ",\"isLearner\":true";
  return out + "}";
}

}  // namespace truss::cluster
