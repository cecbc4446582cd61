#include "proxy/command.h"

#include <algorithm>

#include "go_args.h"
#include "help.h"
#include "truss/common/bytes.h"
#include "truss/common/join.h"

namespace truss::member {
namespace {

const Flag* find(const ProxyCommand& command, std::string_view name) {
  const auto it = std::find_if(command.flags.begin(), command.flags.end(),
                               [&](const Flag& flag) { return flag.name == name; });
  return it == command.flags.end() ? nullptr : &*it;
}

Exit refuse(const ProxyCommand& command, const std::string& why) {
  return {1, "",
          "member " + std::string(command.name) + ": " + why + "; see member " +
              std::string(command.name) + " start --help\n"};
}

/// Rewords an error of Go's flag package to match the parser that etcd's proxy commands use.
std::string reword_error(std::string text) {
  constexpr std::string_view kUnknown = "flag provided but not defined: -";
  constexpr std::string_view kBare = "flag needs an argument: -";
  if (text.starts_with(kUnknown)) return "unknown flag: --" + text.substr(kUnknown.size());
  if (text.starts_with(kBare)) return "flag needs an argument: --" + text.substr(kBare.size());
  return text;
}

/// Returns the position of the word `start`. As in etcd, flags may precede it.
std::optional<std::size_t> start_at(const ProxyCommand& command,
                                    const std::vector<std::string>& words) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i];
    if (word == "start") return i;
    if (!word.starts_with('-')) return std::nullopt;
    const Flag* flag = find(command, word.substr(word.starts_with("--") ? 2 : 1));
    if (flag != nullptr && flag->type != FlagType::kBool) ++i;  // skip the flag's value
  }
  return std::nullopt;
}

}  // namespace

std::variant<ProxyFlags, Exit> ProxyFlags::read(const ProxyCommand& command,
                                                std::vector<std::string> words) {
  const auto start = start_at(command, words);
  if (!start) return Exit{0, proxy_help(command), ""};
  words.erase(words.begin() + static_cast<std::ptrdiff_t>(*start));
  const auto args = read_go_args(words, [&](std::string_view name) {
    const Flag* flag = find(command, name);
    if (flag == nullptr) return FlagKind::kUnknown;
    return flag->type == FlagType::kBool ? FlagKind::kBool : FlagKind::kValue;
  });
  if (!args) return refuse(command, reword_error(args.error().message));
  if (args->help) return Exit{0, proxy_help(command), ""};
  if (!args->rest.empty())
    return refuse(command, "unexpected argument " + truss::quoted(args->rest.front()));
  ProxyFlags out(command);
  for (const auto& [name, value] : args->flags) {
    const Flag& flag = *find(command, name);
    if (const auto status = Settings::check(flag, value); !status) {
      return refuse(command, "invalid argument " + truss::quoted(value) + " for --" + name + ": " +
                                 status.error().message);
    }
    std::string& slot = out.given_[name];
    const bool adds = flag.type == FlagType::kList && !slot.empty();
    slot = adds ? slot + "," + value : value;
  }
  return out;
}

std::string ProxyFlags::text(std::string_view name) const {
  const auto it = given_.find(name);
  return it != given_.end() ? it->second : std::string(find(*command_, name)->default_value);
}
bool ProxyFlags::flag(std::string_view name) const {
  return parse_go_bool(text(name)).value_or(false);
}
std::int64_t ProxyFlags::integer(std::string_view name) const {
  return parse_int_or_size(text(name)).value_or(0);
}
Duration ProxyFlags::duration(std::string_view name) const {
  return Duration(bounded_duration(parse_go_duration(text(name)).value_or(0)));
}
std::vector<std::string> ProxyFlags::list(std::string_view name) const {
  std::vector<std::string> out = split(text(name), ',');
  std::erase(out, "");
  return out;
}

}  // namespace truss::member
