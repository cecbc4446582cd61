#include "truss/waltool/fields.h"

#include <absl/strings/escaping.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "truss/apply/log_request.h"
#include "truss/common/escape_table.h"
#include "truss/display/protobuf_log.h"
#include "truss/proto/legacy.pb.h"
#include "truss/proto/raft_internal.pb.h"

namespace truss::waltool {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using tool::Values;

/// The member's decoder chooses the form, because it rejects a field with a wrong wire type as etcd
/// does, whereas the generated parser would count that field among the unknown ones.
std::unique_ptr<Message> parse(ByteView payload) {
  display::silence_protobuf_log();  // It would report names that are not UTF-8.
  const auto request = apply::decode_log_request(payload);
  if (!request) return nullptr;
  std::unique_ptr<Message> out = std::make_unique<etcdserverpb::InternalRaftRequest>();
  if (request->is_bare) out = std::make_unique<etcdserverpb::Request>();
  return out->ParseFromArray(payload.data(), static_cast<int>(payload.size())) ? std::move(out)
                                                                               : nullptr;
}

bool is_secret(ByteView name) {
  return name == "password" || name == "hashedPassword" || name == "simple_token";
}
bool is_value(ByteView name) { return name == "value" || name == "Val" || name == "PrevValue"; }

/// Fields that are set, as etcd declares them: the header before what it belongs to.
std::vector<const FieldDescriptor*> fields_of(const Message& message) {
  std::vector<const FieldDescriptor*> out;
  message.GetReflection()->ListFields(message, &out);
  const auto header = std::ranges::find_if(
      out, [](const auto* field) { return ByteView(field->name()) == "header"; });
  if (header != out.end()) std::rotate(out.begin(), header, header + 1);
  return out;
}

/// Field `field` of `message`, the `at`th of a repeated one.
struct Item {
  const Message& message;
  const FieldDescriptor* field;
  int at;
  mutable std::string scratch{};  ///< holds a text that protobuf keeps in another form

  const std::string& bytes() const {
    const Reflection& reflection = *message.GetReflection();
    return field->is_repeated()
               ? reflection.GetRepeatedStringReference(message, field, at, &scratch)
               : reflection.GetStringReference(message, field, &scratch);
  }
  const Message& inner() const {
    const Reflection& reflection = *message.GetReflection();
    return field->is_repeated() ? reflection.GetRepeatedMessage(message, field, at)
                                : reflection.GetMessage(message, field);
  }
  /// Prints a number, a flag or an enumerator. An enumerator of a later release is a number.
  std::string scalar() const {
    static const google::protobuf::TextFormat::Printer kPrinter;
    std::string out;
    kPrinter.PrintFieldValueToString(message, field, field->is_repeated() ? at : -1, &out);
    return out;
  }
};

template <class Each>
void each_item(const Message& message, const FieldDescriptor* field, const Each& each) {
  const int count = field->is_repeated() ? message.GetReflection()->FieldSize(message, field) : 1;
  for (int i = 0; i < count; ++i) each(Item{message, field, i});
}

/// *Source:* gogo/protobuf's text form, which etcd's tools print.
void append_quoted(std::string& out, ByteView bytes) {
  static const EscapeTable kEscapes([](std::string& text, char c) {
    text += c == '\'' ? "'" : absl::CEscape({&c, 1});
  });
  kEscapes.append(out += '"', bytes);
  out += '"';
}

void append_text(std::string& out, const Message& message, Values values);

void append_item(std::string& out, const Item& item, Values values) {
  const ByteView name = item.field->name();
  out.append(name) += ':';
  if (item.field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
    out += '<';
    append_text(out, item.inner(), values);
    out += '>';
  } else if (item.field->cpp_type() != FieldDescriptor::CPPTYPE_STRING) {
    out += item.scalar();
  } else if (is_secret(name)) {
    append_quoted(out, "<value removed>");
  } else if (is_value(name) && values == Values::kHidden) {
    out += tool::hidden_value(item.bytes());
  } else {
    append_quoted(out, item.bytes());
  }
  out += ' ';
}

void append_text(std::string& out, const Message& message, Values values) {
  for (const FieldDescriptor* field : fields_of(message))
    each_item(message, field, [&](const Item& item) { append_item(out, item, values); });
}

std::string legacy_text(const etcdserverpb::Request& request, Values values) {
  if (request.method().empty()) return "noop";
  std::string out = "method=" + tool::printable(request.method()) + " path=";
  append_quoted(out, request.path());
  if (request.method() == "QGET" || request.method() == "DELETE") return out;
  out += " val=";
  if (values == Values::kHidden) return out + tool::hidden_value(request.val());
  append_quoted(out, request.val());
  return out;
}

void write_object(tool::JsonWriter& json, const Message& message, Values values);

void write_value(tool::JsonWriter& json, const Item& item, Values values) {
  const auto type = item.field->cpp_type();
  if (type == FieldDescriptor::CPPTYPE_MESSAGE) return write_object(json, item.inner(), values);
  if (type == FieldDescriptor::CPPTYPE_STRING) {
    json.value(is_secret(item.field->name()) ? "<value removed>" : item.bytes());
    return;
  }
  const std::string text = item.scalar();
  type == FieldDescriptor::CPPTYPE_ENUM ? json.value(text) : json.raw(text);
}

void write_field(tool::JsonWriter& json, const Message& message, const FieldDescriptor* field,
                 Values values) {
  const std::string name(field->name());
  const Item first{message, field, 0};
  if (is_value(name) && values == Values::kHidden) {
    tool::write_value(json, name, first.bytes(), values);
  } else if (field->type() == FieldDescriptor::TYPE_BYTES) {
    json.bytes(name, first.bytes());
  } else if (!field->is_repeated()) {
    write_value(json.key(name), first, values);
  } else {
    json.key(name).begin_array();
    each_item(message, field, [&](const Item& item) { write_value(json, item, values); });
    json.end_array();
  }
}

void write_object(tool::JsonWriter& json, const Message& message, Values values) {
  json.begin_object();
  for (const FieldDescriptor* field : fields_of(message)) write_field(json, message, field, values);
  json.end_object();
}

}  // namespace

std::string fields_text(ByteView payload, Values values) {
  const auto message = parse(payload);
  if (!message) return "???";
  if (const auto* legacy = dynamic_cast<const etcdserverpb::Request*>(message.get()))
    return legacy_text(*legacy, values);
  std::string out;
  out.reserve(payload.size() * 2);
  append_text(out, *message, values);
  return out;
}

void write_fields(tool::JsonWriter& json, ByteView payload, Values values) {
  if (const auto message = parse(payload)) return write_object(json, *message, values);
  json.null();
}

}  // namespace truss::waltool
