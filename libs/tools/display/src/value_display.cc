#include "truss/display/value_display.h"

#include <algorithm>
#include <string>

#include "field_changes.h"
#include "kubernetes.h"
#include "truss/common/join.h"

namespace truss::display {
namespace {

using Encoding = StoredValue::Encoding;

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

/// Selects what a summary may show. A summary includes no annotations. For a Secret, its only texts
/// are the identity and the timestamps. The text and the JSON output both come from this node.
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

/// Returns a text such as `apps/v1 Deployment default/web` or `encrypted by aescbc v1, key "k1"`.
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

/// Returns the title and the other metadata on one line.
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

bool is_redacted(const ValueDisplay& display) { return display.values == tool::Values::kHidden; }

Node all_fields(const ValueDisplay& display, const StoredValue& stored, ByteView value) {
  DecodedObject object = decode_object(stored, value, display.descriptors.get());
  if (object.numbered && display.on_numbered)
    display.on_numbered(stored.header["apiVersion"].text + " " + stored.header["kind"].text);
  return std::move(object.fields);
}

FieldChanges find_changes(const ValueDisplay& display, ByteView key, std::optional<ByteView> before,
                          ByteView after) {
  if (!before) return {.note = "the previous value is not available"};
  if (*before == after) return {.note = "the value is unchanged"};
  if (is_encrypted(*before) || is_encrypted(after))
    return {.note = "the fields cannot be compared, because a value is encrypted"};
  const StoredValue a = identify(key, *before);
  const StoredValue b = identify(key, after);
  const bool secret = a.secret || b.secret;
  const Node old_fields = all_fields(display, a, *before);
  const Node new_fields = all_fields(display, b, after);
  const bool typed = a.encoding != Encoding::kOther && b.encoding != Encoding::kOther;
  if (!old_fields.exists() || !new_fields.exists() || (secret && !typed))
    return {.note = "the fields cannot be compared, because a value is not a decodable object"};
  FieldChanges out = compare_fields(old_fields, new_fields, secret);
  if (out.list.empty()) out.note = "the bytes differ, but no field does";
  return out;
}

}  // namespace

std::string ValueDisplay::text(ByteView key, ByteView value, Quotes quotes) const {
  if (is_redacted(*this)) return tool::hidden_value(value);
  if (readable) {
    const StoredValue stored = identify(key, value);
    if (stored.encoding != Encoding::kOther) return summary_line(summarize(stored), value.size());
    if (stored.secret && !objects && !value.empty())
      return tool::hidden_value(value) +
             " (hidden, because it may be a Secret that is not encrypted; --pretty=false prints "
             "it)";
  }
  return quotes == Quotes::kYes ? truss::quoted(value) : printable(value);
}

std::string ValueDisplay::title(ByteView key, ByteView value) const {
  if (!readable || is_redacted(*this)) return {};
  const StoredValue stored = identify(key, value);
  return stored.encoding == Encoding::kOther ? "" : summary_title(summarize(stored));
}

std::string ValueDisplay::object_text(ByteView key, ByteView value) const {
  if (!objects || is_redacted(*this)) return {};
  const StoredValue stored = identify(key, value);
  const Node fields = all_fields(*this, stored, value);
  std::string out = one_line ? "; " : "\n    ";
  if (!fields.exists()) {
    return stored.encoding == Encoding::kProtobuf
               ? out + "(malformed or too large) " + truss::quoted(value)
               : "";
  }
  if (one_line) return out + inline_text(fields);
  out.clear();
  append_lines(out, fields, 4);
  return out;
}

std::string ValueDisplay::changes_text(ByteView key, std::optional<ByteView> before,
                                       ByteView after) const {
  if (!changes || is_redacted(*this)) return {};
  const FieldChanges found = find_changes(*this, key, before, after);
  const std::string separator = one_line ? "; " : "\n    ";
  std::string out;
  for (const FieldChange& change : found.list) out += separator + change_text(change);
  return found.note.empty() ? out : out + separator + "(" + found.note + ")";
}

void ValueDisplay::write_decoded(JsonWriter& json, ByteView key, ByteView value) const {
  if (is_redacted(*this) || (!objects && !may_be_object(value))) return;
  const StoredValue stored = identify(key, value, SecretSearch::kNo);
  if (stored.encoding != Encoding::kOther) write_node(json.key("kubernetes"), summarize(stored));
  if (objects) write_node(json.key("object"), all_fields(*this, stored, value));
}

void ValueDisplay::write_changes(JsonWriter& json, ByteView key, std::optional<ByteView> before,
                                 ByteView after) const {
  if (!changes || is_redacted(*this)) return;
  const FieldChanges found = find_changes(*this, key, before, after);
  json.key("changes").begin_array();
  for (const FieldChange& change : found.list) {
    json.begin_object().field("path", change.path).field("kind", change.verb);
    if (change.before.exists()) write_node(json.key("before"), change.before);
    if (change.after.exists()) write_node(json.key("after"), change.after);
    json.field_if_set("note", change.note).end_object();
  }
  json.end_array().field_if_set("changesNote", found.note);
}

}  // namespace truss::display
