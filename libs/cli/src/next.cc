#include "truss/tool/next.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <fstream>

#include "truss/common/file_system.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/piped_input.h"
#include "typed.h"

namespace truss::tool {
namespace {

constexpr std::string_view kNext = "\nnext: ";

bool is_control(char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }

/// Keeps the command on one line, and keeps the terminal from interpreting it. A shell that lacks
/// the `$'...'` form reads a wrong but harmless word, because the quotes inside are escaped too.
std::string escaped_word(const std::string& word) {
  std::string out = "$'";
  for (const char c : word) {
    const bool escaped = is_control(c) || c == '\'' || c == '\\';
    out += escaped ? '\\' : c;
    for (int shift = 6; escaped && shift >= 0; shift -= 3)
      out += static_cast<char>('0' + ((c >> shift) & 7));
  }
  return out + "'";
}

/// Suggestions end up in logs and tickets. A command without its password prompts for it.
std::vector<std::string> without_passwords(const std::vector<std::string>& words) {
  std::vector<std::string> out;
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (words[i] == "--password" || words[i].starts_with("--password=")) {
      i += words[i] == "--password" ? 1 : 0;
      continue;
    }
    const bool is_user = words[i].starts_with("--user=") || (i > 0 && words[i - 1] == "--user");
    out.push_back(is_user ? words[i].substr(0, words[i].find(':')) : words[i]);
  }
  return out;
}

std::string shell_word(const std::string& word) {
  const auto plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("-_./=:,+@%").find(c) != std::string_view::npos;
  };
  if (!word.empty() && std::ranges::all_of(word, plain)) return word;
  if (std::ranges::any_of(word, is_control)) return escaped_word(word);
  std::string out = "'";
  for (const char c : word) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

/// Returns the first flag in `message` that the command accepts and the user did not pass.
std::string named_flag(const std::string& message) {
  const Typed& now = typed();
  for (std::size_t at = message.find("--"); at != std::string::npos;
       at = message.find("--", at + 2)) {
    const std::size_t end = message.find_first_not_of("abcdefghijklmnopqrstuvwxyz-", at);
    const std::string flag = message.substr(at, end - at);
    const bool known = std::ranges::find(now.flags, flag) != now.flags.end();
    if (known && std::ranges::find(now.words, flag) == now.words.end()) return flag;
  }
  return {};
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

/// Returns a command that stops the process named by `held by process 1234 (etcd)` in `message`.
std::string stop_command(const std::string& message) {
  constexpr std::string_view kHolder = "held by process ";
  const std::size_t at = message.find(kHolder);
  if (at == std::string::npos) return {};
  const std::string rest = message.substr(at + kHolder.size());
  const std::string pid = rest.substr(0, rest.find_first_not_of("0123456789"));
  if (pid.empty()) return {};
  const std::string service = service_of(pid);
  return service.empty() ? "kill " + pid : command_line({"systemctl", "stop", service});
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
  for (const std::string& word : words) out += (out.empty() ? "" : " ") + shell_word(word);
  return out;
}

std::string next_line(const std::vector<std::string>& words) {
  return words.empty() ? "" : std::string(kNext) + command_line(words);
}

std::vector<std::string> typed_with(const std::vector<std::string>& more) {
  std::vector<std::string> out = without_passwords(typed().words);
  if (out.empty()) return out;
  // If `more` is an option and its value, it replaces the same option on the typed command line.
  const auto same = more.size() == 2 ? std::ranges::find(out, more.front()) : out.end();
  if (same != out.end()) out.erase(same, std::min(same + 2, out.end()));
  if (more.size() == 2)
    std::erase_if(out, [&](const std::string& word) { return word.starts_with(more[0] + "="); });
  out.insert(out.end(), more.begin(), more.end());
  return out;
}

std::string next_after(const Error& error) {
  const std::size_t position = error.message.find(kNext);
  if (position != std::string::npos) return error.message.substr(position + kNext.size());
  if (error.sys_errno == EACCES && ::geteuid() != 0 && !typed().words.empty())
    return "sudo " + command_line(typed_with({}));
  const ExitCode code = exit_code_of(error);
  if (code != kRefused && code != kCorruptInput) return {};
  const std::string flag = named_flag(error.message);
  return flag.empty() ? "" : command_line(typed_with({flag}));
}

std::string next_line_to_stop(const std::string& message) {
  const std::string stop = stop_command(message);
  return stop.empty() ? "" : std::string(kNext) + stop;
}

std::string next_or_help(const Error& error) {
  const std::string next = next_after(error);
  const ExitCode code = exit_code_of(error);
  return next.empty() && (code == kRefused || code == kCorruptInput) ? typed().help : next;
}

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
