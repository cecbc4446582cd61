
#include <algorithm>

#include "truss/common/format.h"
#include "truss/common/hex.h"
#include "truss/json/json.h"
#include "truss/snap/v2_store.h"

namespace truss::snap {
namespace {

Unexpected bad(const std::string& where, const std::string& what) {
  return fail(Code::kCorruption, "v2 store document: " + where + ": " + what);
}

Result<Json> parse(ByteView text, const std::string& where) {
  Json::SyntaxError error;
  Json document = Json::parse(text, &error);
  if (!document.exists())
    return bad(where, std::string(error.reason) + " at byte " + std::to_string(error.offset));
  if (!document.is_object()) return bad(where, "not an object");
  return document;
}

/// The `Value` of a file node.
Result<std::string> value_of(const Json& node, const std::string& path) {
  if (auto value = node["Value"].text()) return *std::move(value);
  return bad(path, "the value is missing or is not a string");
}

/// A list of strings inside an attributes object; absent and null are empty.
Result<std::vector<std::string>> strings_of(const Json& object, const char* name,
                                            const std::string& path) {
  std::vector<std::string> out;
  const Json list = object[name];
  if (!list.is_null() && !list.is_array()) return bad(path, std::string(name) + " is not a list");
  for (const Json& item : list.items()) {
    const auto text = item.text();
    if (!text) return bad(path, std::string(name) + " contains a value that is not a string");
    out.push_back(*text);
  }
  return out;
}

Result<> read_raft_attributes(ByteView value, const std::string& path, cluster::Member& member) {
  TRUSS_ASSIGN(const Json object, parse(value, path));
  TRUSS_ASSIGN(member.peer_urls, strings_of(object, "peerURLs", path));
  member.is_learner = object["isLearner"].flag().value_or(false);
  return {};
}

Result<> read_attributes(ByteView value, const std::string& path, cluster::Member& member) {
  TRUSS_ASSIGN(const Json object, parse(value, path));
  TRUSS_ASSIGN(member.client_urls, strings_of(object, "clientURLs", path));
  member.name = object["name"].text().value_or(member.name);
  return {};
}

Result<raft::NodeId> read_id(ByteView text, const std::string& path) {
  const auto id = parse_lower_hex(text);
  if (!id) return bad(path, "not a member id");
  return raft::NodeId(*id);
}

Result<cluster::Member> read_member(ByteView name, const Json& node) {
  const std::string path = "/0/members/" + std::string(name);
  cluster::Member member;
  TRUSS_ASSIGN(member.id, read_id(name, path));
  bool has_raft_attributes = false;
  for (const auto& [key, child] : node["Children"].fields()) {
    const std::string child_path = path + '/' + std::string(key);
    TRUSS_ASSIGN(const std::string value, value_of(child, child_path));
    if (key == "raftAttributes") {
      has_raft_attributes = true;
      TRUSS_TRY(read_raft_attributes(value, child_path, member));
    } else if (key == "attributes") {
      TRUSS_TRY(read_attributes(value, child_path, member));
    } else {
      return bad(child_path, "unknown attribute of a member");
    }
  }
  if (!has_raft_attributes) return bad(path, "raftAttributes is missing");
  return member;
}

Result<> read_members(const Json& children, V2Membership& membership) {
  for (const auto& [name, child] : children.fields()) {
    TRUSS_ASSIGN(cluster::Member member, read_member(name, child));
    membership.members.push_back(std::move(member));
  }
  auto& members = membership.members;
  std::sort(members.begin(), members.end(),
            [](const cluster::Member& a, const cluster::Member& b) { return a.id < b.id; });
  const auto twice = std::adjacent_find(
      members.begin(), members.end(),
      [](const cluster::Member& a, const cluster::Member& b) { return a.id == b.id; });
  if (twice == members.end()) return {};
  return bad("/0/members", "id " + hex_text(twice->id.value()) + " appears twice");
}

Result<> read_removed(const Json& children, V2Membership& membership) {
  for (const auto& [name, child] : children.fields()) {
    TRUSS_ASSIGN(const raft::NodeId id, read_id(name, "/0/removed_members/" + std::string(name)));
    membership.removed.push_back(id);
  }
  auto& removed = membership.removed;
  std::sort(removed.begin(), removed.end());
  removed.erase(std::unique(removed.begin(), removed.end()), removed.end());
  return {};
}

/// True if the node is a file or some file lies below it. Not recursive: depth is the input's.
bool holds_file(const Json& node) {
  std::vector<Json> pending{node};
  while (!pending.empty()) {
    const Json children = pending.back()["Children"];
    pending.pop_back();
    if (!children.is_object()) return true;
    for (const auto& child : children.fields()) pending.push_back(child.second);
  }
  return false;
}

/// Of v2 authentication the switch stays behind, and empty lists of users and roles.
bool has_v2_users(const Json& node) {
  return std::ranges::any_of(node["Children"].fields(), [](const auto& child) {
    return !child.second["Children"].fields().empty();
  });
}

Result<> refuse_foreign_keys(const Json& root) {
  const Json children = root["Children"];
  for (const auto& [name, child] : children.fields()) {
    const bool foreign = name == "2" ? has_v2_users(child) : holds_file(child);
    if (name == "0" || !foreign) continue;
    return fail(
        Code::kFailedPrecondition,
        "v2 store document: there are v2 keys under /" + std::string(name) +
            ", which are not served: migrate or delete them with etcd first (etcd: detected "
            "disallowed custom content in v2store for stage --v2-deprecation=write-only)");
  }
  return {};
}

}  // namespace

Result<V2Membership> parse_v2_store(ByteView json, V2Keys keys) {
  TRUSS_ASSIGN(const Json document, parse(json, "document"));
  const Json root = document["Root"];
  if (!root.exists()) return bad("document", "the Root field is missing");
  if (!root["Children"].is_object()) return bad("/", "the root is not a directory");
  if (keys == V2Keys::kReject) TRUSS_TRY(refuse_foreign_keys(root));

  V2Membership membership;
  const Json cluster = root["Children"]["0"]["Children"];
  TRUSS_TRY(read_members(cluster["members"]["Children"], membership));
  TRUSS_TRY(read_removed(cluster["removed_members"]["Children"], membership));
  if (const Json version = cluster["version"]; version.exists()) {
    TRUSS_ASSIGN(membership.version, value_of(version, "/0/version"));
  }
  return membership;
}

}  // namespace truss::snap
