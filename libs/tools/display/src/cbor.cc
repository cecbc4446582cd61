#include "cbor.h"

#include <bit>
#include <cmath>

#include "truss/common/base64.h"

// A CBOR item (RFC 8949) starts with a head. The top three bits of its first byte are the type. The
// low five bits are the argument itself if below 24, and the values 24 to 27 mean that the argument
// follows in 1, 2, 4 or 8 bytes. Each function returns an absent node for invalid input.
namespace truss::display {
namespace {

enum class CborType : std::uint8_t {
  kUnsigned,
  kNegative,
  kBytes,
  kText,
  kArray,
  kMap,
  kTag,
  kSimple
};

struct CborHead {
  CborType type = CborType::kUnsigned;
  std::size_t width = 0;  ///< the number of bytes after the first that hold `argument`
  std::uint64_t argument = 0;
};

/// Converts an IEEE 754 16-bit float, which has 1 sign bit, 5 exponent bits and 10 fraction bits.
double half_precision(std::uint64_t bits) {
  const int exponent = static_cast<int>(bits >> 10 & 31);
  const auto fraction = static_cast<double>(bits & 1023);
  double size = fraction == 0 ? HUGE_VAL : std::nan("");
  if (exponent == 0) size = std::ldexp(fraction, -24);
  if (exponent > 0 && exponent < 31) size = std::ldexp(fraction + 1024, exponent - 25);
  return bits >> 15 != 0 ? -size : size;
}

Node simple_node(const CborHead& head) {
  if (head.width == 2) return number_node(half_precision(head.argument));
  if (head.width == 4)
    return number_node(
        static_cast<double>(std::bit_cast<float>(static_cast<std::uint32_t>(head.argument))));
  if (head.width == 8) return number_node(std::bit_cast<double>(head.argument));
  if (head.argument == 20) return {Node::Kind::kLiteral, "false"};
  if (head.argument == 21) return {Node::Kind::kLiteral, "true"};
  return head.argument == 22 ? Node{Node::Kind::kLiteral, "null"} : Node();
}

/// Reads items recursively. It allocates memory only for bytes that are present, never for a length
/// that the input merely states.
class CborReader {
 public:
  explicit CborReader(ByteView bytes) : rest_(bytes) {}
  bool at_end() const { return rest_.empty(); }

  Node item(std::size_t depth) {
    const auto head = read_head();
    if (!head || depth > kMaxDepth || ++nodes_ > kMaxNodes) return {};
    switch (head->type) {
      case CborType::kUnsigned:
        return {Node::Kind::kLiteral, std::to_string(head->argument)};
      case CborType::kNegative:
        if (head->argument > INT64_MAX) return {};
        return {Node::Kind::kLiteral, std::to_string(static_cast<std::int64_t>(~head->argument))};
      case CborType::kBytes:
      case CborType::kText:
        return text(head->argument);
      case CborType::kArray:
      case CborType::kMap:
        return collection(*head, depth);
      case CborType::kTag:
        return tagged(head->argument, depth);
      case CborType::kSimple:
        return simple_node(*head);
    }
    return {};
  }

 private:
  std::optional<CborHead> read_head() {
    if (rest_.empty()) return std::nullopt;
    const unsigned first = static_cast<unsigned char>(rest_.front());
    const unsigned low = first & 31;
    CborHead head{static_cast<CborType>(first >> 5), low < 24 ? 0 : std::size_t{1} << (low - 24),
                  low < 24 ? low : 0};
    if (low > 27 || rest_.size() <= head.width) return std::nullopt;
    for (const char byte : rest_.substr(1, head.width))
      head.argument = head.argument << 8 | static_cast<unsigned char>(byte);
    rest_.remove_prefix(1 + head.width);
    return head;
  }

  Node text(std::uint64_t size) {
    if (size > rest_.size()) return {};
    Node out{Node::Kind::kText, std::string(rest_.substr(0, size))};
    rest_.remove_prefix(size);
    return out;
  }

  Node collection(const CborHead& head, std::size_t depth) {
    const bool is_map = head.type == CborType::kMap;
    Node out{is_map ? Node::Kind::kObject : Node::Kind::kList};
    for (std::uint64_t i = 0; i < head.argument; ++i) {
      Node name = is_map ? item(depth + 1) : Node{Node::Kind::kText};
      Node value = name.kind == Node::Kind::kText ? item(depth + 1) : Node();
      if (!value.exists()) return {};
      out.add(std::move(name.text), std::move(value));
    }
    return out;
  }

  /// Returns the item after a tag. Tag 22 asks for a byte string (type bits 0x40) to be shown as
  /// base64, and all other tags are ignored.
  Node tagged(std::uint64_t tag, std::size_t depth) {
    constexpr std::uint64_t kShownAsBase64 = 22;
    const bool is_bytes = !rest_.empty() && (rest_.front() & 0xE0) == 0x40;
    Node out = item(depth + 1);
    if (tag == kShownAsBase64 && is_bytes) out.text = base64_encode(out.text);
    return out;
  }

  ByteView rest_;
  std::size_t nodes_ = 0;
};

}  // namespace

Node parse_cbor_object(ByteView bytes) {
  if (bytes.size() > kMaxValueBytes) return {};
  CborReader reader(bytes);
  Node out = reader.item(0);
  if (out.kind != Node::Kind::kObject || !reader.at_end()) return {};
  return out;
}

}  // namespace truss::display
