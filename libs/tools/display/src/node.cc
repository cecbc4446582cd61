#include "node.h"

#include <algorithm>
#include <cmath>

#include "truss/common/base64.h"
#include "truss/json/json.h"

namespace truss::display {
namespace {

Node node_of(const Json& json) {
  using enum Node::Kind;
  if (json.is_null()) return {kLiteral, "null"};
  if (auto text = json.text()) return {kText, *std::move(text)};
  if (const auto flag = json.flag()) return {kLiteral, *flag ? "true" : "false"};
  if (const auto number = json.int64()) return {kLiteral, std::to_string(*number)};
  if (const auto number = json.uint64()) return {kLiteral, std::to_string(*number)};
  if (const auto number = json.number()) return number_node(*number);
  Node out{json.is_object() ? kObject : kList};
  for (const auto& [name, value] : json.fields()) out.add(std::string(name), node_of(value));
  for (const Json& item : json.items()) out.children.push_back(node_of(item));
  return out;
}

}  // namespace

const Node& Node::operator[](ByteView field) const {
  static const Node kNone;
  const auto found = std::ranges::find(children, field, &Node::name);
  return found == children.end() ? kNone : *found;
}

void Node::add(std::string field, Node value) {
  value.name = std::move(field);
  children.push_back(std::move(value));
}

bool Node::same_as(const Node& other) const {
  const auto same = [](const Node& a, const Node& b) { return a.name == b.name && a.same_as(b); };
  return kind == other.kind && text == other.text &&
         std::ranges::equal(children, other.children, same);
}

Node number_node(double number) {
  Node out{std::isfinite(number) ? Node::Kind::kLiteral : Node::Kind::kText};
  JsonWriter(out.text).value(number);
  return out;
}

Node parse_json_object(ByteView text, std::size_t max_nodes) {
  // The parser would stop at a zero byte and ignore the rest.
  if (text.size() > kMaxValueBytes || text.find('\0') != ByteView::npos) return {};
  const Json json = Json::parse_within(text, {kMaxDepth, max_nodes, max_nodes});
  return json.is_object() ? node_of(json) : Node();
}

std::string clipped(std::string text, std::size_t max_bytes) {
  if (text.size() <= max_bytes) return text;
  // Do not split a UTF-8 character.
  while (max_bytes > 0 && (text[max_bytes] & 0xC0) == 0x80) --max_bytes;
  return text.substr(0, max_bytes) + "...";
}

std::string inline_text(const Node& node) {
  if (node.kind == Node::Kind::kText) return truss::quoted(node.text);
  const bool is_object = node.kind == Node::Kind::kObject;
  if (!is_object && node.kind != Node::Kind::kList) return node.text;
  std::string out = is_object ? "{" : "[";
  for (const Node& child : node.children) {
    if (out.size() > 1) out += ", ";
    if (is_object) out += printable(child.name) + ": ";
    out += inline_text(child);
  }
  return out += is_object ? '}' : ']';
}

void append_lines(std::string& out, const Node& node, std::size_t indent) {
  const bool is_list = node.kind == Node::Kind::kList;
  for (const Node& child : node.children) {
    if (is_list && !child.children.empty()) {
      // Indent the item's lines, and then put the list's dash into the indentation of the first
      // one.
      const std::size_t line = out.size() + 1;
      append_lines(out, child, indent + 2);
      out[line + indent] = '-';
      continue;
    }
    out.append("\n").append(indent, ' ').append(is_list ? "-" : printable(child.name) + ":");
    if (child.children.empty()) out.append(" ").append(inline_text(child));
    append_lines(out, child, indent + 2);
  }
}

void write_node(JsonWriter& json, const Node& node) {
  if (node.kind == Node::Kind::kObject) {
    json.begin_object();
    for (const Node& child : node.children) write_node(json.key(child.name), child);
    json.end_object();
  } else if (node.kind == Node::Kind::kList) {
    json.begin_array();
    for (const Node& child : node.children) write_node(json, child);
    json.end_array();
  } else if (node.kind != Node::Kind::kText) {
    json.raw(node.exists() ? node.text : "null");
  } else if (valid_utf8(node.text)) {
    json.value(node.text);
  } else {
    json.begin_object().field("base64", base64_encode(node.text)).end_object();
  }
}

}  // namespace truss::display
