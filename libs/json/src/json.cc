#include "truss/json/json.h"

#include <absl/strings/numbers.h>
#include <rapidjson/document.h>
#include <rapidjson/error/en.h>

#include "truss/common/go_text.h"
#include "truss/common/parse_number.h"

namespace truss {
namespace {

const rapidjson::Value& unwrap(const std::shared_ptr<const void>& value) {
  static const rapidjson::Value kNull;
  return value ? *static_cast<const rapidjson::Value*>(value.get()) : kNull;
}

template <class T>
std::optional<T> get_if(const rapidjson::Value& value) {
  return value.Is<T>() ? std::optional(value.Get<T>()) : std::nullopt;
}

/// RapidJSON 1.1.0 must not convert numbers. An exponent near INT_MIN overflows there, and then
/// fails an assertion or reads outside a table.
constexpr unsigned kRawNumbers = rapidjson::kParseNumbersAsStringsFlag;

/// A document that converts its numbers with Abseil.
class CheckedDocument : public rapidjson::Document {
 public:
  rapidjson::ParseResult read(ByteView text) {
    rapidjson::MemoryStream bytes(text.data(), text.size());
    rapidjson::EncodedInputStream<rapidjson::UTF8<>, rapidjson::MemoryStream> stream(bytes);
    rapidjson::ParseResult result;
    auto generate = [&](rapidjson::Document&) {
      result =
          rapidjson::Reader().Parse<rapidjson::kParseIterativeFlag | kRawNumbers>(stream, *this);
      return !result.IsError();
    };
    Populate(generate);
    return result;
  }

  bool RawNumber(const char* digits, rapidjson::SizeType size, bool /*copy*/) {
    const absl::string_view text(digits, size);
    if (std::int64_t whole = 0; absl::SimpleAtoi(text, &whole)) return Int64(whole);
    if (std::uint64_t large = 0; absl::SimpleAtoi(text, &large)) return Uint64(large);
    double number = 0;
    return absl::SimpleAtod(text, &number) && Double(number);
  }
};

/// Stops RapidJSON's parser at a limit.
class LimitCheck : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, LimitCheck> {
 public:
  explicit LimitCheck(Json::Limits limits) : limits_(limits) {}
  // RapidJSON calls Default() for each scalar value.
  bool Default() { return ++values_ <= limits_.values; }
  static bool Key(const char*, rapidjson::SizeType, bool) { return true; }
  bool StartObject() { return Default() && ++depth_ <= limits_.depth; }
  bool StartArray() { return StartObject(); }
  bool EndArray(rapidjson::SizeType items) { return EndObject(items); }
  bool EndObject(rapidjson::SizeType items) {
    --depth_;
    return items <= limits_.items;
  }

