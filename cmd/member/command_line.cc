#include "command_line.h"

#include <algorithm>

#include "config_file.h"
#include "config_keys.h"
#include "feature_gates.h"
#include "go_args.h"
#include "help.h"
#include "truss/common/bytes.h"
#include "truss/common/join.h"
#include "truss/common/version.h"
#include "truss/net/key_exchange.h"

namespace truss::member {
namespace {

Exit usage_error(std::string line) { return {2, "", "member: " + std::move(line) + "\n"}; }
Exit refusal(std::string line) {
  return member::refusal({Code::kInvalidArgument, std::move(line)});
}

FlagKind kind_of(std::string_view name) {
  if (is_legacy_flag(name)) return FlagKind::kValue;
  const Flag* flag = find_flag(name);
  if (flag == nullptr) return FlagKind::kUnknown;
  return flag->type == FlagType::kBool ? FlagKind::kBool : FlagKind::kValue;
}

std::string bad_value(const Flag& flag, std::string_view text, const std::string& why) {
  const std::string value = truss::quoted(text);
  if (flag.type == FlagType::kBool) {
    return "invalid boolean value " + value + " for -" + std::string(flag.name) + ": " + why;
  }
  return "invalid value " + value + " for flag -" + std::string(flag.name) + ": " + why;
}

// `ETCD_NAME` and its value; nullopt for other variables.
std::optional<std::pair<std::string, std::string>> etcd_variable(const std::string& line) {
  const auto equals = line.find('=');
  if (!line.starts_with("ETCD_") || equals == std::string::npos) return std::nullopt;
  return std::pair(line.substr(0, equals), line.substr(equals + 1));
}

const Flag* flag_of_variable(std::string_view variable) {
  const auto flags = all_flags();
  const auto it = std::find_if(flags.begin(), flags.end(), [&](const Flag& flag) {
    return variable_name(flag.name) == variable;
  });
  return it == flags.end() ? nullptr : &*it;
}

/// Phases of 3.5 that later releases refuse. Without --compat a member is of 3.6 or later.
constexpr std::string_view kPhases[] = {"write-only", "write-only-skip-check",
                                        "write-only-drop-data", "gone", "not-yet"};

std::optional<std::string> bad_phase(const std::string& phase, server::CompatLevel level) {
  const std::size_t count = level >= server::CompatLevel::k36 ? 4 : 5;
  const std::span<const std::string_view> known(kPhases, count);
  if (std::find(known.begin(), known.end(), phase) != known.end()) return std::nullopt;
  return "invalid value " + truss::quoted(phase);
}

/// The one that the flags name, or else `out`.
server::CompatLevel release_of(const GoArgs& args, server::CompatLevel out) {
  for (const auto& [name, value] : args.flags) {
    if (name == "compat") out = server::parse_compat_level(value).value_or(out);
  }
  return out;
}

/// etcd adds up repeated --feature-gates, and Talos passes each gate in a flag of its own.
std::string all_feature_gates(const GoArgs& args) {
  std::string out;
  for (const auto& [name, value] : args.flags) {
    if (name == "feature-gates") out += (out.empty() ? "" : ",") + value;
  }
  return out;
}

std::optional<Exit> add_variables(Settings& settings, const std::vector<std::string>& environment) {
  const auto release = server::parse_compat_level(settings.text("compat"));
  const auto level =
      release ? release : server::parse_compat_level(variable_value(environment, "ETCD_COMPAT"));
  for (const std::string& line : environment) {
    const auto variable = etcd_variable(line);
    if (!variable) continue;
    const auto& [name, value] = *variable;
    const Flag* flag = flag_of_variable(name);
    const bool is_later = flag != nullptr && release && *release < flag->first;
    if (flag == nullptr || is_later || flag->name == "version") {
      settings.warnings.push_back(
          {"unrecognized environment variable", "environment-variable", name});
      continue;
    }
    if (is_obsolete(*flag, level)) {
      settings.warnings.push_back(obsolete_warning(*flag, name));
      continue;
    }
    if (settings.on_command_line.contains(flag->name)) {
      return refusal("conflicting environment variable \"" + name +
                     "\" is shadowed by corresponding command-line flag (either unset environment "
                     "variable or disable flag)");
    }
    if (value.empty()) continue;
    if (value.ends_with('\r')) {
      settings.warnings.push_back(
          {"the value of an environment variable ends with a carriage "
           "return; convert the settings file to Unix line endings",
           "environment-variable", name});
    }
    if (auto fine = Settings::check(*flag, value); !fine) {
      return refusal("invalid value " + truss::quoted(value) + " for " + name + ": " +
                     fine.error().message);
    }
    settings.set(flag->name, value);
  }
  const std::string phase = settings.text("v2-deprecation");
  const auto why = bad_phase(phase, level.value_or(server::kDefaultLevel));
  if (phase.empty() || !why) return std::nullopt;
  return refusal("invalid value " + truss::quoted(phase) + " for ETCD_V2_DEPRECATION: " + *why);
}

/// Empty: there is none.
std::string config_file_of(const Settings& settings, const std::vector<std::string>& environment) {
  const std::string given = settings.text("config-file");
  return given.empty() ? variable_value(environment, "ETCD_CONFIG_FILE") : given;
}

/// A flag or variable that has no effect, because a config file is used.
struct SetAside {
  std::string name;  ///< as the user wrote it
  const Flag* flag;
  std::string value;
};

std::vector<SetAside> set_aside(const Settings& flags,
                                const std::vector<std::string>& environment) {
  std::vector<SetAside> out;
  for (const std::string& name : flags.on_command_line) {
    if (name != "config-file") out.push_back({"--" + name, find_flag(name), flags.text(name)});
  }
  for (const std::string& line : environment) {
    const auto variable = etcd_variable(line);
    if (!variable || variable->second.empty() || variable->first == "ETCD_CONFIG_FILE") continue;
    if (const Flag* flag = flag_of_variable(variable->first))
      out.push_back({variable->first, flag, variable->second});
  }
  return out;
}

/// Warns of the ignored settings, without their values, which may be secrets. Fails if one of them
/// restricts access, and the file does not say the same.
Result<> check_set_aside(const std::vector<SetAside>& ignored, const std::string& path,
                         Settings& of_file) {
  for (const auto& [name, flag, value] : ignored) {
    if (!adds_restriction(*flag, value, of_file) ||
        same_value(*flag, value, of_file.text(flag->name)))
      continue;
    return refused(name + " has no effect, because the config file " + path +
                   " replaces all flags and variables; set " + place_of(*flag) +
                   " to the same value in the file, or remove " + name);
  }
  if (ignored.empty()) return {};
  of_file.warnings.push_back(
      {"ignored flags and environment variables because a config file is used; move these "
       "settings into the file",
       "ignored", join_words(ignored, " ", [](const SetAside& one) { return one.name; })});
  return {};
}

void default_level_to(std::optional<server::CompatLevel> level, Settings& settings) {
  if (!level || !settings.text("compat").empty()) return;
  settings.set("compat", std::string(server::level_name(*level)));
}

std::variant<Settings, Exit> settings_of_file(FileSystem& files, const std::string& path,
                                              const std::vector<SetAside>& ignored,
                                              std::optional<server::CompatLevel> built_in) {
  Settings settings;
  default_level_to(built_in, settings);
  if (auto read = read_config_file(files, path, settings); !read) {
    Exit exit = refusal(read.error().message);
    exit.retryable = read.error().code != Code::kInvalidArgument;
    return exit;
  }
  if (auto checked = check_set_aside(ignored, path, settings); !checked)
    return member::refusal(checked.error());
  if (auto settled = settle(settings); !settled) return member::refusal(settled.error());
  return settings;
}

// A flag that the release named by --compat doesn't know is as unknown as any other.
std::optional<Exit> check_release(const Settings& settings) {
  const auto level = server::parse_compat_level(settings.text("compat"));
  for (const auto& [name, value] : settings.all()) {
    const Flag* flag = find_flag(name);
    if (level && (*level < flag->first || *level > flag->last)) {
      return usage_error("flag provided but not defined: -" + name + " (not a flag of etcd " +
                         std::string(server::level_name(*level)) + ")");
    }
    const auto gates = name == "feature-gates" && level ? parse_feature_gates(value, *level)
                                                        : Result<FeatureGates>();
    if (!gates) return usage_error(bad_value(*flag, value, gates.error().message));
  }
  return std::nullopt;
}

}  // namespace

std::variant<Settings, Exit> read_settings(const std::vector<std::string>& words,
                                           const std::vector<std::string>& environment,
                                           FileSystem& files,
                                           std::optional<server::CompatLevel> built_in) {
  const auto args = read_go_args(words, kind_of);
  if (!args) return usage_error(args.error().message);
  if (args->help) return Exit{0, args->help_all ? member_help_all() : member_help(), ""};
  Settings settings;
  // ETCD_COMPAT replaces the built-in level, which must then not decide which flags exist.
  const auto implied = variable_value(environment, "ETCD_COMPAT").empty() ? built_in : std::nullopt;
  const server::CompatLevel presented = release_of(*args, implied.value_or(server::kDefaultLevel));
  for (const auto& [name, value] : args->flags) {
    if (is_legacy_flag(name)) {
      settings.warnings.push_back({"ignored an obsolete etcd flag; remove it", "flag", name});
      continue;
    }
    const Flag& flag = *find_flag(name);
    if (auto fine = Settings::check(flag, value); !fine) {
      return usage_error(bad_value(flag, value, fine.error().message));
    }
    const auto why = name == "v2-deprecation" ? bad_phase(value, presented) : std::nullopt;
    if (why) return usage_error(bad_value(flag, value, *why));
    settings.set(name, flag.type == FlagType::kFeatureGates ? all_feature_gates(*args) : value);
    settings.on_command_line.insert(name);
  }
  if (!args->rest.empty()) return refusal("'" + args->rest.front() + "' is not a valid flag");
  if (settings.flag("version")) {
    return Exit{0, version_text(release_of(*args, built_in.value_or(server::kDefaultLevel))), ""};
  }
  if (const std::string file = config_file_of(settings, environment); !file.empty()) {
    return settings_of_file(files, file, set_aside(settings, environment), built_in);
  }
  default_level_to(implied, settings);
  if (auto exit = check_release(settings)) return *std::move(exit);
  if (auto exit = add_variables(settings, environment)) return *std::move(exit);
  if (auto settled = settle(settings); !settled) return member::refusal(settled.error());
  return settings;
}

std::string version_text(server::CompatLevel level) {
  // Deployment tools search this text for etcd's version, so it names no patch release of OpenSSL.
  const char* const key_exchange = net::has_post_quantum_key_exchange()
                                       ? net::kPostQuantumGroup
                                       : "none (needs OpenSSL 3.5 or later)";
  return "etcd Version: " + std::string(server::server_version(level)) +
         "\nGit SHA: truss " TRUSS_VERSION
         "\nGo Version: none (C++23)\nGo OS/Arch: linux/" TRUSS_ARCH "\nTruss Version: " +
         std::string(release_version()) + "\nTruss Commit: " + std::string(release_commit()) +
         "\netcd Levels: 3.4, 3.5, 3.6, 3.7, 3.8\nPost-Quantum Key Exchange: " + key_exchange +
         "\n";
}

}  // namespace truss::member
