#include "gateway/json_pieces.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>

#include <optional>
#include <utility>

#include "truss/common/base64.h"
#include "truss/common/text.h"

namespace truss::api {
namespace {

using google::protobuf::FieldDescriptor;

/// Whether `reader` is at a value of `field`. As in a protobuf parser, a value with the wrong wire
/// type belongs to an unknown field.
bool is_at_field(const PbReader& reader, const FieldDescriptor& field) {
  if (reader.field() != static_cast<std::uint32_t>(field.number())) return false;
  const bool delimited = field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE ||
                         field.cpp_type() == FieldDescriptor::CPPTYPE_STRING;
  if (reader.type() == WireType::kBytes) return delimited || field.is_repeated();
  return reader.type() == WireType::kVarint && !delimited;
}

/// Advances `reader` to the next value of a repeated field, or beyond the last value of any other
/// field. Returns a reader that is at that value.
std::optional<PbReader> next_field_value(PbReader& reader, const FieldDescriptor& field) {
  std::optional<PbReader> value;
  while (!(value && field.is_repeated()) && reader.next()) {
    if (is_at_field(reader, field)) value = reader;
  }
  return value;
}

void append_quoted_ascii(std::string& out, ByteView text) {
  out += '"';
  out += text;
  out += '"';
}

/// The API's only numeric types are int64, uint64, uint32, bool and enums.
void append_varint_json(std::string& out, const FieldDescriptor& field, std::uint64_t varint) {
  if (field.type() == FieldDescriptor::TYPE_INT64) {
    append_quoted_ascii(out, std::to_string(static_cast<std::int64_t>(varint)));
  } else if (field.type() == FieldDescriptor::TYPE_UINT64) {
    append_quoted_ascii(out, std::to_string(varint));
  } else if (field.type() == FieldDescriptor::TYPE_BOOL) {
    out += varint != 0 ? "true" : "false";
  } else if (field.type() == FieldDescriptor::TYPE_UINT32) {
    out += std::to_string(static_cast<std::uint32_t>(varint));
  } else if (const auto* known = field.enum_type()->FindValueByNumber(static_cast<int>(varint))) {
    append_quoted_ascii(out, known->name());
  } else {
    out += std::to_string(static_cast<int>(varint));
  }
}

}  // namespace

JsonPieces::JsonPieces(const google::protobuf::Descriptor& type, SharedBytes encoded,
                       JsonDialect dialect)
    : encoded_(std::move(encoded)), dialect_(dialect) {
  open_.push_back({&type, encoded_.view()});
}

Result<std::string> JsonPieces::next(std::size_t bytes) {
  std::string out = std::exchange(begun_, true) ? "" : "{";
  while (!done() && out.size() < bytes) {
    if (step(out)) continue;
    return fail(
        Code::kInternal,
        "a message of type " + std::string(open_.back().type->full_name()) + " does not parse");
  }
  return out;
}

/// Writes the next value of the innermost open message, or ends its present field, or closes the
/// message. The encoding is scanned once for each field. Returns false if it is malformed.
bool JsonPieces::step(std::string& out) {
  OpenMessage& message = open_.back();
  if (message.field == message.type->field_count()) {
    out += '}';
    open_.pop_back();
    return true;
  }
  const FieldDescriptor& field = *message.type->field(message.field);
  if (const auto value = next_field_value(message.reader, field)) return append_value(*value, out);
  if (!message.reader.ok()) return false;
  if (std::exchange(message.has_value, false) && field.is_repeated()) out += ']';
  message.reader = PbReader(message.encoded);
  ++message.field;
  return true;
}

/// Writes a value of the present field, or opens it if it is a message. Returns false if the value
/// is malformed.
bool JsonPieces::append_value(PbReader value, std::string& out) {
  const FieldDescriptor& field = *open_.back().type->field(open_.back().field);
  const bool is_varint = value.type() == WireType::kVarint;
  const bool is_zero = is_varint ? value.varint() == 0 : value.bytes().empty();
  if (is_zero && !field.is_repeated() && !field.has_presence()) return true;
  if (!is_varint && field.is_packable()) {
    const ByteView bytes = value.bytes();
    const int size = static_cast<int>(bytes.size());
    google::protobuf::io::CodedInputStream packed(
        reinterpret_cast<const std::uint8_t*>(bytes.data()), size);
    for (std::uint64_t varint = 0; packed.CurrentPosition() < size;) {
      if (!packed.ReadVarint64(&varint)) return false;
      begin_value(out);
      append_varint_json(out, field, varint);
    }
    return true;
  }
  begin_value(out);
  if (is_varint) {
    append_varint_json(out, field, value.varint());
  } else if (field.type() == FieldDescriptor::TYPE_BYTES) {
    append_quoted_ascii(out, base64_encode(value.bytes()));
  } else if (field.type() == FieldDescriptor::TYPE_STRING) {
    if (!valid_utf8(value.bytes())) return false;
    append_json_string(out, value.bytes(),
                       dialect_ == JsonDialect::kV1 ? JsonStyle::kGo : JsonStyle::kProtobuf);
  } else {
    out += '{';
    open_.push_back({field.message_type(), value.bytes()});
  }
  return true;
}

/// Writes what precedes a value of the present field: a comma, the name and an opening bracket.
void JsonPieces::begin_value(std::string& out) {
  OpenMessage& message = open_.back();
  if (std::exchange(message.has_field, true)) out += ',';
  if (std::exchange(message.has_value, true)) return;
  const FieldDescriptor& field = *message.type->field(message.field);
  append_quoted_ascii(out, field.name());
  out += field.is_repeated() ? ":[" : ":";
}

Result<std::string> to_json(const google::protobuf::Descriptor& type, SharedBytes encoded,
                            JsonDialect dialect) {
  return JsonPieces(type, std::move(encoded), dialect).next(SIZE_MAX);
}

}  // namespace truss::api
