#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "truss/common/error.h"
#include "truss/tool/console.h"

namespace truss::tool {

/// Where a value goes. What is not given on the command line keeps its value, which --help shows as
/// the default (not for an empty one, nor 0).
using Target =
    std::variant<std::string*, std::uint64_t*, std::int64_t*, double*, std::vector<std::string>*,
                 std::optional<std::string>*, std::optional<std::uint64_t>*>;

/// What a shell offers for a value.
enum class Hint : std::uint8_t { kNone, kFile, kFolder };

/// Positional words.
struct Argument {
  std::string name;  ///< as shown: `DIR`
  std::string help;
  std::variant<std::string*, std::vector<std::string>*> to;
  std::size_t at_least = 1;
  Hint hint = Hint::kNone;
};

/// Where an option is documented.
enum class Listed : std::uint8_t {
  kAlways,
  kAdvanced,  ///< in --help-all, the man page and the completions
};

struct Option {
  /// `-o,--output`. Every name after the first long name is an alias that the help omits.
  std::string names;
  std::string value_name;  ///< `KEY`; empty: a flag, which takes no value (but `--flag=false`)
  std::string help;
  std::variant<bool*, Target, std::function<Result<>(const std::string&)>> to;
  std::vector<std::string> choices;  ///< the only values taken, if there are any
  Hint hint = Hint::kNone;
  std::string default_text;  ///< as shown
  std::string heading{};     ///< over it and those that follow, in --help and in the manual
  Listed listed = Listed::kAlways;
  bool comma_list = false;  ///< repeated values are joined with commas

  /// Returns the documented long or short name without dashes, or "" if there is none.
  std::string long_name() const;
  std::string short_name() const;
  /// Returns every long name, with dashes. The first one is the name that --help lists.
  std::vector<std::string> long_names() const;
};

/// Options that have no effect in some situation.
struct IgnoredOptions {
  std::string names;   ///< long names, separated by commas
  std::string reason;  ///< completes "--NAME has no effect"
  std::function<bool()> applies;
};

/// A line of a tool's first screen.
struct ScreenLine {
  std::string usage;  ///< such as `fsck DIR`; empty for a remark
  std::string text;
};

struct Example {
  std::string what;  ///< one line, ends with a colon
  std::string command;
};

/// A command and its subcommands: built once in main, then given to run_tool(). From the same
/// description come the parser, --help, man page and completions. Variables are borrowed.
///
///     Command root("walctl", "look into and mend etcd's write-ahead log");
///     root.command("info", "show segments, identity, last state")
///         .argument("DIR", "data directory", &dir, Hint::kFolder)
///         .example("Of a stopped member:", "walctl info /var/lib/etcd/default")
///         .run([&](Console& console) { return info(dir, console); });
///     return run_tool(root, {argv + 1, argv + argc}, console);
///
/// Options of a command are also understood behind its subcommands' words.
/// *Thread:* one.
class Command {
 public:
  /// \param summary  one line in lower case, no full stop
  Command(std::string name, std::string summary);

