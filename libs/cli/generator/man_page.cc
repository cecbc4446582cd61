#include <algorithm>

#include "../src/help.h"
#include "truss/tool/documents.h"

namespace truss::tool {
namespace {

// Text for troff: `\` and `-` escaped, no line that starts with a control character.
std::string roff(std::string_view text) {
  std::string out = text.starts_with('.') || text.starts_with('\'') ? "\\&" : "";
  for (const char c : text) {
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c;
    }
  }
  return out;
}

std::string upper(std::string text) {
  for (char& c : text) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return text;
}

void append_item(std::string& out, const std::string& head, const std::string& text) {
  out += ".TP\n\\fB" + roff(head) + "\\fR\n" + roff(text) + "\n";
}

void append_command(std::string& out, const Located& located) {
  const Command& command = *located.command;
  for (const std::string& paragraph : command.paragraphs()) out += ".PP\n" + roff(paragraph) + "\n";
  for (const Argument& argument : command.positionals())
    append_item(out, argument_text(argument), argument.help);
  for (const Option& option : command.options()) {
    if (!option.heading.empty()) out += ".SS " + roff(option.heading) + "\n";
    append_item(out, option_text(option), option.help + option_remarks(option));
  }
  if (!command.first_screen().empty()) {
    append_item(out, "-h, --help", "show the usual tasks, or the usual options of a command");
    append_item(out, "--help-all", "show all commands, or all options of a command");
  }
}

void append_shared_exit_status(std::string& out) {
  append_item(out, "0", "The command succeeded.");
  append_item(out, "1", "A check found a problem.");
  append_item(out, "2", "The command line is invalid.");
  append_item(out, "3", "A read or write failed.");
  append_item(out, "4", "The input is corrupt.");
  append_item(out, "5",
              "The operation was rejected: it requires an additional flag, or another process "
              "holds a lock.");
  append_item(out, "130", "The command was interrupted.");
}

void append_exit_status(std::string& out, const Command& root) {
  out += ".SH EXIT STATUS\n";
  const bool own =
      std::ranges::any_of(root.exit_codes(), [](const auto& one) { return one.first == 0; });
  if (!own) append_shared_exit_status(out);
  for (const Located& located : all_commands(root)) {
    const std::string who = own ? "" : located.words() + ": ";
    for (const auto& [code, meaning] : located.command->exit_codes())
      append_item(out, std::to_string(code), who + meaning);
  }
}

void append_examples(std::string& out, const Command& root) {
  out += ".SH EXAMPLES\n";
  for (const Located& located : all_commands(root)) {
    for (const Example& example : located.command->examples())
      out += ".PP\n" + roff(example.what) + "\n.PP\n.nf\n.RS\n" + roff(example.command) +
             "\n.RE\n.fi\n";
  }
}

/// The other programs of the house.
void append_see_also(std::string& out, const std::string& name) {
  out += ".SH SEE ALSO\n";
  const char* comma = "";
  for (const char* other : {"member", "walctl", "snapctl", "boltctl", "peerbench", "etcdctl"}) {
    if (name == other) continue;
    out += std::string(comma) + ".BR " + other + " (1)";
    comma = ",\n";
  }
  out += "\n";
}

}  // namespace

std::string man_page(const Command& root) {
  const auto all = all_commands(root);
  std::string out =
      ".\\\" Generated from the command definitions; see docs/internals/testing.md.\n.TH " +
      upper(root.name()) + " 1 \"\" \"Truss\" \"User Commands\"\n.SH NAME\n" + root.name() +
      " \\- " + roff(root.summary()) + "\n.SH SYNOPSIS\n";
  for (const Located& located : all) {
    if (!located.command->runs()) continue;
    out += ".B " + roff(synopsis(located)) + "\n.br\n";
  }
  out += ".SH DESCRIPTION\n";
  append_command(out, all.front());
  if (all.size() > 1) out += ".SH COMMANDS\n";
  for (std::size_t i = 1; i < all.size(); ++i) {
    out += ".SS " + roff(all[i].words()) + "\n" + roff(all[i].command->summary()) + "\n";
    append_command(out, all[i]);
  }
  append_exit_status(out, root);
  append_examples(out, root);
  append_see_also(out, root.name());
  return out;
}

std::vector<Document> documents(const Command& root) {
  return {{"man/" + root.name() + ".1", man_page(root)},
          {"completion/" + root.name() + ".bash", bash_completion(root)},
          {"completion/_" + root.name(), zsh_completion(root)},
          {"completion/" + root.name() + ".fish", fish_completion(root)}};
}

}  // namespace truss::tool
