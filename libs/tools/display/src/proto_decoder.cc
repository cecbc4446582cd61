#include "proto_decoder.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <bit>
#include <map>

#include "truss/common/coding.h"
#include "truss/common/format.h"

// Decodes protobuf without generated code. message() parses one level into an UnknownFieldSet and
// groups its values by field number. Each field's type comes from the user's descriptor or from a
// FieldType table. Without either, the form is guessed. An absent Node means malformed input, which
// makes the enclosing message absent too.
namespace truss::display {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::UnknownField;
using google::protobuf::UnknownFieldSet;

constexpr FieldType kTextPair[] = {{1, "key", Form::kText}, {2, "value", Form::kText}, {}};

Form form_of(const FieldDescriptor& field) {
  if (field.message_type() == nullptr) return Form::kText;
  if (field.is_map()) return Form::kMap;
  if (!ByteView(field.message_type()->full_name()).starts_with("k8s.io.apimachinery."))
    return Form::kMessage;
  const ByteView name = field.message_type()->name();
  if (name == "Time" || name == "MicroTime") return Form::kTime;
  return name == "Quantity" || name == "FieldsV1" || name == "RawExtension" ? Form::kWrapped
                                                                            : Form::kMessage;
}

FieldType field_type(const FieldType& parent, int number) {
  if (const auto* field =
          parent.message != nullptr ? parent.message->FindFieldByNumber(number) : nullptr)
    return {number,
            field->name(),
            form_of(*field),
            field->is_repeated(),
            nullptr,
            field->message_type(),
            field};
  for (const FieldType* known = parent.fields; known != nullptr && known->number != 0; ++known) {
    if (known->number == number) return *known;
  }
  return {};
}

/// Whether the bytes are printable UTF-8. A leading newline does not count as text, because that
/// byte is more often the tag of field 1 in a nested message.
bool looks_like_text(ByteView bytes) {
  const auto is_control = [](unsigned char c) {
    return c < ' ' && c != '\n' && c != '\t' && c != '\r';
  };
  return !bytes.starts_with('\n') && std::ranges::none_of(bytes, is_control) && valid_utf8(bytes);
}

Node scalar_node(std::uint64_t bits, const FieldDescriptor* field) {
  const auto integer = [](auto number) {
    return Node{Node::Kind::kLiteral, std::to_string(number)};
  };
  switch (field == nullptr ? FieldDescriptor::TYPE_INT64 : field->type()) {
    case FieldDescriptor::TYPE_BOOL:
      return {Node::Kind::kLiteral, bits != 0 ? "true" : "false"};
    case FieldDescriptor::TYPE_DOUBLE:
      return number_node(std::bit_cast<double>(bits));
    case FieldDescriptor::TYPE_FLOAT:
      return number_node(
          static_cast<double>(std::bit_cast<float>(static_cast<std::uint32_t>(bits))));
    case FieldDescriptor::TYPE_UINT64:
    case FieldDescriptor::TYPE_FIXED64:
      return integer(bits);
    case FieldDescriptor::TYPE_SINT32:
    case FieldDescriptor::TYPE_SINT64:  // ZigZag encoding
      return integer(static_cast<std::int64_t>((bits & 1) != 0 ? ~(bits >> 1) : bits >> 1));
    case FieldDescriptor::TYPE_ENUM:
      if (const auto* value = field->enum_type()->FindValueByNumber(static_cast<int>(bits)))
        return {Node::Kind::kText, std::string(value->name())};
      [[fallthrough]];
    case FieldDescriptor::TYPE_SFIXED32:
      return integer(static_cast<std::int32_t>(bits));
    default:
      return integer(static_cast<std::int64_t>(bits));
  }
}

bool read_packed(google::protobuf::io::CodedInputStream& in, const FieldDescriptor& field,
                 std::uint64_t& bits) {
  const ByteView type = field.type_name();
  if (type == "double" || type.ends_with("fixed64")) return in.ReadLittleEndian64(&bits);
  if (type != "float" && !type.ends_with("fixed32")) return in.ReadVarint64(&bits);
  std::uint32_t half = 0;
  const bool complete = in.ReadLittleEndian32(&half);
  bits = half;
  return complete;
}

Node time_node(ByteView bytes) {
  constexpr std::int64_t kEndOfYear9999 = 253'402'300'799;
  if (bytes.empty()) return {Node::Kind::kLiteral, "null"};
  std::int64_t seconds = 0;
  std::uint64_t nanos = 0;
  PbReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) seconds = static_cast<std::int64_t>(in.varint());
    if (in.field() == 2) nanos = in.varint();
  }
  if (!in.ok() || seconds > kEndOfYear9999 || seconds < -kEndOfYear9999 || nanos >= 1'000'000'000)
    return {};
  const std::chrono::sys_seconds time{std::chrono::seconds(seconds)};
  return {Node::Kind::kText, format_utc("%Y-%m-%dT%H:%M:%E*SZ", time, Duration(nanos))};
}

std::size_t count_nodes(const Node& node) {
  std::size_t count = 1;
  for (const Node& child : node.children) count += count_nodes(child);
  return count;
}

class ProtoDecoder {
 public:
  explicit ProtoDecoder(UnknownFields unknown) : unknown_(unknown) {}

  /// Whether the limits on memory are exceeded. The copied bytes are limited too, because the
  /// Protobuf library copies the bytes at each level of nesting.
  bool exhausted() const { return nodes_ > kMaxNodes || copied_bytes_ > 4 * kMaxValueBytes; }

