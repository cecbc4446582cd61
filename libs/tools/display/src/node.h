#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/json_writer.h"

namespace truss::display {

/// The limits of one decoded value.
inline constexpr std::size_t kMaxValueBytes = 16U << 20;
inline constexpr std::size_t kMaxDepth = 100;
inline constexpr std::size_t kMaxNodes = 250'000;

/// A decoded JSON or protobuf value.
struct Node {
  enum class Kind : std::uint8_t { kAbsent, kText, kLiteral, kObject, kList };
  Kind kind = Kind::kAbsent;
  std::string text{};  ///< any bytes for kText, and a JSON number or keyword for kLiteral
  std::string name{};  ///< set in the fields of an object
  std::vector<Node> children{};

  bool exists() const { return kind != Kind::kAbsent; }
  /// Returns the first field with this name, or an absent node.
  const Node& operator[](ByteView field) const;
  void add(std::string field, Node value);
  /// Compares the contents, but not the names of the two nodes themselves.
  bool same_as(const Node& other) const;
};

Node number_node(double number);
/// Returns an absent node unless `text` is one JSON object within the limits.
Node parse_json_object(ByteView text, std::size_t max_nodes = kMaxNodes);

/// Cuts valid UTF-8 to about `max_bytes`, and marks the cut with `...`.
std::string clipped(std::string text, std::size_t max_bytes);
/// Formats a node on one line, such as `{name: "web", ports: [80]}`.
std::string inline_text(const Node& node);
/// Appends the children in the style of YAML. Each line starts with a newline.
void append_lines(std::string& out, const Node& node, std::size_t indent);
/// Writes text that is not UTF-8 as `{"base64":"..."}`.
void write_node(JsonWriter& json, const Node& node);

}  // namespace truss::display
