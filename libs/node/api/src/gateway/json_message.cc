#include "gateway/json_message.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>
#include <vector>

#include "truss/common/base64.h"
#include "truss/common/parse_number.h"

namespace truss::api {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::EnumValueDescriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using Kind = JsonValue::Kind;

Unexpected invalid(std::string message) { return fail(Code::kInvalidArgument, std::move(message)); }

std::string_view kind_word(Kind kind) {
  switch (kind) {
    case Kind::kBool:
      return "bool";
    case Kind::kNumber:
      return "number";
    case Kind::kString:
      return "string";
    case Kind::kArray:
      return "array";
    case Kind::kObject:
      return "object";
    case Kind::kNull:
      break;
  }
  return "null";
}

// Go's words for a value of the wrong kind. A number is shown where an integer was wanted.
std::string wrong_kind(const JsonValue& v, std::string_view go_type) {
  std::string what(kind_word(v.kind));
  const bool integer = go_type.find("int") == 0 || go_type.find("uint") == 0;
  if (v.kind == Kind::kNumber && integer) what += " " + std::string(v.raw);
  return "json: cannot unmarshal " + what + " into Go value of type " + std::string(go_type);
}

std::string_view go_type(const FieldDescriptor& f) {
  switch (f.type()) {
    case FieldDescriptor::TYPE_BOOL:
      return "bool";
    case FieldDescriptor::TYPE_STRING:
      return "string";
    case FieldDescriptor::TYPE_BYTES:
      return "[]uint8";
    case FieldDescriptor::TYPE_INT64:
      return "int64";
    case FieldDescriptor::TYPE_UINT64:
      return "uint64";
    case FieldDescriptor::TYPE_UINT32:
      return "uint32";
    case FieldDescriptor::TYPE_ENUM:
      return "int32";
    default:
      return "int32";
  }
}

std::string_view proto_type(const FieldDescriptor& f) {
  return f.type() == FieldDescriptor::TYPE_ENUM ? "enum" : f.type_name();
}

// `etcdserverpb.RangeRequest_SortOrder`.
std::string go_enum_name(const google::protobuf::EnumDescriptor& type) {
  std::string name(type.full_name().substr(type.file()->package().size() + 1));
  std::replace(name.begin(), name.end(), '.', '_');
  return std::string(type.file()->package()) + "." + name;
}

// protojson also takes 1.0 and 1e3 where the value is whole and exact.
template <class Int>
std::optional<Int> parse_whole(ByteView text) {
  if (const auto number = parse_number<Int>(text)) return number;
  const auto d = parse_number<double>(text);
  if (!d || *d != std::trunc(*d)) return std::nullopt;
  const double limit = std::ldexp(1.0, std::numeric_limits<Int>::digits);
  if (*d >= limit || *d < (std::is_signed_v<Int> ? -limit : 0)) return std::nullopt;
  return static_cast<Int>(*d);
}

const FieldDescriptor* field_named(const Descriptor& type, const std::string& name) {
  for (int i = 0; i < type.field_count(); ++i) {
    if (name == type.field(i)->json_name() || name == type.field(i)->name()) return type.field(i);
  }
  return nullptr;
}

// `(line 2:7)`, where `token` begins in `whole`; a column is a character, not a byte.
std::string place_in(ByteView whole, ByteView token) {
  const ByteView before(whole.data(), token.data());
  const ByteView line = before.substr(before.rfind('\n') + 1);
  const auto column =
      std::count_if(line.begin(), line.end(), [](char c) { return (c & 0xc0) != 0x80; });
  return "(line " + std::to_string(std::count(before.begin(), before.end(), '\n') + 1) + ":" +
         std::to_string(column + 1) + ")";
}

std::string first_token(const JsonValue& v) {
  return std::string(v.kind == Kind::kObject || v.kind == Kind::kArray ? v.raw.substr(0, 1)
                                                                       : v.raw);
}

// The name of a member as written, with its quotes: it is the only string between two values.
ByteView key_token(const JsonValue& object, std::size_t member) {
  const ByteView last =
      member == 0 ? object.raw.substr(0, 1) : object.members[member - 1].second.raw;
  ByteView between(last.data() + last.size(), object.members[member].second.raw.data());
  between.remove_prefix(between.find('"'));
  return between.substr(0, between.rfind('"') + 1);
}

class Filler {
 public:
  /// `whole`: the text of the outermost value.
  Filler(JsonDialect dialect, ByteView whole) : v2_(dialect == JsonDialect::kV2), whole_(whole) {}

