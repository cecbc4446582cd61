#include "config_file.h"

#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <cctype>
#include <cmath>
#include <cstdlib>
#include <optional>

#include "config_keys.h"
#include "go_args.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "truss/common/text.h"
#include "truss/common/text_encoding.h"

namespace truss::member {
namespace {

struct Lookalike {
  std::string_view bytes;
  std::string_view name;
  char meant;
};
constexpr Lookalike kLookalikes[] = {{"\xc2\xa0", "a no-break space (U+00A0)", ' '},
                                     {"\xe2\x80\x87", "a figure space (U+2007)", ' '},
                                     {"\xe2\x80\x8b", "a zero-width space (U+200B)", ' '},
                                     {"\xe2\x80\xaf", "a narrow no-break space (U+202F)", ' '},
                                     {"\xe3\x80\x80", "an ideographic space (U+3000)", ' '},
                                     {"\xef\xbb\xbf", "a byte-order mark (U+FEFF)", ' '},
                                     {"\xe2\x80\x98", "a typographic quote (U+2018)", '\''},
                                     {"\xe2\x80\x99", "a typographic quote (U+2019)", '\''},
                                     {"\xe2\x80\x9c", "a typographic quote (U+201C)", '"'},
                                     {"\xe2\x80\x9d", "a typographic quote (U+201D)", '"'},
                                     {"\xe2\x80\x9e", "a typographic quote (U+201E)", '"'}};

/// `\r\n` and a lone `\r` end lines, too.
std::string with_line_feeds(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\r') {
      out += text[i];
    } else if (i + 1 == text.size() || text[i + 1] != '\n') {
      out += '\n';
    }
  }
  return out;
}

const Lookalike* lookalike_at(std::string_view text, bool at_end) {
  const auto* const it =
      std::find_if(std::begin(kLookalikes), std::end(kLookalikes), [&](const Lookalike& lookalike) {
        return at_end ? text.ends_with(lookalike.bytes) : text.starts_with(lookalike.bytes);
      });
  return it == std::end(kLookalikes) ? nullptr : it;
}

