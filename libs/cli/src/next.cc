#include "truss/tool/next.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <optional>

#include "truss/common/file_system.h"
#include "truss/common/join.h"
#include "truss/common/visible_text.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/lock_holder.h"
#include "truss/tool/piped_input.h"
#include "truss/tool/program_names.h"
#include "typed.h"

// Quotes commands for the shell, and derives new commands from the command line that the user typed
// (see typed.h).
namespace truss::tool {
namespace {

/// Appends a typed argument without its password, because suggestions end up in logs and tickets.
/// The suggested command then prompts for the password.
void append_without_password(std::vector<std::string>& out, const TypedPart& part) {
  if (part.option == "--password") return;
  out.insert(out.end(), part.words.begin(), part.words.end());
  if (part.option == "--user") out.back().resize(std::min(out.back().find(':'), out.back().size()));
}

/// Returns the documented name of the option that `word` spells, or an empty string.
std::string option_spelled(const std::string& word) {
  const auto found = typed().accepted.find(word.substr(0, word.find('=')));
  return found == typed().accepted.end() ? "" : found->second;
}

/// Returns sudo with the option that keeps the connection settings of the environment.
std::string sudo_command() {
  std::vector<std::string> kept;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text = *variable;
    if (text.starts_with("ETCDCTL_") || text.starts_with("AWS_"))
      kept.emplace_back(text.substr(0, text.find('=')));
  }
  return kept.empty() ? "sudo" : command_line({"sudo", "--preserve-env=" + join_words(kept, ",")});
}

/// Returns the systemd service of a process: `etcd.service` for the cgroup
/// `0::/system.slice/etcd.service`. The result is empty if the process is not a system service.
std::string service_of(const std::string& pid) {
  std::ifstream in("/proc/" + pid + "/cgroup");
  for (std::string line; std::getline(in, line);) {
    const std::string unit = line.substr(line.rfind('/') + 1);
    if (unit.ends_with(".service") && line.find("/system.slice/") != std::string::npos) return unit;
  }
  return {};
}

bool is_top_of_volume(const std::string& path) {
  struct statx info {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_TYPE, &info) != 0 || !S_ISDIR(info.stx_mode))
    return false;
  return (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0 ||
         ::access(join_path(path, "lost+found").c_str(), F_OK) == 0;
}

bool is_read_only(const std::string& directory) {
  return ::access(directory.c_str(), W_OK) != 0 && errno == EROFS;
}

}  // namespace

Typed& typed() {
  static Typed now;
  return now;
}

std::string command_line(const std::vector<std::string>& words) {
  std::string out;
  for (const std::string& word : words) {
    const bool is_program = out.empty() && words.size() > 1;
    out += (out.empty() ? "" : " ") + shell_word(is_program ? program_names().command(word) : word);
  }
  return out;
}

Suggestion suggest(const std::vector<std::string>& words) {
  return Suggestion(command_line(words));
}

void add_suggestion(Error& error, Suggestion suggestion) {
  if (error.suggestion.empty()) error.suggestion = std::move(suggestion);
}

std::string next_line(const Suggestion& suggestion) {
  return suggestion.empty() ? "" : "\nnext: " + suggestion.command();
}

std::string message_of(const Error& error) { return program_names().in_message(error.message); }

/// Returns the typed command line with `more` added before any `--`, replacing options of that
/// name.
std::vector<std::string> typed_with(const std::vector<std::string>& more) {
  std::vector<std::string> out;
  std::optional<std::size_t> end_of_options;
  for (const TypedPart& part : typed().parts) {
    if (part.option.empty() && part.words.front() == "--" && !end_of_options)
      end_of_options = out.size();
    if (part.option.empty() || std::ranges::count(more, part.option, option_spelled) == 0)
      append_without_password(out, part);
  }
  if (out.empty()) return out;
  out.insert(out.begin() + static_cast<std::ptrdiff_t>(end_of_options.value_or(out.size())),
             more.begin(), more.end());
  return out;
}

Suggestion retry_with(const std::vector<std::string>& more) {
  if (more.empty() || option_spelled(more.front()).empty()) return {};
  const bool tried = std::ranges::count(typed().parts, more, &TypedPart::words) > 0;
  return tried ? Suggestion() : suggest(typed_with(more));
}

std::vector<std::string> with_typed(std::vector<std::string> words, const std::string& names) {
  const std::vector<std::string> wanted = split(names, ',');
  for (const TypedPart& part : typed().parts)
    if (std::ranges::count(wanted, part.option) > 0) append_without_password(words, part);
  return words;
}

std::vector<std::string> with_connection(std::vector<std::string> words) {
  return with_typed(std::move(words),
                    "--cacert,--cert,--key,--insecure-skip-tls-verify,--insecure-transport,--user,"
                    "--dial-timeout,--command-timeout");
}

std::string next_after(const Error& error) {
  if (!error.suggestion.empty()) return error.suggestion.command();
  if (error.sys_errno != EACCES || ::geteuid() == 0 || typed().parts.empty()) return {};
  std::vector<std::string> words = typed_with({});
  words.front() = program_names().under_sudo().command(words.front());
  return sudo_command() + " " + command_line(words);
}

Suggestion suggest_stop(const std::string& path) {
  const std::vector<LockHolder> holders = lock_holders(path);
  if (holders.empty() || holders.front().pid == 0) return {};
  const std::string pid = std::to_string(holders.front().pid);
  const std::string service = service_of(pid);
  return service.empty() ? suggest({"kill", pid}) : suggest({"systemctl", "stop", service});
}

std::string next_or_help(const Error& error) {
  const std::string next = next_after(error);
  const ExitCode code = exit_code_of(error);
  return next.empty() && (code == kRefused || code == kCorruptInput) ? typed().help : next;
}

/// Returns an output path such as `DIR.salvaged`. For the root of a volume, it is `DIR/salvaged`,
/// which stays on that volume. On a read-only volume, it is a name in the working directory.
std::string beside(std::string path, const std::string& ending) {
  if (names_piped_input(path)) path = "input";
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  const bool inside = ending.starts_with('.') && is_top_of_volume(path);
  const std::string out = inside ? join_path(path, ending.substr(1)) : path + ending;
  return is_read_only(parent_path(out)) ? out.substr(out.rfind('/') + 1) : out;
}

std::vector<std::string> copy_in_use_command(const std::string& db) {
  return {"snapctl", "cut", "--in-use", db, db.substr(db.rfind('/') + 1) + ".copy"};
}

}  // namespace truss::tool