  Result<> message(const JsonValue& v, Message& m) {
    if (v.kind == Kind::kNull && !v2_) return {};
    if (v.kind != Kind::kObject) {
      return v2_ ? unexpected_token(v) : invalid(wrong_kind(v, "map[string]json.RawMessage"));
    }
    return v2_ ? in_order_written(v, m) : in_order_declared(v, m);
  }

 private:
  // jsonpb's way.
  Result<> in_order_declared(const JsonValue& v, Message& m) {
    const Descriptor& type = *m.GetDescriptor();
    for (int i = 0; i < type.field_count(); ++i) {
      const FieldDescriptor& f = *type.field(i);
      const JsonValue* const given = find(v, f);
      if (given != nullptr && given->kind != Kind::kNull) TRUSS_TRY(field(*given, m, f));
    }
    return {};
  }

  // The member of `v` that sets `f`: the last one, the lowerCamel name before the proto name.
  static const JsonValue* find(const JsonValue& v, const FieldDescriptor& f) {
    const JsonValue* by_name = nullptr;
    const JsonValue* by_camel = nullptr;
    for (const auto& [name, value] : v.members) {
      if (name == f.json_name()) by_camel = &value;
      if (name == f.name()) by_name = &value;
    }
    return by_camel ? by_camel : by_name;
  }

  // protojson's way, which refuses repeats, and a second member of a oneof.
  Result<> in_order_written(const JsonValue& v, Message& m) {
    std::vector<bool> seen(static_cast<std::size_t>(m.GetDescriptor()->field_count()));
    for (std::size_t i = 0; i < v.members.size(); ++i) {
      const FieldDescriptor* const f = field_named(*m.GetDescriptor(), v.members[i].first);
      if (f == nullptr) continue;
      const auto index = static_cast<std::size_t>(f->index());
      const ByteView key = key_token(v, i);
      if (seen[index]) return wrong_at(key, "duplicate field " + std::string(key));
      seen[index] = true;
      if (v.members[i].second.kind == Kind::kNull) continue;
      const auto* const oneof = f->containing_oneof();
      if (oneof != nullptr && m.GetReflection()->HasOneof(m, oneof)) {
        return wrong_at(key, "error parsing " + std::string(key) + ", oneof " +
                                 std::string(oneof->full_name()) + " is already set");
      }
      TRUSS_TRY(field(v.members[i].second, m, *f));
    }
    return {};
  }

  Unexpected wrong_at(ByteView token, const std::string& what) const {
    return invalid("proto: " + place_in(whole_, token) + ": " + what);
  }
  Unexpected unexpected_token(const JsonValue& v) const {
    return invalid("proto: syntax error " + place_in(whole_, v.raw) + ": unexpected token " +
                   first_token(v));
  }

  Result<> field(const JsonValue& v, Message& m, const FieldDescriptor& f) {
    if (!f.is_repeated()) return value(v, m, f);
    if (v.kind != Kind::kArray) {
      if (v2_) return unexpected_token(v);
      return invalid(wrong_kind(v, "[]json.RawMessage"));
    }
    for (const JsonValue& item : v.items) TRUSS_TRY(value(item, m, f));
    return {};
  }

  Unexpected bad(const JsonValue& v, const FieldDescriptor& f) {
    if (v2_) {
      return wrong_at(v.raw, "invalid value for " + std::string(proto_type(f)) + " field " +
                                 std::string(f.json_name()) + ": " + first_token(v));
    }
    return invalid(wrong_kind(v, go_type(f)));
  }

