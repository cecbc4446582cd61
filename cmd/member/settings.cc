#include "settings.h"

#include <algorithm>
#include <cstdio>

#include "feature_gates.h"
#include "flags/groups.h"
#include "go_args.h"
#include "truss/cluster/urls.h"
#include "truss/common/bytes.h"
#include "truss/common/check.h"
#include "truss/common/join.h"
#include "truss/common/log_text.h"
#include "truss/common/spelling.h"
#include "truss/common/visible_text.h"

namespace truss::member {
namespace {

Result<> one_of(std::string_view text, std::span<const std::string_view> choices) {
  if (std::find(choices.begin(), choices.end(), text) != choices.end()) return {};
  return fail(Code::kInvalidArgument, "invalid value");
}

// Of a type of etcd's own, whose errors are strconv's.
Result<> check_uint32(std::string_view text) {
  const auto number = parse_go_uint(text);
  if (number && *number <= UINT32_MAX) return {};
  const bool too_large = number || number.error().code == Code::kOutOfRange;
  return refused("strconv.ParseUint: parsing " + truss::quoted(text) + ": " +
                 (too_large ? "value out of range" : "invalid syntax"));
}

/// zap takes its levels in any case.
std::string log_level_word(std::string_view text) {
  const std::string word = ascii_lower(text);
  if (word.empty()) return "info";
  return word == "warning" ? "warn" : word;
}

/// Tidy and sorted. etcd drops repeats from flags and variables, but not from a file, and a
/// member's id shows the difference.
void settle_urls(Settings& settings, std::string_view name) {
  auto normal = cluster::normalize_urls(settings.list(name));
  if (!normal) return;  // none, or `*`
  if (!settings.from_file)
    normal->erase(std::unique(normal->begin(), normal->end()), normal->end());
  settings.set(name, join_words(*normal, ","));
}

void settle_spelling(Settings& settings) {
  if (settings.text("auto-compaction-retention").empty())
    settings.forget("auto-compaction-retention");
  for (const Flag& flag : all_flags()) {
    if (!settings.given(flag.name)) continue;
    if (flag.type == FlagType::kUrls || flag.type == FlagType::kUrlsOrStar) {
      settle_urls(settings, flag.name);
    } else if (flag.type == FlagType::kLogLevel) {
      settings.set(flag.name, log_level_word(settings.text(flag.name)));
    }
  }
}

constexpr std::string_view kExperimental = "experimental-";

enum class Twin : std::uint8_t { kOld, kNew, kRefused };

/// Which counts of a setting that is given under both names. Variables and files made for images
/// of several releases have both, since 3.5 knows only the old name and 3.7 only the new.
Twin choose_twin(const Settings& settings, const std::string& old, const Flag& grown) {
  const auto level = server::parse_compat_level(settings.text("compat"));
  const bool old_is_flag = settings.on_command_line.contains(old);
  const bool new_is_flag = settings.on_command_line.contains(grown.name);
  const bool refused_by_etcd = level == server::CompatLevel::k36 && grown.first == level;
  if ((old_is_flag && new_is_flag) || refused_by_etcd) return Twin::kRefused;
  if (old_is_flag || new_is_flag) return old_is_flag ? Twin::kOld : Twin::kNew;
  return level && *level < grown.first ? Twin::kOld : Twin::kNew;
}

void warn_of_twin(Settings& settings, std::string_view ignored, std::string_view counted) {
  settings.warnings.push_back(
      {"ignored a setting because it is also set under its other name, " + std::string(counted),
       "setting", std::string(ignored)});
}

/// Leaves one of `old` and the flag that it grew into.
void drop_twin_flag(Settings& settings, const std::string& old) {
  const Flag* const grown = find_flag(old.substr(kExperimental.size()));
  if (grown == nullptr || !settings.given(grown->name)) return;
  const Twin chosen = choose_twin(settings, old, *grown);
  if (chosen == Twin::kRefused) return;
  std::string ignored = old;
  std::string counted(grown->name);
  if (chosen == Twin::kOld) ignored.swap(counted);
  warn_of_twin(settings, ignored, counted);
  settings.forget(ignored);
}

/// Likewise where it grew into a feature gate.
void drop_twin_gate(Settings& settings, const std::string& old) {
  const std::string gate(gate_of_old_flag(old));
  const std::string text = settings.text("feature-gates");
  const auto gates = parse_feature_gates(text);
  if (!gates || !gates->given().contains(gate)) return;
  const Twin chosen = choose_twin(settings, old, *find_flag("feature-gates"));
  if (chosen == Twin::kRefused) return;
  if (chosen == Twin::kOld) {
    warn_of_twin(settings, gate, old);
    settings.set("feature-gates", text + "," + gate + "=" + settings.text(old));  // the last counts
  } else {
    warn_of_twin(settings, old, gate);
  }
  settings.forget(old);
}

bool uses_tls(const Settings& settings) {
  for (const char* const name :
       {"listen-client-urls", "listen-client-http-urls", "listen-metrics-urls", "listen-peer-urls",
        "initial-cluster", "initial-advertise-peer-urls", "advertise-client-urls"}) {
    const std::string text = settings.text(name);
    if (text.find("https://") != std::string::npos || text.find("unixs://") != std::string::npos) {
      return true;
    }
  }
  return false;
}

/// etcd's own sample file chooses ciphers, and serves http.
void pass_over_tls(Settings& settings) {
  if (uses_tls(settings)) return;
  for (const Flag& flag : tls_flags()) {
    if (flag.use != FlagUse::kRefused || !settings.given(flag.name)) continue;
    settings.warnings.push_back({"TLS setting has no effect because no URL uses https", "setting",
                                 std::string(flag.name) + "=" + settings.text(flag.name)});
    settings.forget(std::string(flag.name));
  }
}

/// The one interval that etcd refuses to be nothing.
Result<> check_intervals(const Settings& s) {
  for (const char* const name :
       {"compact-hash-check-time", "experimental-compact-hash-check-time"}) {
    if (!s.given(name) || s.duration(name) > 0) continue;
    return refused("--" + std::string(name) + " must be >0 (set to " +
                   duration_text(Duration(s.duration(name))) + ")");
  }
  return {};
}

/// The one pair of which etcd minds only two values that say something.
Result<> check_slow_calls(const Settings& settings, const std::string& name) {
  const std::string grown = name.substr(kExperimental.size());
  if (settings.duration(name) == 0 || settings.duration(grown) == 0) return {};
  return refused("both --" + name + " and --" + grown + " flags are set. Use only --" + grown);
}

/// etcd 3.6 took many flags out of their trial, and refuses both names at once.
Result<> take_grown_name(Settings& settings, const std::string& name) {
  const Flag* const grown = find_flag(name.substr(kExperimental.size()));
  if (grown == nullptr) return {};
  const std::string instead = "--" + std::string(grown->name);
  if (settings.given(grown->name) && grown->name == "warning-unary-request-duration") {
    return check_slow_calls(settings, name);
  }
  if (settings.given(grown->name)) {
    return refused("cannot set --" + name + " and " + instead + " at the same time, please use " +
                   instead + " only");
  }
  settings.set(grown->name, settings.text(name));
  settings.forget(name);
  const auto level = server::parse_compat_level(settings.text("compat"));
  if (level.value_or(server::kDefaultLevel) < grown->first) return {};
  settings.warnings.push_back(
      {"deprecated flag; use " + instead + " instead", "flag", "--" + name});
  return {};
}

Result<> take_grown_names(Settings& settings) {
  std::vector<std::string> experimental;
  for (const auto& [name, text] : settings.all()) {
    if (name.starts_with(kExperimental)) experimental.push_back(name);
  }
  for (const std::string& name : experimental) {
    drop_twin_flag(settings, name);
    drop_twin_gate(settings, name);
    if (settings.given(name)) TRUSS_TRY(take_grown_name(settings, name));
  }
  return {};
}

/// What etcd 3.6 and later say of flags that will go without an heir.
void warn_of_ends(Settings& settings) {
  constexpr std::pair<std::string_view, std::string_view> kEnds[] = {
      {"max-snapshots", "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8."},
      {"v2-deprecation",
       "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is "
       "enforced, ignoring user input."}};
  const auto level = server::parse_compat_level(settings.text("compat"));
  if (level.value_or(server::kDefaultLevel) < server::CompatLevel::k36) return;
  for (const auto& [name, text] : kEnds) {
    if (!settings.given(name)) continue;
    settings.warnings.push_back({std::string(text), "flag", "--" + std::string(name)});
  }
}

/// Zero is etcd's word for the default here, and less was never meant.
void take_defaults(Settings& settings) {
  for (const char* const name :
       {"compaction-batch-limit", "compaction-sleep-interval", "backend-batch-limit",
        "watch-progress-notify-interval", "snapshot-catchup-entries", "max-concurrent-streams",
        "max-request-bytes"}) {
    const std::string text = settings.text(name);
    const bool is_time = find_flag(name)->type == FlagType::kDuration;
    const bool positive =
        is_time ? settings.duration(name) > 0 : !text.starts_with('-') && settings.number(name) > 0;
    if (!positive) settings.forget(name);
  }
}

/// Of a server that is told nothing grpc-go wants pings five minutes apart; its own are never
/// closer than a second, and their two times count only together.
void settle_pings(Settings& settings) {
  if (settings.duration("grpc-keepalive-min-time") <= 0) {
    settings.set("grpc-keepalive-min-time", "5m");
  }
  if (settings.duration("grpc-keepalive-interval") <= 0 ||
      settings.duration("grpc-keepalive-timeout") <= 0) {
    settings.forget("grpc-keepalive-interval");
    settings.forget("grpc-keepalive-timeout");
  }
  constexpr std::int64_t kSecond = 1'000'000'000;
  if (settings.duration("grpc-keepalive-interval") < kSecond) {
    settings.set("grpc-keepalive-interval", "1s");
  }
}

}  // namespace

Result<> Settings::check(const Flag& flag, std::string_view text) {
  const auto drop = [](const auto&) {};
  switch (flag.type) {
    case FlagType::kBool:
      return parse_go_bool(text).transform(drop);
    case FlagType::kInt:
      return parse_go_int(text).transform(drop);
    case FlagType::kUint:
      return parse_go_uint(text).transform(drop);
    case FlagType::kUint32:
      return check_uint32(text);
    case FlagType::kIntSize:
      return parse_int_or_size(text).transform(drop);
    case FlagType::kUintSize:
      return parse_uint_or_size(text).transform(drop);
    case FlagType::kDuration:
      return parse_go_duration(text).transform(drop);
    case FlagType::kFeatureGates:
      return parse_feature_gates(text).transform(drop);
    case FlagType::kUrls:
    case FlagType::kUrlsOrStar:
      if (text == (flag.type == FlagType::kUrls ? "" : "*")) return {};
      return cluster::normalize_urls(split(text, ',')).transform(drop);
    case FlagType::kNewOrExisting:
    case FlagType::kExitOrProxy:
    case FlagType::kOffReadonlyOn:
      return one_of(text, choices_of(flag.type));
    case FlagType::kLogLevel:
      return one_of(log_level_word(text), choices_of(flag.type));
    case FlagType::kString:
    case FlagType::kList:
      break;
  }
  return {};
}

void Settings::set(std::string_view name, std::string text) {
  lists_.erase(std::string(name));
  given_[std::string(name)] = std::move(text);
}

void Settings::set_list(std::string_view name, std::vector<std::string> items) {
  given_[std::string(name)] = join_words(items, ",");
  lists_[std::string(name)] = std::move(items);
}

void Settings::forget(const std::string& name) {
  lists_.erase(name);
  given_.erase(name);
}

std::string Settings::text(std::string_view name, std::string_view old_name) const {
  auto it = given_.find(name);
  if (it == given_.end() && !old_name.empty()) it = given_.find(old_name);
  if (it != given_.end()) return it->second;
  const Flag* flag = find_flag(name);
  TRUSS_CHECK(flag != nullptr, name);
  return std::string(flag->default_value);
}

// Values were checked when they were set, and defaults are right: no error is left to handle.
bool Settings::flag(std::string_view name, std::string_view old_name) const {
  return parse_go_bool(text(name, old_name)).value_or(false);
}
std::int64_t Settings::integer(std::string_view name, std::string_view old_name) const {
  return parse_int_or_size(text(name, old_name)).value_or(0);
}
std::uint64_t Settings::number(std::string_view name, std::string_view old_name) const {
  return parse_uint_or_size(text(name, old_name)).value_or(0);
}
std::uint32_t Settings::number32(std::string_view name) const {
  const auto given = parse_uint_or_size(text(name));
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(given.value_or(0), UINT32_MAX));
}
std::int64_t Settings::duration(std::string_view name, std::string_view old_name) const {
  return bounded_duration(parse_go_duration(text(name, old_name)).value_or(0));
}
std::vector<std::string> Settings::list(std::string_view name) const {
  if (const auto it = lists_.find(name); it != lists_.end()) return it->second;
  const std::string all = text(name);
  return all.empty() ? std::vector<std::string>{} : split(all, ',');
}

