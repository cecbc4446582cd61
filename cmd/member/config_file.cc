#include "config_file.h"

#include <absl/strings/escaping.h>

#include <map>
#include <optional>
#include <set>

#include "config_keys.h"
#include "config_values.h"
#include "truss/common/bytes.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "yaml_document.h"

namespace truss::member {
namespace {

/// Maps below a longer path are not searched for misplaced keys, because each key repeats the path.
constexpr std::size_t kMaxSectionBytes = 256;

/// Returns whether an invalid value only causes a warning, because etcd's file has no such key.
bool tolerates_invalid_value(const Flag& flag) {
  return flag.name == "discovery-fallback" || flag.name == "raft-read-timeout" ||
         flag.name == "raft-write-timeout";
}

/// Returns the level that the file selects, or else the program's built-in level.
std::optional<server::CompatLevel> level_of(const YamlNode& root, const Settings& settings) {
  std::string level = settings.text("compat");
  for (const auto& [key, entry] : root.entries) {
    const bool has_text =
        entry.value->kind == YamlNode::Kind::kScalar && !entry.value->text.empty();
    if (has_text && equals_ignoring_case(key, "compat")) level = entry.value->text;
  }
  return server::parse_compat_level(level);
}

class ConfigReader {
 public:
  ConfigReader(Settings& settings, std::optional<server::CompatLevel> level)
      : settings_(settings), level_(level) {}

  Result<> read(const YamlNode& root) {
    TRUSS_TRY(read_map({}, root));
    for (const auto& [flag, value] : values_) store(*flag, value);
    for (const StrayKey& stray : strays_) TRUSS_TRY(check_stray(stray));
    // In a file, these two stand for "not given".
    if (settings_.number("self-signed-cert-validity") == 0)
      settings_.forget("self-signed-cert-validity");
    if (settings_.text("initial-cluster") == find_flag("initial-cluster")->default_value) {
      settings_.forget("initial-cluster");
    }
    return {};
  }

 private:
  /// What has replaced a key or a section around it, if anything.
  using Replaced = std::optional<YamlNode::Replacement>;

  /// The keys around a map, each followed by a dot.
  struct Section {
    std::string path;         ///< as etcd spells and nests them
    std::string written;      ///< as the file does
    bool is_unknown = false;  ///< one of the keys is unknown
    Replaced replaced;
  };

  /// A key that etcd ignores, although it was meant to set `flag`.
  struct StrayKey {
    std::string written;
    const Flag* flag;
    YamlNode::Entry entry;
    Replaced replaced;
  };

  /// Keys that differ only in case take effect in sorted order, as in etcd.
  Result<> read_map(const Section& section, const YamlNode& map) {
    if (section.written.size() > kMaxSectionBytes) return {};
    for (const auto& [key, entry] : map.entries) TRUSS_TRY(read_key(section, key, entry));
    for (const auto& [key, entry, by] : map.replaced) {
      Section earlier = section;
      if (!section.replaced) earlier.replaced = by;
      TRUSS_TRY(read_key(earlier, key, entry));
    }
    return {};
  }

  Result<> read_key(const Section& section, const std::string& key, const YamlNode::Entry& entry) {
    const YamlNode& value = *entry.value;
    if (section.is_unknown && entry.defines_anchor) return {};  // It is meant to be used elsewhere.
    const bool is_read = !section.is_unknown && !section.replaced;
    const std::string written = section.written + key;
    // Go's case folding maps the long s and the Kelvin sign to ASCII letters.
    if (is_read && (key.contains("\u017F") || key.contains("\u212A"))) {
      return refused_at(entry.line, "key " + written +
                                        ": it has a character that only looks like the letter s or "
                                        "k; type the key again");
    }
    // A key that contains a dot would pass for a path, so it is quoted.
    const bool has_dot = key.find('.') != std::string::npos;
    const std::string path = has_dot || !is_read ? "" : ascii_lower(written);
    Section inner = section;
    inner.written = (has_dot ? truss::quoted(written) : written) + ".";
    if (const std::string meant = meant_section(section.path, key); !meant.empty()) {
      if (meant == path && value.kind != YamlNode::Kind::kMap &&
          value.kind != YamlNode::Kind::kNull) {
        return refused_at(
            entry.line, "key " + written +
                            ": expected a map; indent its keys on the next lines, without dashes");
      }
      if (meant != path && is_read) warn_of_unknown(written, meant);
      inner.path = meant + ".";
      return read_map(inner, value);
    }
    if (const Flag* flag = flag_at(path)) {
      if (value.kind != YamlNode::Kind::kNull) written_.insert(flag);
      return read_setting(*flag, written, value);
    }
    if (const Flag* flag = meant_flag(section.path, key)) {
      strays_.push_back({written, flag, entry, section.replaced});
    } else if (is_read) {
      warn_of_unknown(written, "");
    }
    // An unknown map may be a misspelled section. Its path tells the two kinds of TLS keys apart.
    if (ascii_lower(key).find("peer") != std::string::npos) inner.path = "peer-transport-security.";
    inner.is_unknown = true;
    return entry.defines_anchor ? Result<>() : read_map(inner, value);
  }

