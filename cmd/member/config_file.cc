#include "config_file.h"

#include <absl/strings/escaping.h>

#include <map>
#include <optional>

#include "config_keys.h"
#include "config_values.h"
#include "restrictions.h"
#include "truss/common/bytes.h"
#include "truss/common/join.h"
#include "truss/common/spelling.h"
#include "yaml_document.h"

namespace truss::member {
namespace {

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
  /// The keys around a map, each followed by a dot.
  struct Section {
    std::string path;     ///< as etcd spells and nests them
    std::string written;  ///< as the file does
  };

  /// A key that etcd ignores, although it was meant to set `flag`.
  struct StrayKey {
    std::string written;
    const Flag* flag;
    YamlNode::Entry entry;
  };

  /// Keys that differ only in case take effect in sorted order, as in etcd.
  Result<> read_map(const Section& section, const YamlNode& map) {
    for (const auto& [key, entry] : map.entries) TRUSS_TRY(read_key(section, key, entry));
    return {};
  }

  Result<> read_key(const Section& section, const std::string& key, const YamlNode::Entry& entry) {
    const std::string written = section.written + key;
    // A key that contains a dot would pass for a path.
    const std::string path = key.find('.') == std::string::npos ? ascii_lower(written) : "";
    const YamlNode& value = *entry.value;
    if (const std::string inner = meant_section(section.path, key); !inner.empty()) {
      if (inner != path) warn_of_unknown(written, inner);
      if (inner == path && value.kind != YamlNode::Kind::kMap &&
          value.kind != YamlNode::Kind::kNull) {
        return refused_at(
            entry.line, "key " + written +
                            ": expected a map; indent its keys on the next lines, without dashes");
      }
      // The quotes keep the keys inside from passing for a path.
      return read_map({inner + ".", (path.empty() ? truss::quoted(written) : written) + "."},
                      value);
    }
    if (const Flag* flag = flag_at(path)) return read_setting(*flag, written, value);
    if (const Flag* flag = meant_flag(section.path, key)) {
      strays_.push_back({written, flag, entry});
    } else {
      warn_of_unknown(written, "");
    }
    return {};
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
    } else if (node.kind != YamlNode::Kind::kNull || takes_list(flag)) {
      values_.erase(&flag);  // The same key may have come before, in another case.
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
    const bool restricts = restricts_access(flag, is_unreadable ? "true" : text);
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
