// Converts an encoded protobuf message to JSON in pieces, so that a large response is never held as
// a whole. `open_` is the stack of messages whose closing brace is still due. In each of them,
// `has_field` says that any field has been written, and `has_value` that a value of the current one
// has.

#include "gateway/json_pieces.h"

#include <utility>

#include "codec/proto_bytes.h"

namespace truss::api {
namespace {

bool seek_field(PbReader& reader, const google::protobuf::FieldDescriptor& field) {
  while (reader.next()) {
    if (reader.field() == static_cast<std::uint32_t>(field.number())) return true;
  }
  return false;
}

Unexpected unparsable(const google::protobuf::Descriptor& type) {
  return fail(Code::kInternal,
              "a message of type " + std::string(type.full_name()) + " does not parse");
}

Result<> append_encoded(std::string& out, const google::protobuf::Descriptor& type,
                        ByteView encoded, JsonDialect dialect) {
  const auto message = new_message(type);
  if (!parse_into(*message, encoded)) return unparsable(type);
  append_json(out, *message, dialect);
  return {};
}

}  // namespace

JsonPieces::JsonPieces(const google::protobuf::Descriptor& type, SharedBytes encoded,
                       JsonDialect dialect, std::size_t whole_bytes)
    : encoded_(std::move(encoded)), dialect_(dialect), whole_bytes_(whole_bytes) {
  open_.push_back({&type, encoded_.view()});
}

Result<std::string> JsonPieces::next(std::size_t bytes) {
  std::string out = std::exchange(begun_, true) ? "" : "{";
  while (!done() && out.size() < bytes) TRUSS_TRY(step(out));
  return out;
}

/// Writes the next unit of the innermost open message: one nested message (or only its opening
/// brace, if it is large), one field of another type, or the closing brace. Fields are written in
/// declaration order, and the encoding is scanned once for each field.
Result<> JsonPieces::step(std::string& out) {
  OpenMessage& message = open_.back();
  if (message.field == message.type->field_count()) {
    out += '}';
    open_.pop_back();
    return {};
  }
  const google::protobuf::FieldDescriptor& field = *message.type->field(message.field);
  if (field.message_type() == nullptr) {
    TRUSS_TRY(append_scalars(message, out));
  } else if (seek_field(message.reader, field)) {
    if (std::exchange(message.has_field, true)) out += ',';
    if (!std::exchange(message.has_value, true)) {
      out += '"' + std::string(field.name()) + (field.is_repeated() ? "\":[" : "\":");
    }
    return append_nested(field, message.reader.bytes(), out);
  }
  if (!message.reader.ok()) return unparsable(*message.type);
  if (std::exchange(message.has_value, false) && field.is_repeated()) out += ']';
  message.reader = PbReader(message.encoded);
  ++message.field;
  return {};
}

/// Writes the current field, which is not a message. It converts a copy of the message that has
/// only this field, and drops the braces.
Result<> JsonPieces::append_scalars(OpenMessage& message, std::string& out) const {
  std::string only;
  PbWriter writer(only);
  for (PbReader& in = message.reader; seek_field(in, *message.type->field(message.field));) {
    in.type() == WireType::kBytes ? writer.put_bytes(in.field(), in.bytes())
                                  : writer.put_varint(in.field(), in.varint());
  }
  std::string json;
  TRUSS_TRY(append_encoded(json, *message.type, only, dialect_));
  if (json == "{}") return {};
  if (std::exchange(message.has_field, true)) out += ',';
  out.append(json, 1, json.size() - 2);
  return {};
}

Result<> JsonPieces::append_nested(const google::protobuf::FieldDescriptor& field, ByteView encoded,
                                   std::string& out) {
  const google::protobuf::Descriptor& type = *field.message_type();
  if (encoded.size() <= whole_bytes_) return append_encoded(out, type, encoded, dialect_);
  out += '{';
  open_.push_back({&type, encoded});
  return {};
}

}  // namespace truss::api