  /// Adds a paragraph to the description.
  Command& describe(std::string text);
  /// One required word. At most one list of words, the last, may follow such words.
  Command& argument(std::string name, std::string help, std::string* to, Hint hint = Hint::kNone);
  Command& optional_argument(std::string name, std::string help, std::string* to,
                             Hint hint = Hint::kNone);
  Command& arguments(std::string name, std::string help, std::vector<std::string>* to,
                     std::size_t at_least = 1, Hint hint = Hint::kNone);
  Command& flag(std::string names, std::string help, bool* to);
  Command& option(std::string names, std::string value_name, std::string help, Target to,
                  Hint hint = Hint::kNone);
  /// One of `words`.
  Command& choice(std::string names, std::string value_name, std::string help, std::string* to,
                  std::vector<std::string> words);
  /// A value that `parse` judges; its error is shown behind the option's name (exit code 2).
  Command& parsed(std::string names, std::string value_name, std::string help,
                  std::function<Result<>(const std::string&)> parse, std::string default_text = "");
  /// One that was described elsewhere, as in a table.
  Command& add(Option option);
  /// Lists the options `names` (such as `--self,--limits`) in --help-all, but not in --help.
  Command& advanced(const std::string& names);
  /// Makes repeated values of the options `names` add up: they are joined with commas. A vector
  /// target adds up without this call. For any other option, the last value wins, with a warning.
  Command& comma_list(const std::string& names);
  /// Before the command runs, warns about each of `names` (such as `--plot,--scratch`) that the
  /// user gave, if `when` is null or returns true. `reason` completes "--NAME has no effect".
  Command& ignores(std::string names, std::string reason, std::function<bool()> when = {});
  /// Calls ignores() for options that have no effect if the option `other` is given.
  Command& ignores_with(std::string names, const std::string& other);
  /// Calls ignores() for options that have no effect unless the option `other` is given.
  Command& ignores_without(std::string names, const std::string& other);
  /// Gives each option of this command and its subcommands all the names that the tools use for
  /// its concept. Call it after the last option is added. `src/shared_names.cc` lists the names.
  void use_shared_names();
  /// Over the options that are added next.
  Command& heading(std::string title);
  Command& example(std::string what, std::string command);
  /// Adds a subcommand; the reference lives as long as this does.
  Command& command(std::string name, std::string summary);
  /// Adds another name for this command, which the list of commands omits.
  Command& alias(std::string name);
  /// Adds a task to the first screen, which --help then prints in place of the complete help.
  /// `usage` starts with the name of a subcommand.
  Command& task(std::string usage, std::string text);
  /// Adds an unindented line to the first screen.
  Command& remark(std::string text);
  /// What to do when this command is given; the exit code comes back.
  Command& run(std::function<int(Console&)> body);
  /// For a program that reads its own words, not by run_tool(): this does something without a
  /// subcommand's name, and its options are not understood behind one.
  Command& runs_itself();
  /// Lines on the exit codes of its own, `CODE` and meaning, for the man page. A program that says
  /// what 0 means has none of the others that tools share (exit_code.h).
  Command& exit_code(int code, std::string meaning);

  const std::string& name() const { return name_; }
  const std::string& summary() const { return summary_; }
  const std::vector<std::string>& paragraphs() const { return paragraphs_; }
  const std::vector<Argument>& positionals() const { return arguments_; }
  const std::vector<Option>& options() const { return options_; }
  bool has_option(const std::string& long_name) const;
  const std::vector<IgnoredOptions>& ignored() const { return ignored_; }
  const std::vector<Example>& examples() const { return examples_; }
  const std::vector<std::unique_ptr<Command>>& commands() const { return commands_; }
  const std::vector<std::pair<int, std::string>>& exit_codes() const { return exit_codes_; }
  const std::function<int(Console&)>& body() const { return body_; }
  const std::vector<std::string>& aliases() const { return aliases_; }
  const std::vector<ScreenLine>& first_screen() const { return first_screen_; }
  bool is_run_elsewhere() const { return run_elsewhere_; }
  /// Whether it does something, or only names its subcommands.
  bool runs() const { return run_elsewhere_ || body_; }

 private:
  /// Returns the options with the given long names, which must exist.
  std::vector<Option*> options_named(const std::string& names);

  std::string name_;
  std::vector<std::string> aliases_;
  std::vector<ScreenLine> first_screen_;
  std::string summary_;
  std::vector<std::string> paragraphs_;
  std::vector<Argument> arguments_;
  std::vector<Option> options_;
  std::vector<IgnoredOptions> ignored_;
  std::string heading_;  ///< for the next option
  std::vector<Example> examples_;
  std::vector<std::unique_ptr<Command>> commands_;
  std::vector<std::pair<int, std::string>> exit_codes_;
  std::function<int(Console&)> body_;
  bool run_elsewhere_ = false;
};

/// Selects the text of `--help` or of `--help-all`.
enum class HelpDetail : bool { kUsual, kAll };

/// Returns the help of `command`. `path` holds the words before its name, such as `walctl`, and
/// `around` holds the commands that those words name, whose options `command` also accepts.
std::string help_text(const Command& command, const std::string& path = "",
                      const std::vector<const Command*>& around = {},
                      HelpDetail detail = HelpDetail::kUsual);

/// Parses `words` and runs the command that they name. Every command accepts `-h`, `--help` and
/// `--help-all`, and the root accepts `--version`. A usage error has exit code 2.
int run_tool(const Command& root, const std::vector<std::string>& words, Console& console);

/// Returns whether the running command line has the option `name`, in any of its spellings.
bool was_given(const std::string& name);

/// Warns like Command::ignores(), for a reason that is known only while the command runs.
void warn_of_ignored(Console& console, const std::string& names, const std::string& reason);

}  // namespace truss::tool