bool same_value(const Flag& flag, std::string_view one, std::string_view other) {
  const auto equal_after = [&](auto parse) {
    const auto first = parse(one);
    const auto second = parse(other);
    return first && second ? *first == *second : one == other;
  };
  if (flag.type == FlagType::kBool) return equal_after(parse_go_bool);
  if (flag.type == FlagType::kDuration) return equal_after(parse_go_duration);
  if (flag.type == FlagType::kString || flag.type == FlagType::kList) return one == other;
  return equal_after(parse_int_or_size);
}

bool is_obsolete(const Flag& flag, std::optional<server::CompatLevel> level) {
  return level.value_or(server::kDefaultLevel) > flag.last;
}

Warning obsolete_warning(const Flag& flag, const std::string& written) {
  return {"ignored a setting of an earlier release (etcd " + releases_of(flag) + ")", "setting",
          written};
}

Result<> settle(Settings& settings) {
  settle_spelling(settings);
  TRUSS_TRY(check_intervals(settings));
  TRUSS_TRY(take_grown_names(settings));
  warn_of_ends(settings);
  settle_pings(settings);
  take_defaults(settings);
  pass_over_tls(settings);
  return {};
}

Exit refusal(const Error& error) { return {1, "", "member: " + error.message + "\n"}; }

int leave(const Exit& exit) {
  std::fputs(exit.out.c_str(), stdout);
  std::string_view line = exit.err;
  if (line.ends_with('\n')) line.remove_suffix(1);
  if (!line.empty()) std::fprintf(stderr, "%s\n", visible_text(line).c_str());
  return exit.code;
}

Unexpected refused(std::string text) { return fail(Code::kInvalidArgument, std::move(text)); }

std::string variable_value(const std::vector<std::string>& environment, const std::string& name) {
  for (const std::string& line : environment) {
    if (line.starts_with(name + "=")) return line.substr(name.size() + 1);
  }
  return {};
}

}  // namespace truss::member