  Result<> value(const JsonValue& v, Message& m, const FieldDescriptor& f) {
    const Reflection& r = *m.GetReflection();
    switch (f.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return message(v, f.is_repeated() ? *r.AddMessage(&m, &f) : *r.MutableMessage(&m, &f));
      case FieldDescriptor::CPPTYPE_STRING:
        return text(v, m, f);
      case FieldDescriptor::CPPTYPE_BOOL:
        if (v.kind != Kind::kBool) return bad(v, f);
        return r.SetBool(&m, &f, v.boolean), Result<>{};
      case FieldDescriptor::CPPTYPE_ENUM:
        return enumerator(v, m, f);
      case FieldDescriptor::CPPTYPE_INT64:
        return integer<std::int64_t>(v, f, [&](auto n) { r.SetInt64(&m, &f, n); });
      case FieldDescriptor::CPPTYPE_UINT64:
        return integer<std::uint64_t>(v, f, [&](auto n) { r.SetUInt64(&m, &f, n); });
      case FieldDescriptor::CPPTYPE_UINT32:
        return integer<std::uint32_t>(v, f, [&](auto n) { r.SetUInt32(&m, &f, n); });
      default:
        return bad(v, f);
    }
  }

  template <class Int, class Set>
  Result<> integer(const JsonValue& v, const FieldDescriptor& f, Set set) {
    ByteView digits = v.raw;
    if (v.kind == Kind::kString) digits = digits.substr(1, digits.size() - 2);
    if (v.kind != Kind::kNumber && v.kind != Kind::kString) return bad(v, f);
    if (const auto number = v2_ ? parse_whole<Int>(digits) : parse_number<Int>(digits))
      return set(*number), Result<>{};
    if (v2_ || v.kind == Kind::kNumber) return bad(v, f);
    // jsonpb strips the quotes and hands the rest to the JSON decoder.
    const JsonStep inner = read_json(digits, true);
    if (inner.state == JsonStep::State::kBad) return invalid(inner.error);
    if (inner.state == JsonStep::State::kNeedMore) return invalid("unexpected end of JSON input");
    if (inner.consumed != digits.size()) {
      return invalid("invalid character '" + std::string(1, digits[inner.consumed]) +
                     "' after top-level value");
    }
    return invalid(wrong_kind(inner.value, go_type(f)));
  }

  Result<> enumerator(const JsonValue& v, Message& m, const FieldDescriptor& f) {
    int number = 0;
    if (v.kind == Kind::kString) {
      const EnumValueDescriptor* named = f.enum_type()->FindValueByName(v.text);
      if (named == nullptr) {
        if (v2_) return {};  // unknown names are ignored, of fields and of values
        return invalid("unknown value " + std::string(v.raw) + " for enum " +
                       go_enum_name(*f.enum_type()));
      }
      number = named->number();
    } else {
      const auto parsed = parse_number<int>(v.raw);
      if (v.kind != Kind::kNumber || !parsed) return bad(v, f);
      number = *parsed;
    }
    const Reflection& r = *m.GetReflection();
    f.is_repeated() ? r.AddEnumValue(&m, &f, number) : r.SetEnumValue(&m, &f, number);
    return {};
  }

  Result<> text(const JsonValue& v, Message& m, const FieldDescriptor& f) {
    std::string out;
    if (f.type() == FieldDescriptor::TYPE_BYTES) {
      TRUSS_ASSIGN(out, bytes(v, f));
    } else if (v.kind == Kind::kString) {
      out = v.text;
    } else {
      return bad(v, f);
    }
    const Reflection& r = *m.GetReflection();
    f.is_repeated() ? r.AddString(&m, &f, std::move(out)) : r.SetString(&m, &f, std::move(out));
    return {};
  }

  Result<std::string> bytes(const JsonValue& v, const FieldDescriptor& f) {
    if (v.kind == Kind::kString) {
      auto out = v2_ ? base64_decode_lenient(v.text) : base64_decode(v.text);
      if (!out && v2_) return bad(v, f);
      return out;
    }
    if (v2_ || v.kind != Kind::kArray) return bad(v, f);
    // Go's decoder also takes an array of numbers for []byte.
    std::string out;
    for (const JsonValue& item : v.items) {
      const auto byte = parse_number<std::uint8_t>(item.raw);
      if (item.kind != Kind::kNumber || !byte) return invalid(wrong_kind(item, "uint8"));
      out += static_cast<char>(*byte);
    }
    return out;
  }

  bool v2_;
  ByteView whole_;
};

}  // namespace

Result<> from_json(const JsonValue& value, Message& message, JsonDialect dialect) {
  return Filler(dialect, value.raw).message(value, message);
}

}  // namespace truss::api