  Result<> read_setting(const Flag& flag, const std::string& written, const YamlNode& node) {
    if (is_later(flag)) return warn_of_unknown(written, ""), Result<>();
    if (is_obsolete(flag, level_)) {
      settings_.warnings.push_back(obsolete_warning(flag, written));
      return {};
    }
    auto value = config_value(flag, written, node);
    if (!value && !tolerates_invalid_value(flag)) return Unexpected(std::move(value).error());
    if (!value) {
      settings_.warnings.push_back(
          {"ignored a config file key, as etcd does: " + value.error().message, "key", written});
    } else if (!value->empty()) {
      values_[&flag] = *std::move(value);
    } else if (values_.contains(&flag)) {
      return refused_at(
          node.line,
          "key " + written + " is empty, and is also set in another case; keep only one of them");
    }
    return {};
  }

  bool is_later(const Flag& flag) const { return level_ && *level_ < flag.first; }

  void store(const Flag& flag, const ConfigValue& value) {
    if (&flag == &kClientCommonNames) {
      settings_.client_common_names = value;
    } else if (&flag == &kDiscoveryServerName) {
      settings_.discovery_server_name = value.front();
    } else if (takes_list(flag)) {
      settings_.set_list(flag.name, value);
    } else {
      settings_.set(flag.name, value.front());
    }
  }

  /// Returns whether the member would run differently if the key were corrected.
  bool would_change(const Flag& flag, const Result<ConfigValue>& value) const {
    if (flag.use != FlagUse::kHonoured || is_later(flag) || is_obsolete(flag, level_)) return false;
    if (!value) return true;
    if (value->empty()) return false;
    const auto given = values_.find(&flag);
    if (given == values_.end())
      return !same_value(flag, join_words(*value, ","), flag.default_value);
    return takes_list(flag) ? *value != given->second
                            : !same_value(flag, value->front(), given->second.front());
  }

  Result<> check_stray(const StrayKey& stray) {
    const Flag& flag = *stray.flag;
    const YamlNode& node = *stray.entry.value;
    const std::string place = place_of(flag);
    const auto value = config_value(flag, stray.written, node);
    const std::string text = value ? join_words(*value, ",") : node.text;
    const bool is_unreadable = !value && node.kind != YamlNode::Kind::kScalar;
    const bool restricts = adds_restriction(flag, is_unreadable ? "true" : text, settings_);
    if (stray.replaced) {
      const bool is_needed = restricts || (selects_data_dir(flag) && !text.empty());
      return is_needed && would_change(flag, value) ? check_replaced(stray, restricts) : Result<>();
    }
    const bool matters =
        restricts || misspells(stray.written, place) || is_essential(flag, settings_);
    if (matters && would_change(flag, value)) {
      return refused_at(stray.entry.line, "the key \"" + absl::CHexEscape(stray.written) +
                                              "\" has no effect; write it as " + advice_for(place) +
                                              ", or remove it");
    }
    warn_of_unknown(stray.written, place);
    return {};
  }

  /// Fails unless a restriction or a data directory has evidently been replaced on purpose.
  Result<> check_replaced(const StrayKey& stray, bool restricts) const {
    const Flag& flag = *stray.flag;
    const auto given = values_.find(&flag);
    const bool is_set = given != values_.end() &&
                        !(restricts && same_value(flag, given->second.front(), flag.default_value));
    using enum YamlNode::Replacement::Kind;
    const auto [kind, line] = stray.replaced.value_or(YamlNode::Replacement());
    const bool is_lifted = kind == kOverride && restricts && written_.contains(&flag);
    if (kind != kLaterMerge && (is_set || is_lifted)) return {};
    const std::string alternative = kind == kLaterMerge ? ", or begin the map with a single merge"
                                    : kind == kOverride && restricts
                                        ? ", or lift the restriction with '', [] or false"
                                        : "";
    return refused_at(stray.entry.line,
                      "the key " + place_of(flag) +
                          " has no effect, because a repeated key or a merge (<<) replaces it in "
                          "line " +
                          std::to_string(line) + "; keep only one of them" + alternative);
  }

  /// The default data directory is named after the member.
  bool selects_data_dir(const Flag& flag) const {
    return flag.name == "data-dir" || (flag.name == "name" && !settings_.given("data-dir"));
  }

  static std::string advice_for(const std::string& place) {
    const std::size_t dot = place.rfind('.');
    if (dot == std::string::npos) return place + " at the top level";
    return place.substr(dot + 1) + " in the section " + place.substr(0, dot);
  }

  void warn_of_unknown(const std::string& written, const std::string& meant) {
    std::string message = "ignored an unknown key in the config file";
    if (!meant.empty()) message += "; did you mean " + advice_for(meant) + "?";
    settings_.warnings.push_back({std::move(message), "key", written});
  }

  Settings& settings_;
  const std::optional<server::CompatLevel> level_;
  std::map<const Flag*, ConfigValue> values_;  ///< no value is empty
  std::set<const Flag*> written_;              ///< set to a value, which may be empty but not null
  std::vector<StrayKey> strays_;
};

}  // namespace

Result<> read_config(std::string_view bytes, Settings& settings) {
  TRUSS_ASSIGN(const YamlDocument document, YamlDocument::parse(bytes));
  const YamlNode& root = document.root();
  if (root.kind != YamlNode::Kind::kMap && root.kind != YamlNode::Kind::kNull)
    return refused_at(root.line, "not a YAML map; write one `key: value` pair per line");
  settings.from_file = true;
  return ConfigReader(settings, level_of(root, settings)).read(root);
}

Result<> read_config_file(FileSystem& files, const std::string& path, Settings& settings) {
  auto bytes = read_file(files, path, 1u << 20);
  if (!bytes) return fail("config file", std::move(bytes).error());
  auto read = read_config(*bytes, settings);
  return read ? read : fail("config file " + path, std::move(read).error());
}

}  // namespace truss::member
