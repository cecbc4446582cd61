#include "config_values.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <functional>

#include "go_args.h"
#include "settings.h"
#include "truss/common/bytes.h"
#include "truss/common/join.h"

namespace truss::member {
namespace {

bool is_number(FlagType type) {
  return type == FlagType::kInt || type == FlagType::kUint || type == FlagType::kUint32 ||
         type == FlagType::kIntSize || type == FlagType::kUintSize || type == FlagType::kDuration;
}

/// Translates the booleans of YAML 1.1 that a flag does not accept.
std::string bool_text(const std::string& plain) {
  constexpr std::string_view kTrue[] = {"y", "Y", "yes", "Yes", "YES", "on", "On", "ON"};
  constexpr std::string_view kFalse[] = {"n", "N", "no", "No", "NO", "off", "Off", "OFF"};
  if (std::ranges::count(kTrue, plain) > 0) return "true";
  return std::ranges::count(kFalse, plain) > 0 ? "false" : plain;
}

/// Translates whole numbers as templates print them, such as `8.589934592e+09` and `1_000`.
std::string number_text(std::string plain) {
  std::erase(plain, '_');
  if (const auto integer = parse_go_int(plain)) return std::to_string(*integer);
  if (parse_go_uint(plain) || plain.find_first_not_of("0123456789+-.eE") != std::string::npos)
    return plain;
  char* end = nullptr;
  const double value = std::strtod(plain.c_str(), &end);
  if (end == plain.c_str() || *end != '\0' || std::trunc(value) != value) return plain;
  char digits[24];
  const auto written = std::to_chars(digits, std::end(digits), value, std::chars_format::fixed);
  return written.ec == std::errc() ? std::string(digits, written.ptr) : plain;
}

/// Rejects the spaces and quotes that word processors and web pages substitute. YAML keeps them in
/// the value, so a path would name another directory.
Result<> check_ends(const YamlNode& scalar) {
  constexpr std::pair<std::string_view, const char*> kSubstitutes[] = {
      {"\u00a0", "a no-break space (U+00A0)"},     {"\u2007", "a figure space (U+2007)"},
      {"\u200b", "a zero-width space (U+200B)"},   {"\u202f", "a narrow no-break space (U+202F)"},
      {"\u3000", "an ideographic space (U+3000)"}, {"\ufeff", "a byte-order mark (U+FEFF)"},
      {"\u2018", "a typographic quote (U+2018)"},  {"\u2019", "a typographic quote (U+2019)"},
      {"\u201c", "a typographic quote (U+201C)"},  {"\u201d", "a typographic quote (U+201D)"},
      {"\u201e", "a typographic quote (U+201E)"}};
  for (const auto& [character, name] : kSubstitutes) {
    if (scalar.plain && (scalar.text.starts_with(character) || scalar.text.ends_with(character))) {
      return refused(std::string("the value begins or ends with ") + name +
                     ", which YAML treats as text; use an ASCII space or quote instead");
    }
  }
  return {};
}

Result<std::string> duration_of(const std::string& text) {
  if (const auto count = parse_go_int(text)) return std::to_string(*count) + "ns";
  const auto meant = parse_go_duration(text);
  return refused("expected a number of nanoseconds" +
                 (meant ? "; write " + std::to_string(*meant) : ""));
}

Result<std::string> flag_text(const Flag& flag, const YamlNode& scalar) {
  std::string text = scalar.text;
  if (scalar.plain && flag.type == FlagType::kBool) text = bool_text(text);
  if (scalar.plain && is_number(flag.type)) text = number_text(std::move(text));
  if (flag.type == FlagType::kDuration) return duration_of(text);
  const auto valid = Settings::check(flag, text);
  if (valid) return text;
  if (flag.type == FlagType::kBool) return refused("expected true or false");
  if (const auto choices = choices_of(flag.type); !choices.empty())
    return refused("expected one of " + join_words(choices, ", ", std::identity()));
  const bool is_syntax = is_number(flag.type) && valid.error().message == "parse error";
  return is_syntax ? refused("expected a whole number in the range of the setting")
                   : Unexpected(valid.error());
}

/// Returns whether an empty text leaves the setting at its default. In etcd, it does replace the
/// default of a plain text setting, such as `initial-cluster-token`.
bool ignores_empty_text(const Flag& flag) {
  if (flag.type == FlagType::kBool || is_number(flag.type)) return false;
  return flag.type != FlagType::kString || flag.default_value.empty();
}

Result<ConfigValue> single_value(const Flag& flag, const YamlNode& node) {
  if (node.kind == YamlNode::Kind::kMap)
    return refused(
        "expected a single value, got a map; put text with braces in single quotes, or check the "
        "indentation");
  if (node.kind == YamlNode::Kind::kList)
    return refused(
        "expected a single value, got a list; separate several items with commas, without brackets "
        "or dashes");
  TRUSS_TRY(check_ends(node));
  if (node.text.empty() && ignores_empty_text(flag)) return ConfigValue();
  auto text = flag_text(flag, node);
  if (!text) return fail(truss::quoted(node.text), std::move(text).error());
  return ConfigValue{*std::move(text)};
}

Result<> check_item(const YamlNode& item) {
  if (item.kind == YamlNode::Kind::kList || item.kind == YamlNode::Kind::kMap)
    return refused(
        "an item is itself a list or a map; write it as text, in quotes if it has a colon");
  if (item.kind == YamlNode::Kind::kNull || item.text.empty())
    return refused("an item is empty; fill it in or remove it");
  return check_ends(item);
}

}  // namespace

bool takes_list(const Flag& flag) {
  return (flag.type == FlagType::kList && flag.name != "host-whitelist") ||
         flag.name == "discovery-endpoints";
}

Result<ConfigValue> config_value(const Flag& flag, const std::string& key, const YamlNode& node) {
  const auto invalid = [&](const YamlNode& where, const std::string& why) {
    return refused_at(where.line, "key " + key + ": " + why);
  };
  if (node.kind == YamlNode::Kind::kNull) return ConfigValue();
  if (!takes_list(flag)) {
    auto value = single_value(flag, node);
    return value ? std::move(value) : invalid(node, value.error().message);
  }
  if (node.kind != YamlNode::Kind::kList)
    return invalid(node, "expected a list; write the items in brackets, as in [first, second]");
  ConfigValue items;
  for (const YamlNode* item : node.items) {
    if (auto valid = check_item(*item); !valid) return invalid(*item, valid.error().message);
    items.push_back(item->text);
  }
  return items;
}

}  // namespace truss::member
