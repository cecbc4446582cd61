#include "command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>

#include "config_file.h"
#include "feature_gates.h"
#include "go_args.h"
#include "help.h"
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

// The options as CLI11 holds them: it takes the normalised words `--name=value`, last one wins.
class OptionParser {
 public:
  OptionParser() {
    app_.set_help_flag();
    for (const Flag& flag : all_flags()) {
      std::string& slot = values_[std::string(flag.name)];
      app_.add_option("--" + std::string(flag.name), slot, std::string(flag.help))->take_last();
    }
  }
  Result<> parse(const GoArgs& args) {
    std::vector<std::string> words;
    for (const auto& [name, value] : args.flags) {
      if (is_legacy_flag(name)) continue;
      if (value.empty()) {  // CLI11 takes an empty value as a word of its own only
        words.insert(words.end(), {"--" + name, ""});
      } else {
        words.push_back("--" + name + "=" + value);
      }
    }
    std::reverse(words.begin(), words.end());  // CLI11 takes them from the back
    try {
      app_.parse(std::move(words));
    } catch (const CLI::Error& error) {
      return fail(Code::kInvalidArgument, error.what());
    }
    return {};
  }
  bool given(const Flag& flag) const { return app_.count("--" + std::string(flag.name)) > 0; }
  const std::string& value(const Flag& flag) const { return values_.at(std::string(flag.name)); }

 private:
  CLI::App app_;
  std::map<std::string, std::string> values_;
};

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

/// Variables and files outlive releases: what only earlier ones know is passed over, as etcd does.
void forget_bygone(Settings& settings, const std::vector<std::string>& names) {
  const auto level =
      server::parse_compat_level(settings.text("compat")).value_or(server::kDefaultLevel);
  for (const std::string& name : names) {
    const Flag& flag = *find_flag(name);
    if (flag.use != FlagUse::kRefused || level <= flag.last) continue;
    settings.warnings.push_back({"ignored a setting that exists only in etcd " + releases_of(flag),
                                 "setting", name + "=" + settings.text(name)});
    settings.forget(name);
  }
}

std::optional<Exit> add_variables(Settings& settings, const std::vector<std::string>& environment) {
  std::vector<std::string> added;
  const auto release = server::parse_compat_level(settings.text("compat"));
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
    added.emplace_back(flag->name);
  }
  forget_bygone(settings, added);
  const auto level = server::parse_compat_level(settings.text("compat"));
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

/// Names of the flags and variables that a config file sets aside. Their values may be secrets.
std::string set_aside(const Settings& flags, const std::vector<std::string>& environment) {
  std::string names;
  const auto add = [&](const std::string& name) { names += (names.empty() ? "" : " ") + name; };
  for (const std::string& name : flags.on_command_line) {
    if (name != "config-file") add("--" + name);
  }
  for (const std::string& line : environment) {
    const auto variable = etcd_variable(line);
    if (!variable || variable->second.empty() || variable->first == "ETCD_CONFIG_FILE") continue;
    if (flag_of_variable(variable->first) != nullptr) add(variable->first);
  }
  return names;
}

void default_level_to(std::optional<server::CompatLevel> level, Settings& settings) {
  if (!level || !settings.text("compat").empty()) return;
  settings.set("compat", std::string(server::level_name(*level)));
}

std::variant<Settings, Exit> settings_of_file(FileSystem& files, const std::string& path,
                                              const std::string& ignored,
                                              std::optional<server::CompatLevel> built_in) {
  Settings settings;
  default_level_to(built_in, settings);
  if (!ignored.empty()) {
    settings.warnings.push_back(
        {"ignored flags and environment variables because a config file is used; move these "
         "settings into the file",
         "ignored", ignored});
  }
  if (auto read = read_config_file(files, path, settings); !read) {
    Exit exit = refusal(read.error().message);
    exit.retryable = read.error().code != Code::kInvalidArgument;
    return exit;
  }
  std::vector<std::string> names;
  for (const auto& [name, text] : settings.all()) names.push_back(name);
  forget_bygone(settings, names);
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
  if (args->help) return Exit{0, member_help(), ""};
  Settings settings;
  OptionParser options;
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
  }
  if (auto parsed = options.parse(*args); !parsed) return usage_error(parsed.error().message);
  for (const Flag& flag : all_flags()) {
    if (!options.given(flag)) continue;
    const bool adds_up = flag.type == FlagType::kFeatureGates;
    settings.set(flag.name, adds_up ? all_feature_gates(*args) : options.value(flag));
    settings.on_command_line.emplace(flag.name);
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
         "\nGo Version: none (C++20)\nGo OS/Arch: linux/" TRUSS_ARCH "\nTruss Version: " +
         std::string(release_version()) + "\nTruss Commit: " + std::string(release_commit()) +
         "\netcd Levels: 3.4, 3.5, 3.6, 3.7, 3.8\nPost-Quantum Key Exchange: " + key_exchange +
         "\n";
}

}  // namespace truss::member
