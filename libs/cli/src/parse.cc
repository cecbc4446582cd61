#include <poll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <ostream>

#include "help.h"
#include "selectors.h"
#include "truss/common/bytes.h"
#include "truss/common/join.h"
#include "truss/common/parse_number.h"
#include "truss/common/visible_text.h"
#include "truss/tool/command.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/program_names.h"
#include "typed.h"

namespace truss::tool {
namespace {

/// Letters to put in, take out, change or swap with their neighbour to get from `a` to `b`.
std::size_t slips(const std::string& a, const std::string& b) {
  std::vector<std::vector<std::size_t>> cost(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      std::size_t& here = cost[i][j] = std::max(i, j);
      if (i == 0 || j == 0) continue;
      here = std::min({cost[i - 1][j] + 1, cost[i][j - 1] + 1,
                       cost[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) here = std::min(here, cost[i - 2][j - 2] + 1);
    }
  }
  return cost.back().back();
}

/// `, did you mean WORD?` with the one of `known` that `word` is a slip of; "" if none is near.
std::string suggestion(const std::string& word, const std::vector<std::string>& known) {
  constexpr std::size_t kMostLetters = 40;
  if (word.size() > kMostLetters) return {};
  const auto nearest = std::ranges::min_element(
      known, {}, [&](const std::string& candidate) { return slips(word, candidate); });
  if (nearest == known.end()) return {};
  const std::size_t letters = nearest->size() - nearest->find_first_not_of('-');
  if (slips(word, *nearest) * 4 > letters + 1) return {};
  return ", did you mean " + *nearest + "?";
}

struct HelpWanted {
  const Command* command;
  std::string path;
  std::vector<const Command*> around = {};
  HelpDetail detail = HelpDetail::kUsual;
};

template <class T>
Result<> parse_number(const std::string& text, T& to) {
  const auto value = truss::parse_number<T>(text);
  if (!value)
    return fail(Code::kInvalidArgument, "invalid or out-of-range number " + truss::quoted(text));
  to = *value;
  return {};
}

struct Store {
  const std::string& text;
  Result<> operator()(std::string* to) const { return *to = text, Result<>(); }
  Result<> operator()(std::optional<std::string>* to) const { return *to = text, Result<>(); }
  Result<> operator()(std::vector<std::string>* to) const {
    return to->push_back(text), Result<>();
  }
  Result<> operator()(std::optional<std::uint64_t>* to) const {
    return parse_number(text, to->emplace());
  }
  Result<> operator()(auto* to) const { return parse_number(text, *to); }
};

Result<> store(const Option& option, const std::string& text) {
  if (const auto* target = std::get_if<Target>(&option.to)) return std::visit(Store{text}, *target);
  return std::get<std::function<Result<>(const std::string&)>>(option.to)(text);
}

bool is_flag(const Option& option) { return std::holds_alternative<bool*>(option.to); }

/// Returns `--key` for `--key=a`, and `-k` for `-ka`.
std::string option_name(const std::string& word) {
  return word.substr(0, word.starts_with("--") ? word.find('=') : 2);
}

bool accepts(const Command& command, const std::string& name) {
  return std::ranges::any_of(command.options(), [&](const Option& option) {
    return std::ranges::count(split(option.names, ','), name) > 0;
  });
}

bool adds_up(const Option& option) {
  const auto* target = std::get_if<Target>(&option.to);
  return option.comma_list ||
         (target != nullptr && std::holds_alternative<std::vector<std::string>*>(*target));
}

/// CLI11 gives some words a meaning that a key or a file's name must not have: it splits `[a,b]`,
/// ends a subcommand at `++` and `--`, and drops others. They pass it with this before them.
constexpr char kShield = '\x1f';

bool needs_shield(const std::string& word) {
  return word.starts_with('[') || word.starts_with(kShield) || word == "++" || word == "%%" ||
         word == "{}";
}

std::string unshielded(const std::string& word) {
  return word.substr(word.starts_with(kShield) ? 1 : 0);
}

std::vector<std::string> unshielded(std::vector<std::string> words) {
  for (std::string& word : words) word = unshielded(word);
  return words;
}

/// Newer releases of CLI11 check for missing arguments before they store any value, which would
/// hide --help. This function restores the earlier order for the options that are added later.
void store_values_first(auto& defaults) {
  if constexpr (requires { defaults.get_callback_priority(); })
    defaults.callback_priority(decltype(defaults.get_callback_priority())::PreRequirementsCheck);
}

// Gives CLI11 the description, which stays the only one: its own help is not used.
class Parser {
 public:
  /// `words` are the words that will be parsed.
  Parser(const Command& root, const std::vector<std::string>& words) : root_(root) {
    app_.set_help_flag();
    store_values_first(*app_.option_defaults());
    add(app_, root, "", {}, words);
    app_.add_flag("--version", version_);
  }

  /// Exit code, or -1: run chosen().
  int parse(const std::vector<std::string>& words, Console& console) {
    std::vector<std::string> reversed = shielded(words);
    std::ranges::reverse(reversed);  // as CLI11 takes them
    try {
      app_.parse(reversed);
    } catch (const CLI::Error& error) {
      // An unknown word comes first, because it is often the cause of a missing argument.
      if (!version_ && !help_wanted()) return usage_error(console, unexpected(words, error.what()));
    }
    if (const auto wanted = help_wanted()) {
      console.out << program_names().in_text(
          help_text(*wanted->command, wanted->path, wanted->around, wanted->detail));
      return kFine;
    }
    if (version_) {
      console.out << root_.name() << " version " << kToolVersion << "\n";
      return kFine;
    }
    find_chosen();
    if (words.empty() && !root_.first_screen().empty()) {
      console.err << program_names().in_text(help_text(root_));
      return kUsage;
    }
    if (!chosen().command->body()) {
      return usage_error(console, "missing command; expected one of: " +
                                      join_words(names_below(*chosen_.command), ", "));
    }
    if (const std::string name = empty_selector(named_values()); !name.empty())
      return usage_error(console,
                         name + " is empty, so it selects nothing; give it a value, or omit it");
    return -1;
  }

  const HelpWanted& chosen() const { return chosen_; }

  /// Returns the value for Typed::accepted.
  std::map<std::string, std::string> accepted() const {
    std::map<std::string, std::string> out;
    for (const Option* option : accepted_options())
      for (const std::string& name : split(option->names, ','))
        out[name] = "--" + option->long_name();
    return out;
  }

  /// Returns the value for Typed::parts. `words` must have been parsed successfully.
  std::vector<TypedPart> parts(const std::vector<std::string>& words) const {
    std::vector<TypedPart> out{{"", {root_.name()}}};
    bool options_ended = false;
    for (std::size_t i = 0; i < words.size(); ++i) {
      const std::string& word = words[i];
      options_ended = options_ended || word == "--";
      const std::string name = option_name(word);
      const Option* option = options_ended ? nullptr : accepted_option(name);
      out.push_back({option == nullptr ? "" : "--" + option->long_name(), {word}});
      if (option != nullptr && !is_flag(*option) && word == name && i + 1 < words.size())
        out.back().words.push_back(words[++i]);
    }
    return out;
  }

  /// Warns about each option of which a later value has replaced a different, earlier one.
  void warn_of_replaced(const std::vector<std::string>& words, Console& console) const {
    for (const auto& node : nodes_) {
      if (!node->has_options) continue;
      for (const Option& option : node->what.command->options()) {
        const std::string name = "--" + option.long_name();
        const auto values =
            effective_values(name, unshielded(node->app->get_option(name)->results()));
        if (adds_up(option) ||
            std::ranges::adjacent_find(values, std::not_equal_to()) == values.end())
          continue;
        console.err << root_.name() << ": warning: " << spelling(option, words)
                    << " was given more than once; only the last value is used\n";
      }
    }
  }

  /// Returns the value for Typed::given. A flag that restates its default is not included.
  std::map<std::string, std::string> given(const std::vector<std::string>& words) const {
    std::map<std::string, std::string> out;
    for (const auto& node : nodes_) {
      if (!node->has_options) continue;
      for (const Option& option : node->what.command->options()) {
        if (node->app->count("--" + option.long_name()) == 0) continue;
        const auto* flag = std::get_if<bool*>(&option.to);
        if (flag != nullptr && **flag == (option.default_text == "true")) continue;
        for (const std::string& name : option.long_names()) out[name] = spelling(option, words);
      }
    }
    return out;
  }

 private:
  static std::string spelling(const Option& option, const std::vector<std::string>& words) {
    for (const std::string& word : words) {
      std::string name = word.substr(0, word.find('='));
      if (std::ranges::count(option.long_names(), name) > 0) return name;
    }
    return "--" + option.long_name();
  }

  struct Node {
    CLI::App* app;
    HelpWanted what;
    bool help = false;
    bool help_all = false;
    bool has_options = false;  ///< CLI11 knows the options, because a word names the command.
  };

  /// Returns each value that the user gave to an option or to a positional argument.
  std::vector<NamedValue> named_values() const {
    std::vector<NamedValue> out;
    for (const auto& node : nodes_) {
      for (const CLI::Option* option : node->app->parse_order()) {
        if (std::ranges::count(out, option->get_name(), &NamedValue::name) > 0) continue;
        for (const std::string& value : option->results())
          out.push_back({option->get_name(), unshielded(value)});
      }
    }
    return out;
  }

  bool takes_value(const std::string& word) const {
    for (const auto& node : nodes_) {
      for (const Option& option : node->what.command->options())
        if (std::ranges::count(split(option.names, ','), word) > 0) return !is_flag(option);
    }
    return false;
  }

  /// Returns the options of the commands that were named, those of the innermost command last.
  std::vector<const Option*> accepted_options() const {
    std::vector<const Option*> out;
    for (const auto& node : nodes_) {
      if (node->app != &app_ && !node->app->parsed()) continue;
      for (const Option& option : node->what.command->options()) out.push_back(&option);
    }
    return out;
  }

  const Option* accepted_option(const std::string& name) const {
    const Option* found = nullptr;
    for (const Option* option : accepted_options())
      if (std::ranges::count(split(option->names, ','), name) > 0) found = option;
    return found;
  }

  /// Shields the value in a word such as `--key=[a,b]` or `-k[a,b]`. An empty value is shielded
  /// too, because CLI11 would take the next word as the value of `--key=`.
  std::string with_shielded_value(std::string word) const {
    const std::size_t name_end = word.starts_with("--") ? word.find('=') : 2;
    if (name_end >= word.size() || !takes_value(word.substr(0, name_end))) return word;
    const std::size_t value = name_end + (word.starts_with("--") ? 1 : 0);
    if (value == word.size() || needs_shield(word.substr(value))) word.insert(value, 1, kShield);
    return word;
  }

  std::vector<std::string> shielded(const std::vector<std::string>& words) const {
    std::vector<std::string> out;
    bool options_ended = false;
    for (const std::string& word : words) {
      const bool is_value = !out.empty() && takes_value(out.back());
      if (options_ended || needs_shield(word)) {
        out.push_back(kShield + word);
      } else if (word == "--" && !is_value) {
        options_ended = true;
      } else {
        out.push_back(is_value ? word : with_shielded_value(word));
      }
    }
    return out;
  }

  void add(CLI::App& app, const Command& command, const std::string& path,
           const std::vector<const Command*>& around, const std::vector<std::string>& words) {
    auto& node = nodes_.emplace_back(std::make_unique<Node>(Node{&app, {&command, path, around}}));
    std::vector<const Command*> inside = around;
    inside.push_back(&command);
    app.fallthrough();
    for (const std::string& alias : command.aliases()) app.alias(alias);
    // Adding the options of all commands would delay every start.
    node->has_options = &app == &app_ || std::ranges::any_of(words, [&](const std::string& word) {
      return word == command.name() || std::ranges::count(command.aliases(), word) > 0;
    });
    if (node->has_options) {
      app.add_flag("-h,--help", node->help);
      app.add_flag("--help-all", node->help_all);
      for (const Argument& argument : command.positionals()) add_argument(app, argument);
      for (const Option& option : command.options()) add_option(app, option);
    }
    for (const auto& sub : command.commands()) {
      add(*app.add_subcommand(sub->name(), sub->summary()), *sub,
          path.empty() ? command.name() : path + " " + command.name(), inside, words);
    }
    if (!command.commands().empty()) app.require_subcommand(0, 1);
  }

  static void add_argument(CLI::App& app, const Argument& argument) {
    std::visit(
        [&](auto* to) {
          using Words = std::remove_pointer_t<decltype(to)>;
          const auto take = [to, &argument](const Words& given) {
            *to = unshielded(given);
            if constexpr (std::is_same_v<Words, std::vector<std::string>>)
              *to = effective_values(argument.name, *to);
          };
          CLI::Option* added = app.add_option_function<Words>(argument.name, take, argument.help);
          if constexpr (std::is_same_v<Words, std::vector<std::string>>) {
            added->expected(static_cast<int>(argument.at_least), 1 << 20);
          }
          added->required(argument.at_least > 0);
        },
        argument.to);
  }

  static void add_option(CLI::App& app, const Option& option) {
    if (const auto* flag = std::get_if<bool*>(&option.to)) {
      app.add_flag(option.names, **flag);
      return;
    }
    const auto take = [&](const std::string& text) {
      if (auto done = store(option, text); !done)
        throw CLI::ValidationError("--" + option.long_name(), done.error().message);
    };
    const std::string name = "--" + option.long_name();
    CLI::Option* added = app.add_option_function<std::vector<std::string>>(
        option.names, [take, name, &option](const std::vector<std::string>& texts) {
          const std::vector<std::string> values = effective_values(name, unshielded(texts));
          if (option.comma_list) return take(join_words(values, ","));
          for (const std::string& text : values) take(text);
        });
    // The last value of a selector may be empty, and must then not replace an earlier one.
    const bool takes_all = adds_up(option) || !selected_by(name).empty();
    added->allow_extra_args(false)->multi_option_policy(
        takes_all ? CLI::MultiOptionPolicy::TakeAll : CLI::MultiOptionPolicy::TakeLast);
    if (!option.choices.empty()) added->check(CLI::IsMember(option.choices));
  }

  std::optional<HelpWanted> help_wanted() const {
    for (auto it = nodes_.rbegin(); it != nodes_.rend(); ++it) {
      if (!(*it)->help && !(*it)->help_all) continue;
      HelpWanted wanted = (*it)->what;
      if ((*it)->help_all) wanted.detail = HelpDetail::kAll;
      return wanted;
    }
    return std::nullopt;
  }

  void find_chosen() {
    for (const auto& node : nodes_) {
      if (node->app == &app_ || node->app->parsed()) chosen_ = node->what;
    }
  }

  static std::vector<std::string> names_below(const Command& command) {
    std::vector<std::string> out;
    for (const auto& sub : command.commands()) out.push_back(sub->name());
    return out;
  }

  /// Returns the documented long options of the commands that were named.
  std::vector<std::string> known_options() const {
    std::vector<std::string> out;
    for (const Option* option : accepted_options()) out.push_back("--" + option->long_name());
    return out;
  }

  /// Explains a word with a dash that the parser did not accept at its position.
  std::string unexpected_option(const std::string& word) const {
    const std::string name = option_name(word);
    for (const auto& node : nodes_) {
      const Command& command = *node->what.command;
      if (node->app != &app_ && node->app->parsed() && accepts(command, name))
        return name + " is an option of `" + Located{&command, node->what.path}.words() +
               "`; put it after `" + command.name() + "`";
    }
    const std::string typed_name = word.substr(0, word.find('='));
    std::vector<std::string> owners;
    for (const Located& other : all_commands(root_)) {
      if (accepts(*other.command, typed_name)) owners.push_back("`" + other.words() + "`");
    }
    return "no such option: " + typed_name +
           (owners.empty() ? "" : " (it is an option of " + join_words(owners, ", ") + ")") +
           suggestion(typed_name, known_options());
  }

  /// What is to be said of the first of the words that mean nothing here.
  std::string unexpected(const std::vector<std::string>& words, const std::string& otherwise) {
    find_chosen();
    const auto extra = unshielded(app_.remaining(true));
    const auto first = std::ranges::find_if(words, [&](const std::string& word) {
      return std::ranges::count(extra, word) +
                 std::ranges::count(extra, with_shielded_value(word)) >
             0;
    });
    if (first == words.end()) return otherwise;
    if (first->starts_with("-") && first < std::ranges::find(words, "--"))
      return unexpected_option(*first);
    const auto commands = names_below(*chosen_.command);
    if (commands.empty()) return "unexpected argument: " + *first;
    return "no such command: " + *first + suggestion(*first, commands);
  }

  int usage_error(Console& console, const std::string& what) {
    find_chosen();
    const std::string path = chosen_.path.empty() ? "" : chosen_.path + " ";
    console.err << root_.name() << ": " << program_names().in_message(visible_text(what))
                << "\nSee: "
                << program_names().in_text(path + chosen_.command->name() + " --help\n");
    return kUsage;
  }

  const Command& root_;
  CLI::App app_;
  bool version_ = false;
  std::vector<std::unique_ptr<Node>> nodes_;
  HelpWanted chosen_{};
};

}  // namespace

namespace {

/// Who reads standard output has gone: it has seen what it wanted.
bool pipe_is_closed() {
  pollfd out{.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  return ::poll(&out, 1, 0) == 1 && (out.revents & POLLERR) != 0;
}

/// Turns `help COMMAND` into `COMMAND --help`.
std::vector<std::string> with_help_as_flag(const Command& root, std::vector<std::string> words) {
  if (root.commands().empty() || words.empty() || words.front() != "help") return words;
  words.erase(words.begin());
  words.insert(std::ranges::find_if(words, [](const auto& word) { return word.starts_with('-'); }),
               "--help");
  return words;
}

}  // namespace

int run_tool(const Command& root, const std::vector<std::string>& words, Console& console) {
  Parser parser(root, words);
  const int code = parser.parse(with_help_as_flag(root, words), console);
  if (code >= 0) {
    console.out.flush();
    return code;
  }
  const HelpWanted& chosen = parser.chosen();
  typed() = {parser.parts(words), parser.accepted(),
             program_names().in_text(Located{chosen.command, chosen.path}.words() + " --help"),
             parser.given(words)};
  parser.warn_of_replaced(words, console);
  for (const Command* command : {&root, chosen.command}) {
    for (const IgnoredOptions& rule : command->ignored())
      if (!rule.applies || rule.applies()) warn_of_ignored(console, rule.names, rule.reason);
  }
  typed().console = &console;
  const int result = chosen.command->body()(console);
  typed().console = nullptr;
  console.out.flush();
  if (!console.out && !pipe_is_closed()) {
    console.err << root.name() << ": write to standard output failed\n";
    return kIo;
  }
  return result;
}

}  // namespace truss::tool
