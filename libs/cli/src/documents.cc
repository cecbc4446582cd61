#include "truss/tool/documents.h"

#include <algorithm>
#include <utility>

#include "help.h"
#include "truss/common/version.h"

namespace truss::tool {

const std::string kToolVersion = std::string(release_version()) +
                                 "\nTruss Commit: " + std::string(release_commit()) +
                                 "\netcd Levels: 3.4, 3.5, 3.6, 3.7, 3.8";

std::vector<Located> all_commands(const Command& root) {
  std::vector<Located> out{{&root, ""}};
  for (std::size_t i = 0; i < out.size(); ++i) {
    const Located at = out[i];
    auto position = static_cast<std::ptrdiff_t>(i);
    for (const auto& sub : at.command->commands())
      out.insert(out.begin() + ++position, {sub.get(), at.words()});
  }
  return out;
}

std::string argument_text(const Argument& argument) {
  const bool list = std::holds_alternative<std::vector<std::string>*>(argument.to);
  const std::string name = argument.name + (list ? "..." : "");
  return argument.at_least == 0 ? "[" + name + "]" : name;
}

std::string option_text(const Option& option) {
  std::string out = option.short_name().empty() ? "" : "-" + option.short_name() + ", ";
  out += "--" + option.long_name();
  return option.value_name.empty() ? out : out + " " + option.value_name;
}

std::string option_remarks(const Option& option) {
  std::string out;
  for (const std::string& word : option.choices) out += (out.empty() ? " (" : ", ") + word;
  if (!out.empty()) out += ")";
  return option.default_text.empty() ? out : out + " (default " + option.default_text + ")";
}

std::string synopsis(const Located& located) {
  std::string out = located.words();
  for (const Argument& argument : located.command->positionals())
    out += " " + argument_text(argument);
  if (!located.command->commands().empty())
    out += located.command->runs() ? " [COMMAND]" : " COMMAND";
  return out + " [options]";
}

namespace {

constexpr std::size_t kHelpColumns = 80;

/// `text` broken at blanks so that its lines, which begin at column `indent`, fit a terminal.
std::string wrapped(const std::string& text, std::size_t indent) {
  std::string out;
  std::size_t column = indent;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find(' ', at), text.size());
    const bool first = column == indent;
    if (!first && column + 1 + end - at > kHelpColumns) {
      out += "\n" + std::string(indent, ' ');
      column = indent;
    } else if (!first) {
      out += ' ';
      ++column;
    }
    out += text.substr(at, end - at);
    column += end - at;
    at = end + 1;
  }
  return out;
}

void append_entry(std::string& out, const std::string& head, const std::string& text) {
  constexpr std::size_t kWidth = 28;
  std::string line = "  " + head;
  if (line.size() + 2 > kWidth) {
    line += "\n" + std::string(kWidth, ' ');
  } else {
    line.append(kWidth - line.size(), ' ');
  }
  out += line + wrapped(text, kWidth) + "\n";
}

/// Returns whether an option was left out that --help-all lists.
bool append_options(std::string& out, const Command& command, HelpDetail detail) {
  bool left_out = false;
  std::string heading;
  for (const Option& option : command.options()) {
    if (!option.heading.empty()) heading = "\n" + option.heading + "\n";
    const bool deferred = option.listed == Listed::kAdvanced && detail == HelpDetail::kUsual;
    left_out = left_out || deferred;
    if (deferred) continue;
    out += std::exchange(heading, {});
    append_entry(out, option_text(option), option.help + option_remarks(option));
  }
  return left_out;
}

std::string first_screen_text(const Located& located) {
  const Command& command = *located.command;
  std::size_t width = 0;
  for (const ScreenLine& line : command.first_screen()) width = std::max(width, line.usage.size());
  std::string out = located.words() + ": " + command.summary() + "\n\n";
  for (const auto& [usage, text] : command.first_screen()) {
    if (!usage.empty()) out += "  " + usage + std::string(width + 2 - usage.size(), ' ');
    out += text + "\n";
  }
  return out + "\nOptions: " + located.words() +
         " COMMAND --help. All commands: " + located.words() + " --help-all\n";
}

/// Returns the last blank outside quotes up to `limit`, preferably one before an option, or 0.
std::size_t command_break(const std::string& command, std::size_t limit) {
  std::size_t any = 0;
  std::size_t before_option = 0;
  char quote = 0;
  for (std::size_t at = 0; at <= limit && at + 1 < command.size(); ++at) {
    const char c = command[at];
    if (quote != 0) {
      if (c == quote) quote = 0;
    } else if (c == '\'' || c == '"') {
      quote = c;
    } else if (c == ' ') {
      any = at;
      if (command[at + 1] == '-') before_option = at;
    }
  }
  return before_option > 0 ? before_option : any;
}

/// Indents a shell command, and continues it with backslashes, so that it can still be pasted.
std::string continued_command(std::string command) {
  std::string out;
  std::string indent = "    ";
  while (indent.size() + command.size() > kHelpColumns) {
    const std::size_t at = command_break(command, kHelpColumns - indent.size() - 2);
    if (at == 0) break;
    out += indent + command.substr(0, at) + " \\\n";
    command.erase(0, at + 1);
    indent = "      ";
  }
  return out + indent + command + "\n";
}

void append_help_examples(std::string& out, const Command& command) {
  if (command.examples().empty()) return;
  out += "\nEXAMPLES\n";
  for (const Example& example : command.examples())
    out += "  " + wrapped(example.what, 2) + "\n" + continued_command(example.command);
}

}  // namespace

std::string help_text(const Command& command, const std::string& path,
                      const std::vector<const Command*>& around, HelpDetail detail) {
  const Located located{&command, path};
  if (detail == HelpDetail::kUsual && !command.first_screen().empty())
    return first_screen_text(located);
  std::string out = wrapped(located.words() + ": " + command.summary(), 0) + "\n\nUSAGE\n  " +
                    synopsis(located) + "\n";
  for (const std::string& paragraph : command.paragraphs())
    out += "\n" + wrapped(paragraph, 0) + "\n";
  if (!command.positionals().empty()) out += "\nARGUMENTS\n";
  for (const Argument& argument : command.positionals())
    append_entry(out, argument_text(argument), argument.help);
  if (!command.commands().empty()) out += "\nCOMMANDS\n";
  for (const auto& sub : command.commands()) append_entry(out, sub->name(), sub->summary());
  out += "\nOPTIONS\n";
  bool left_out = append_options(out, command, detail);
  for (const Command* outer : around) left_out = append_options(out, *outer, detail) || left_out;
  if (std::ranges::any_of(command.options(), [](const Option& o) { return !o.heading.empty(); }))
    out += "\n";
  append_entry(out, "-h, --help",
               detail == HelpDetail::kAll ? "show a shorter help" : "show this help");
  if (left_out) append_entry(out, "--help-all", "also show the rarely needed options");
  if (path.empty() && !command.has_option("version"))
    append_entry(out, "--version", "show the version");
  if (!command.exit_codes().empty()) out += "\nEXIT CODES\n";
  for (const auto& [code, meaning] : command.exit_codes())
    append_entry(out, std::to_string(code), meaning);
  append_help_examples(out, command);
  return out;
}

}  // namespace truss::tool