 private:
  Json::Limits limits_;
  std::size_t depth_ = 0;
  std::size_t values_ = 0;
};

/// RapidJSON 1.1.0 reads the escape of a lone low surrogate as three bytes, which go_text()
/// replaces. Later versions reject that escape, so this function writes those bytes in its place.
std::string unescape_lone_low_surrogates(ByteView text) {
  std::string out;
  bool after_high = false;
  while (!text.empty()) {
    const bool is_escape = text.starts_with("\\u") && text.size() >= 6;
    const auto parsed = is_escape ? parse_number<unsigned>(text.substr(2, 4), 16) : std::nullopt;
    const unsigned unit = parsed.value_or(0);
    const ByteView next = text.substr(0, parsed ? 6 : text[0] == '\\' ? 2 : 1);
    // Low surrogates are 0xDC00 to 0xDFFF, and high surrogates are 0xD800 to 0xDBFF.
    if (unit >> 10 == 0xDC00 >> 10 && !after_high) {
      out += {'\xED', static_cast<char>(0x80 | (unit >> 6 & 0x3F)),
              static_cast<char>(0x80 | (unit & 0x3F))};
    } else {
      out += next;
    }
    after_high = unit >> 10 == 0xD800 >> 10;
    text.remove_prefix(next.size());
  }
  return out;
}

}  // namespace

Json Json::parse(ByteView text, SyntaxError* error) {
  const auto document = std::make_shared<CheckedDocument>();
  rapidjson::ParseResult result = document->read(text);
  if (result.Code() == rapidjson::kParseErrorStringUnicodeSurrogateInvalid &&
      !document->read(unescape_lone_low_surrogates(text)).IsError()) {
    result.Clear();
  }
  if (error != nullptr) *error = {result.Offset(), rapidjson::GetParseError_En(result.Code())};
  Json out;
  if (!result.IsError()) out.value_ = std::static_pointer_cast<rapidjson::Value>(document);
  return out;
}

Json Json::parse_within(ByteView text, Limits limits, SyntaxError* error) {
  LimitCheck check(limits);
  rapidjson::MemoryStream stream(text.data(), text.size());
  const rapidjson::ParseResult result = rapidjson::Reader().Parse<kRawNumbers>(stream, check);
  if (!result.IsError()) return parse(text, error);
  if (error == nullptr) return {};
  *error = {result.Offset(), result.Code() == rapidjson::kParseErrorTermination
                                 ? "The document is too large or nested too deeply."
                                 : rapidjson::GetParseError_En(result.Code())};
  return {};
}

Result<Json> Json::parse_body(ByteView text, std::size_t limit_bytes) {
  if (text.size() > limit_bytes) {
    return fail(Code::kInvalidArgument, "json: body is too large: " + std::to_string(text.size()) +
                                            " bytes (limit " + std::to_string(limit_bytes) + ")");
  }
  SyntaxError error;
  if (Json out = parse(text, &error); out.exists()) return out;
  return fail(Code::kInvalidArgument, "json: malformed at byte " + std::to_string(error.offset));
}

Result<Json> Json::parse_record(ByteView text, const std::string& what) {
  SyntaxError error;
  if (Json out = parse(text, &error); out.is_object()) return out;
  return fail(Code::kCorruption, what + ": not a JSON object; parsing failed at byte " +
                                     std::to_string(error.offset) + " of " +
                                     truss::quoted(text.substr(0, 80)));
}

/// The child points to `value`, but shares the ownership of the whole document.
Json Json::child(const void* value) const {
  Json out;
  out.value_ = {value_, value};
  return out;
}

bool Json::is_null() const { return unwrap(value_).IsNull(); }
bool Json::is_object() const { return unwrap(value_).IsObject(); }
bool Json::is_array() const { return unwrap(value_).IsArray(); }
std::optional<bool> Json::flag() const { return get_if<bool>(unwrap(value_)); }
std::optional<std::int64_t> Json::int64() const { return get_if<std::int64_t>(unwrap(value_)); }
std::optional<std::uint64_t> Json::uint64() const { return get_if<std::uint64_t>(unwrap(value_)); }

std::optional<double> Json::number() const {
  return unwrap(value_).IsNumber() ? std::optional(unwrap(value_).GetDouble()) : std::nullopt;
}

std::optional<std::string> Json::text() const {
  if (!unwrap(value_).IsString()) return std::nullopt;
  return std::string(unwrap(value_).GetString(), unwrap(value_).GetStringLength());
}

bool Json::read(std::string& out) const {
  const auto raw = text();
  return assign(raw ? go_text(*raw) : raw, out);
}

Json Json::operator[](const char* name) const {
  if (!is_object()) return {};
  const auto found = unwrap(value_).FindMember(name);
  return found == unwrap(value_).MemberEnd() ? Json() : child(&found->value);
}

std::vector<std::pair<ByteView, Json>> Json::fields() const {
  std::vector<std::pair<ByteView, Json>> out;
  if (!is_object()) return out;
  for (const auto& [name, value] : unwrap(value_).GetObject())
    out.emplace_back(ByteView(name.GetString(), name.GetStringLength()), child(&value));
  return out;
}

std::vector<Json> Json::items() const {
  std::vector<Json> out;
  if (!is_array()) return out;
  for (const auto& item : unwrap(value_).GetArray()) out.push_back(child(&item));
  return out;
}

}  // namespace truss