  Node message(ByteView bytes, const FieldType& type, std::size_t depth) {
    UnknownFieldSet set;
    if (depth > kMaxDepth || !admit(bytes) ||
        !set.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
      return {};
    std::map<int, std::vector<const UnknownField*>> by_number;
    for (int i = 0; i < set.field_count(); ++i)
      by_number[set.field(i).number()].push_back(&set.field(i));
    Node out{Node::Kind::kObject};
    for (const auto& [number, values] : by_number) {
      const FieldType inner = field_type(type, number);
      if (inner.number == 0 && unknown_ == UnknownFields::kSkip) continue;
      Node value = field(values, inner, depth + 1);
      if (!value.exists()) return {};
      out.add(inner.number == 0 ? std::to_string(number) : std::string(inner.name),
              std::move(value));
    }
    return out;
  }

 private:
  /// Returns whether `bytes` are a well-formed message within the limits. It counts the fields
  /// before the library allocates them, and rejects groups, which could hide any number of fields.
  bool admit(ByteView bytes) {
    PbReader in(bytes);
    std::size_t count = 0;
    for (; in.next(); ++count) {
      if (in.type() == WireType::kGroup) return false;
    }
    if (!in.ok()) return false;
    nodes_ += count;
    copied_bytes_ += bytes.size();
    return !exhausted();
  }

  Node field(const std::vector<const UnknownField*>& values, const FieldType& type,
             std::size_t depth) {
    Node list{type.form == Form::kMap ? Node::Kind::kObject : Node::Kind::kList};
    for (const UnknownField* value : values) {
      if (value->type() != UnknownField::TYPE_LENGTH_DELIMITED) {
        list.children.push_back(scalar(*value, type));
      } else if (type.declared == nullptr || !type.declared->is_packable()) {
        list.children.push_back(delimited(value->length_delimited(), type, depth));
      } else if (!unpack(value->length_delimited(), *type.declared, list)) {
        return {};
      }
    }
    if (!std::ranges::all_of(list.children, &Node::exists)) return {};
    if (type.repeated || (type.number == 0 && values.size() > 1)) return list;
    // Kubernetes never repeats a singular field. Merging could turn a Secret's data into metadata.
    return values.size() == 1 ? std::move(list.children.front()) : Node();
  }

  static Node scalar(const UnknownField& value, const FieldType& type) {
    // A number is malformed where the type requires a length-delimited value.
    if (type.form != Form::kGuess && (type.declared == nullptr || type.message != nullptr))
      return {};
    if (value.type() == UnknownField::TYPE_VARINT)
      return scalar_node(value.varint(), type.declared);
    const bool is_wide = value.type() == UnknownField::TYPE_FIXED64;
    return scalar_node(is_wide ? value.fixed64() : value.fixed32(), type.declared);
  }

  bool unpack(ByteView bytes, const FieldDescriptor& declared, Node& list) {
    const auto size = static_cast<int>(bytes.size());
    google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                              size);
    for (std::uint64_t bits = 0; in.CurrentPosition() < size; ++nodes_) {
      if (exhausted() || !read_packed(in, declared, bits)) return false;
      list.children.push_back(scalar_node(bits, &declared));
    }
    return true;
  }

  Node delimited(ByteView bytes, const FieldType& type, std::size_t depth) {
    if (type.form == Form::kMessage) return message(bytes, type, depth);
    if (type.form == Form::kMap) return map_entry(bytes, type, depth);
    if (type.form == Form::kTime) return time_node(bytes);
    if (type.form == Form::kWrapped) return unwrapped(bytes, depth);
    if (type.form == Form::kGuess && !looks_like_text(bytes)) {
      if (Node inner = message(bytes, {}, depth); inner.exists()) return inner;
    }
    return {Node::Kind::kText, std::string(bytes)};
  }

  Node map_entry(ByteView bytes, const FieldType& type, std::size_t depth) {
    const Node entry = message(bytes, {.fields = kTextPair, .message = type.message}, depth);
    if (!entry.exists()) return {};
    Node value = entry["value"].exists() ? entry["value"] : Node{Node::Kind::kText};
    value.name = entry["key"].text;
    return value;
  }

  /// Decodes a message that only wraps text or JSON in its field 1, such as a Quantity.
  Node unwrapped(ByteView bytes, std::size_t depth) {
    static constexpr FieldType kWrapper[] = {{1, "1", Form::kText}, {}};
    Node wrapper = message(bytes, {.fields = kWrapper}, depth);
    if (wrapper.children.size() != 1 || !wrapper["1"].exists()) return wrapper;
    Node json = parse_json_object(wrapper["1"].text, kMaxNodes - nodes_);
    nodes_ += count_nodes(json);
    if (json.exists()) return json;
    return {Node::Kind::kText, wrapper["1"].text};
  }

  const UnknownFields unknown_;
  std::size_t nodes_ = 0;
  std::size_t copied_bytes_ = 0;
};

}  // namespace

Node decode_message(ByteView bytes, const FieldType& type, UnknownFields unknown) {
  if (bytes.size() > kMaxValueBytes) return {};
  ProtoDecoder decoder(unknown);
  Node out = decoder.message(bytes, type, 0);
  if (decoder.exhausted()) return {};
  return out;
}

}  // namespace truss::display