std::string_view without_blanks(std::string_view text) {
  const auto first = std::min(text.find_first_not_of(" \t"), text.size());
  text.remove_prefix(first);
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

/// What YAML reads of a line.
std::string_view without_comment(std::string_view line) {
  return without_blanks(line.substr(0, line.starts_with('#') ? 0 : line.find(" #")));
}

/// The character that is wrong in one line, and where.
struct Finding {
  const Lookalike* what;
  std::string where;
};

std::optional<Finding> find_lookalike(std::string_view line) {
  if (const auto* const what = lookalike_at(line, false))
    return Finding{what, "at the start of the line"};
  const auto colon = line.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const std::string key(line.substr(0, colon + 1));
  if (key.find_first_of("\"'{[ ") != std::string::npos) return std::nullopt;  // no `key:`
  const std::string_view value = without_blanks(line.substr(colon + 1));
  if (const auto* const what = lookalike_at(value, false)) return Finding{what, "after " + key};
  const bool quoted = value.starts_with('"') || value.starts_with('\'');
  const auto* const what = quoted ? nullptr : lookalike_at(value, true);
  if (what == nullptr) return std::nullopt;
  return Finding{what, "at the end of the value of " + key.substr(0, colon)};
}

Result<> check_line(std::string_view line) {
  if (!valid_utf8(line)) {
    return refused("the text " + truss::quoted(line) +
                   " is not valid UTF-8; save the file as UTF-8");
  }
  const auto found = find_lookalike(line);
  if (!found) return {};
  return refused("found " + std::string(found->what->name) + " " + found->where +
                 ", which YAML treats as ordinary text; replace it with " +
                 (found->what->meant == ' ' ? "an ASCII space"
                                            : std::string("an ASCII ") + found->what->meant));
}

Result<> check_lines(const std::string& text) {
  int number = 0;
  for (const std::string& line : split(text, '\n')) {
    ++number;
    auto fine = check_line(without_comment(line));
    if (!fine) return fail("line " + std::to_string(number), std::move(fine).error());
  }
  return {};
}

/// The text of a YAML file as people's editors save it: in UTF-8 without a mark, lines ended by
/// `\n`, whatever the bytes are.
/// Errors: kInvalidArgument naming the line and what in it would be misread: bytes of another
/// encoding, or a character that only looks like the blank or quotation mark that belongs there.
Result<std::string> config_text(std::string bytes) {
  std::string text = with_line_feeds(decode_text_file(std::move(bytes)));
  if (text.find('\0') != std::string::npos) {
    return refused("the file contains NUL bytes, so it is not UTF-8 text; save it as UTF-8");
  }
  TRUSS_TRY(check_lines(text));
  return text;
}

Unexpected bad_file(const std::string& path, const std::string& why) {
  return fail(Code::kInvalidArgument, "config file " + path + ": " + why);
}

/// The reader's complaint, with the line itself and what most often is the matter with it.
std::string trouble(const std::string& text, const YAML::Exception& error) {
  if (error.mark.is_null()) return error.what();
  const std::vector<std::string> lines = split(text, '\n');
  const auto at =
      std::min<std::size_t>(static_cast<std::size_t>(error.mark.line), lines.size() - 1);
  std::string out =
      "line " + std::to_string(at + 1) + ": " + error.msg + ": " + truss::quoted(lines[at]);
  for (std::size_t i = 0; i < std::min(at + 2, lines.size()); ++i) {
    if (!lines[i].starts_with('\t')) continue;
    return out + "; line " + std::to_string(i + 1) + " begins with a tab, but YAML requires spaces";
  }
  return out;
}

bool is_one_of(std::string_view text, std::initializer_list<std::string_view> words) {
  return std::find(words.begin(), words.end(), text) != words.end();
}

bool is_number(FlagType type) {
  return type == FlagType::kInt || type == FlagType::kUint || type == FlagType::kUint32 ||
         type == FlagType::kIntSize || type == FlagType::kUintSize || type == FlagType::kDuration;
}

bool is_list(FlagType type) {
  return type == FlagType::kList || type == FlagType::kUrls || type == FlagType::kUrlsOrStar;
}

/// YAML 1.1's words for a bool, which etcd's reader knows.
std::string bool_text(const std::string& plain) {
  if (is_one_of(plain, {"y", "Y", "yes", "Yes", "YES", "on", "On", "ON"})) return "true";
  if (is_one_of(plain, {"n", "N", "no", "No", "NO", "off", "Off", "OFF"})) return "false";
  return plain;
}

/// Whole numbers as templates print them: `8.589934592e+09`, `1_000`.
std::string number_text(std::string plain) {
  std::erase(plain, '_');
  if (plain.find_first_not_of("0123456789+-.eE") != std::string::npos) return plain;
  if (plain.find_first_of(".eE") == std::string::npos) return plain;
  char* end = nullptr;
  const double value = std::strtod(plain.c_str(), &end);
  const bool whole = *end == '\0' && std::trunc(value) == value && std::abs(value) < 9e18;
  return whole ? std::to_string(static_cast<std::int64_t>(value)) : plain;
}

// A list as one comma-separated text, a scalar as it stands.
std::string text_of(const YAML::Node& node) {
  if (node.IsScalar()) return node.Scalar();
  return join_words(node, ",", [](const auto& item) { return item.Scalar(); });
}

/// What `--flag` would be given for it.
std::string flag_words(const Flag& flag, const YAML::Node& node) {
  std::string text = text_of(node);
  if (node.Tag() == "!") return text;  // in quotes
  if (flag.type == FlagType::kBool) return bool_text(text);
  return is_number(flag.type) ? number_text(std::move(text)) : text;
}

// Go fills a time.Duration from a number of nanoseconds.
Result<std::string> duration_words(const std::string& text) {
  if (parse_go_int(text)) return text + "ns";
  const auto meant = parse_go_duration(text);
  if (!meant) return refused("parse error");
  return refused("expected a number of nanoseconds; write " + std::to_string(*meant));
}

Result<std::string> checked_words(const Flag& flag, const YAML::Node& node) {
  if (node.IsMap()) return refused("expected a single value, got a map");
  const bool takes_list = is_list(flag.type) || flag.name == "discovery-endpoints";
  if (node.IsSequence() && !takes_list) return refused("expected a single value, got a list");
  std::string text = flag_words(flag, node);
  if (text.empty()) return text;
  const auto with_text = [&](Error why) {
    return Error{why.code, truss::quoted(text_of(node)) + ": " + why.message};
  };
  if (flag.type == FlagType::kDuration) {
    auto words = duration_words(text);
    if (!words) return Unexpected(with_text(words.error()));
    text = *std::move(words);
  }
  if (auto fine = Settings::check(flag, text); !fine) return Unexpected(with_text(fine.error()));
  return text;
}

/// Letters and digits alone, in lower case: what `data_dir`, `dataDir` and `Data-Dir` share.
std::string bare(std::string_view key) {
  std::string out;
  for (const char c : key) {
    if (std::isalnum(static_cast<unsigned char>(c))) out += static_cast<char>(std::tolower(c));
  }
  return out;
}

void warn_of_unknown(const std::string& key, Settings& settings) {
  const auto flags = all_flags();
  const auto like = std::find_if(flags.begin(), flags.end(),
                                 [&](const Flag& flag) { return bare(flag.name) == bare(key); });
  std::string message = "ignored an unknown key in the config file";
  if (like != flags.end()) message += "; did you mean " + std::string(like->name) + "?";
  settings.warnings.push_back({std::move(message), "key", key});
}

class Reader {
 public:
  /// \param release  that the file wants to be read by, if it says so
  Reader(const std::string& path, Settings& settings, std::optional<server::CompatLevel> release)
      : path_(path), settings_(settings), release_(release) {}

  Result<> read(const YAML::Node& root) {
    TRUSS_TRY(read_map("", root));
    const Settings in_place = settings_;
    for (const Misplaced& key : misplaced_) TRUSS_TRY(take_misplaced(key, in_place));
    // In a file, these two stand for "not given".
    if (settings_.number("self-signed-cert-validity") == 0)
      settings_.forget("self-signed-cert-validity");
    if (settings_.text("initial-cluster") == find_flag("initial-cluster")->default_value) {
      settings_.forget("initial-cluster");
    }
    return {};
  }

 private:
  /// A key that etcd doesn't read where it stands.
  struct Misplaced {
    std::string key;
    const Flag* flag;
    Result<std::string> text;
  };

  /// `section`: the keys around it, each followed by a dot.
  Result<> read_map(const std::string& section, const YAML::Node& map) {
    if (!map.IsMap()) return {};
    if (++maps_read_ > kMostMaps)
      return bad_file(path_, "too many merged maps (<<); check for a map that merges itself");
    if (const YAML::Node merged = map["<<"]; merged && merged.IsSequence()) {
      for (std::size_t i = merged.size(); i > 0; --i) TRUSS_TRY(read_map(section, merged[i - 1]));
    } else if (merged) {
      TRUSS_TRY(read_map(section, merged));
    }
    for (const auto& entry : map) {
      const std::string key = entry.first.Scalar();
      if (key.find('.') != std::string::npos) {  // would pass for a path
        warn_of_unknown(section + key, settings_);
      } else if (key != "<<") {
        TRUSS_TRY(set_key(section + key, entry.second));
      }
    }
    return {};
  }

  Result<> set_key(const std::string& key, const YAML::Node& node) {
    const std::string path = ascii_lower(key);  // any case will do for Go's JSON reader
    if (is_section(path)) return read_map(key + ".", node);
    if (set_without_flag(path, node)) return {};
    const Flag* flag = flag_of_key(path);
    const bool is_later = flag != nullptr && release_ && *release_ < flag->first;
    if (flag == nullptr || is_later) return warn_of_unknown(key, settings_), Result<>();
    if (node.IsNull()) return {};
    auto text = checked_words(*flag, node);
    if (text && text->empty()) return {};
    if (place_of(*flag) != path)
      return misplaced_.push_back({key, flag, std::move(text)}), Result<>();
    const bool is_bygone =
        release_.value_or(server::kDefaultLevel) > flag->last || path == "discovery-fallback";
    return set_flag(key, *flag, text, is_bygone);
  }

  /// The keys that have no flag. False: it is none of them.
  bool set_without_flag(const std::string& path, const YAML::Node& node) {
    if (node.IsMap() || release_ == server::CompatLevel::k34) return false;
    if (path == "client-transport-security.allowed-cn") {
      settings_.client_common_names = split(text_of(node), ',');
      std::erase(settings_.client_common_names, "");
      return true;
    }
    if (path != "discovery-config.client.secure.server-name") return false;
    settings_.discovery_server_name = text_of(node);
    return true;
  }

  /// `lenient`: a value that is no good is passed over, as etcd passes over the key.
  Result<> set_flag(const std::string& key, const Flag& flag, const Result<std::string>& text,
                    bool lenient) {
    if (text) return settings_.set(flag.name, *text), Result<>();
    if (!lenient) return bad_file(path_, "key " + key + ": " + text.error().message);
    settings_.warnings.push_back(
        {"ignored a config file key, as etcd does; the key's value is also invalid: " +
             text.error().message,
         "key", key});
    return {};
  }

  Result<> take_misplaced(const Misplaced& given, const Settings& in_place) {
    const std::string place = place_of(*given.flag);
    const std::string advice = place.empty() ? "" : "; move it to " + place;
    if (!applies_when_misplaced(*given.flag, in_place)) {
      settings_.warnings.push_back(
          {"ignored a misplaced key in the config file" + advice, "key", given.key});
      return {};
    }
    if (given.text) {
      settings_.warnings.push_back(
          {"applied a misplaced config file key, although etcd would ignore the key" + advice,
           "key", given.key});
    }
    return set_flag(given.key, *given.flag, given.text, !controls_tls_access(*given.flag));
  }

  /// An alias may lead back to the map that it stands in.
  static constexpr int kMostMaps = 100;

  const std::string& path_;
  Settings& settings_;
  const std::optional<server::CompatLevel> release_;
  std::vector<Misplaced> misplaced_;
  int maps_read_ = 0;
};

}  // namespace

Result<> read_config_file(FileSystem& files, const std::string& path, Settings& settings) {
  auto bytes = read_file(files, path, 1u << 20);
  if (!bytes) return fail("config file", std::move(bytes).error());
  const auto text = config_text(*std::move(bytes));
  if (!text) return bad_file(path, text.error().message);
  settings.from_file = true;
  try {
    const YAML::Node root = YAML::Load(*text);
    if (root.IsNull()) return {};
    if (!root.IsMap())
      return bad_file(path, "not a YAML map; write one `key: value` pair per line");
    const YAML::Node compat = root["compat"];
    std::string release = compat && compat.IsScalar() ? compat.Scalar() : "";
    if (release.empty()) release = settings.text("compat");  // The program's built-in level.
    return Reader(path, settings, server::parse_compat_level(release)).read(root);
  } catch (const YAML::Exception& error) {
    return bad_file(path, trouble(*text, error));
  }
}

}  // namespace truss::member
