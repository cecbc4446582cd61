#include "truss/tool/command.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <utility>

#include "truss/common/check.h"
#include "truss/common/join.h"

namespace truss::tool {
namespace {

std::string part_of(const std::string& names, bool want_long) {
  for (const std::string& name : split(names, ',')) {
    if (name.starts_with("--")) return want_long ? name.substr(2) : "";
    if (!name.empty() && !want_long) return name.substr(1);
  }
  return {};
}

std::string number_text(auto value) { return value == 0 ? "" : std::to_string(value); }

struct DefaultText {
  std::string operator()(const std::string* to) const { return *to; }
  std::string operator()(const std::uint64_t* to) const { return number_text(*to); }
  std::string operator()(const std::int64_t* to) const { return number_text(*to); }
  std::string operator()(const double* to) const {
    if (*to == 0) return {};
    std::string text = std::to_string(*to);
    text.erase(text.find_last_not_of('0') + 1);
    if (text.ends_with('.')) text.pop_back();
    return text;
  }
  std::string operator()(const auto*) const { return {}; }
};

}  // namespace

std::string Option::long_name() const { return part_of(names, true); }
std::string Option::short_name() const { return part_of(names, false); }

std::vector<std::string> Option::long_names() const {
  return absl::StrSplit(names, ',', [](absl::string_view name) { return name.size() > 2; });
}

Command::Command(std::string name, std::string summary)
    : name_(std::move(name)), summary_(std::move(summary)) {}

Command& Command::describe(std::string text) {
  paragraphs_.push_back(std::move(text));
  return *this;
}

Command& Command::argument(std::string name, std::string help, std::string* to, Hint hint) {
  arguments_.push_back({std::move(name), std::move(help), to, 1, hint});
  return *this;
}

Command& Command::optional_argument(std::string name, std::string help, std::string* to,
                                    Hint hint) {
  arguments_.push_back({std::move(name), std::move(help), to, 0, hint});
  return *this;
}

Command& Command::arguments(std::string name, std::string help, std::vector<std::string>* to,
                            std::size_t at_least, Hint hint) {
  arguments_.push_back({std::move(name), std::move(help), to, at_least, hint});
  return *this;
}

Command& Command::flag(std::string names, std::string help, bool* to) {
  return add({std::move(names), "", std::move(help), to, {}, Hint::kNone, *to ? "true" : ""});
}

Command& Command::option(std::string names, std::string value_name, std::string help, Target to,
                         Hint hint) {
  return add({std::move(names),
              std::move(value_name),
              std::move(help),
              to,
              {},
              hint,
              std::visit(DefaultText(), to)});
}

Command& Command::choice(std::string names, std::string value_name, std::string help,
                         std::string* to, std::vector<std::string> words) {
  return add({std::move(names), std::move(value_name), std::move(help), Target(to),
              std::move(words), Hint::kNone, *to});
}

Command& Command::parsed(std::string names, std::string value_name, std::string help,
                         std::function<Result<>(const std::string&)> parse,
                         std::string default_text) {
  return add({std::move(names),
              std::move(value_name),
              std::move(help),
              std::move(parse),
              {},
              Hint::kNone,
              std::move(default_text)});
}

Command& Command::add(Option option) {
  option.heading = std::exchange(heading_, {});
  options_.push_back(std::move(option));
  return *this;
}

std::vector<Option*> Command::options_named(const std::string& names) {
  std::vector<Option*> out;
  for (const std::string& name : split(names, ',')) {
    const auto found = std::ranges::find_if(options_, [&](const Option& each) {
      return std::ranges::count(each.long_names(), name) > 0;
    });
    TRUSS_CHECK(found != options_.end());
    out.push_back(&*found);
  }
  return out;
}

Command& Command::advanced(const std::string& names) {
  for (Option* each : options_named(names)) each->listed = Listed::kAdvanced;
  return *this;
}

Command& Command::comma_list(const std::string& names) {
  for (Option* each : options_named(names)) each->comma_list = true;
  return *this;
}

Command& Command::alias(std::string name) {
  aliases_.push_back(std::move(name));
  return *this;
}

Command& Command::task(std::string usage, std::string text) {
  first_screen_.push_back({std::move(usage), std::move(text)});
  return *this;
}

Command& Command::remark(std::string text) { return task("", std::move(text)); }

Command& Command::heading(std::string title) {
  heading_ = std::move(title);
  return *this;
}

bool Command::has_option(const std::string& long_name) const {
  return std::ranges::any_of(options_, [&](const Option& o) { return o.long_name() == long_name; });
}

Command& Command::example(std::string what, std::string command) {
  examples_.push_back({std::move(what), std::move(command)});
  return *this;
}

Command& Command::command(std::string name, std::string summary) {
  commands_.push_back(std::make_unique<Command>(std::move(name), std::move(summary)));
  return *commands_.back();
}

Command& Command::run(std::function<int(Console&)> body) {
  body_ = std::move(body);
  return *this;
}

Command& Command::runs_itself() {
  run_elsewhere_ = true;
  return *this;
}

Command& Command::exit_code(int code, std::string meaning) {
  exit_codes_.emplace_back(code, std::move(meaning));
  return *this;
}

}  // namespace truss::tool
