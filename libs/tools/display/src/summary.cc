#include "summary.h"

#include <algorithm>

#include "truss/common/join.h"

namespace truss::display {
namespace {

std::string short_text(ByteView text) { return clipped(printable(text), 253); }

const char* encoding_name(StoredValue::Encoding encoding) {
  if (encoding == StoredValue::Encoding::kJson) return "json";
  return encoding == StoredValue::Encoding::kCbor ? "cbor" : "protobuf";
}

/// Keeps only the children that are text, because a custom resource can have values of any type.
Node texts_of(Node node) {
  std::erase_if(node.children, [](const Node& child) { return child.kind != Node::Kind::kText; });
  return node;
}

void add_collections(Node& summary, const Node& metadata) {
  Node owners{.kind = Node::Kind::kList, .name = "owners"};
  for (const Node& owner : metadata["ownerReferences"].children)
    owners.children.push_back({Node::Kind::kText, owner["kind"].text + "/" + owner["name"].text});
  for (const Node& node :
       {owners, texts_of(metadata["labels"]), texts_of(metadata["finalizers"])}) {
    if (!node.children.empty()) summary.children.push_back(node);
  }
}

std::string collection_text(const Node& node) {
  constexpr std::size_t kShown = 4;
  std::string out = node.name;
  for (std::size_t i = 0; i < std::min(node.children.size(), kShown); ++i) {
    const Node& child = node.children[i];
    out.append(" ").append(
        short_text(child.name.empty() ? child.text : child.name + "=" + child.text));
  }
  if (node.children.size() > kShown)
    out += " and " + std::to_string(node.children.size() - kShown) + " more";
  return out;
}

}  // namespace

Node summarize(const StoredValue& stored) {
  using enum Node::Kind;
  const bool encrypted = stored.encoding == StoredValue::Encoding::kEncrypted;
  Node out = encrypted ? stored.header
                       : Node{.kind = kObject,
                              .children = {stored.header["apiVersion"], stored.header["kind"]}};
  out.add("encrypted", {kLiteral, encrypted ? "true" : "false"});
  if (encrypted) return out;
  out.add("encoding", {kText, encoding_name(stored.encoding)});
  if (stored.compressed) out.add("compressed", {kLiteral, "true"});
  const Node& metadata = stored.header["metadata"];
  for (const char* name : {"namespace", "name", "uid", "creationTimestamp", "deletionTimestamp"}) {
    if (metadata[name].kind == kText && !metadata[name].text.empty())
      out.children.push_back(metadata[name]);
  }
  if (const std::size_t count = metadata["annotations"].children.size())
    out.add("annotationCount", {kLiteral, std::to_string(count)});
  if (stored.secret) return out;
  if (const Node& generation = metadata["generation"];
      generation.kind == kLiteral && generation.text != "0")
    out.children.push_back(generation);
  add_collections(out, metadata);
  return out;
}

std::string summary_title(const Node& summary) {
  const auto part = [&](const char* before, const char* name, const char* after = "") {
    return summary[name].exists() ? before + short_text(summary[name].text) + after : "";
  };
  if (summary["provider"].exists()) {
    return part("encrypted by ", "provider") + part(" ", "providerVersion") +
           part(", key \"", "keyName", "\"") + part(", key ID \"", "keyId", "\"");
  }
  return part("", "apiVersion") + part(" ", "kind") + part(" ", "namespace", "/") +
         part(summary["namespace"].exists() ? "" : " ", "name");
}

std::string summary_line(const Node& summary, std::size_t value_bytes) {
  std::vector<std::string> facts;
  if (summary["kind"].text == "Secret") facts.emplace_back("not encrypted");
  facts.push_back(std::to_string(value_bytes) +
                  (summary["compressed"].exists() ? " B compressed" : " B"));
  for (const auto& [name, label] : {std::pair("generation", "generation "),
                                    {"creationTimestamp", "created "},
                                    {"deletionTimestamp", "deletion at "},
                                    {"uid", "uid "},
                                    {"annotationCount", "annotations "}}) {
    if (summary[name].exists()) facts.push_back(label + short_text(summary[name].text));
  }
  for (const Node& field : summary.children) {
    if (!field.children.empty()) facts.push_back(collection_text(field));
  }
  return summary_title(summary) + " [" + join_words(facts, ", ") + "]";
}

}  // namespace truss::display
