#include "truss/common/process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <exception>
#include <span>

#include "fatal_exit.h"
#include "truss/common/abort_reason.h"
#include "truss/common/crash_log.h"
#include "truss/common/mapped_file.h"
#include "truss/common/visible_text.h"

namespace truss {
namespace {

// What a signal handler may use: no memory is asked for, no lock taken.

struct Signal {
  int number;
  std::string_view name;
};
constexpr Signal kDeadly[] = {{SIGABRT, "SIGABRT"},
                              {SIGSEGV, "SIGSEGV"},
                              {SIGBUS, "SIGBUS"},
                              {SIGFPE, "SIGFPE"},
                              {SIGILL, "SIGILL"}};

/// Where the last line goes; filled in before the handlers are there.
struct Outputs {
  std::array<char[1024], 4> files{};
  std::size_t file_count = 0;
  bool on_stdout = false;
  bool on_stderr = false;
  sockaddr_un journal{};
};
Outputs line_outputs;
std::array<char, 4096> path_to_remove{};

/// Text in a buffer of its own; what is too much is left out.
class Line {
 public:
  Line& operator<<(std::string_view text) {
    for (const char c : text) put(c);
    return *this;
  }
  Line& quoted(std::string_view text) {
    for (const char c : text) {
      if (c == '"' || c == '\\') put('\\');
      put(static_cast<unsigned char>(c) < ' ' ? ' ' : c);
    }
    return *this;
  }
  Line& number(std::int64_t value, int digits) {
    std::array<char, 20> reversed;
    int count = 0;
    for (; value > 0 || count < digits; value /= 10)
      reversed[count++] = static_cast<char>('0' + value % 10);
    while (count > 0) put(reversed[--count]);
    return *this;
  }
  std::string_view text() const { return {text_.data(), size_}; }

 private:
  void put(char c) {
    if (size_ < text_.size()) text_[size_++] = c;
  }
  std::array<char, 1500> text_;
  std::size_t size_ = 0;
};

void add_time(Line& line) {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  const std::chrono::year_month_day day{
      std::chrono::sys_days{std::chrono::days{now.tv_sec / 86400}}};
  const std::int64_t second = now.tv_sec % 86400;
  line.number(static_cast<int>(day.year()), 4) << "-";
  line.number(static_cast<unsigned>(day.month()), 2) << "-";
  line.number(static_cast<unsigned>(day.day()), 2) << "T";
  line.number(second / 3600, 2) << ":";
  line.number(second / 60 % 60, 2) << ":";
  line.number(second % 60, 2) << ".";
  line.number(now.tv_nsec / 1000, 6) << "Z";
}

void send_to_journal(std::string_view line) {
  Line entry;
  entry << "PRIORITY=2\nSYSLOG_IDENTIFIER=member\nMESSAGE=" << line;
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  (void)::sendto(fd, entry.text().data(), entry.text().size(), MSG_NOSIGNAL,
                 reinterpret_cast<const sockaddr*>(&line_outputs.journal),
                 sizeof line_outputs.journal);
  ::close(fd);
}

void write_everywhere(std::string_view line) {
  for (std::size_t i = 0; i < line_outputs.file_count; ++i) {
    const int fd = ::open(line_outputs.files[i], O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    (void)!::write(fd, line.data(), line.size());
    ::close(fd);
  }
  if (line_outputs.on_stdout) (void)!::write(STDOUT_FILENO, line.data(), line.size());
  if (line_outputs.on_stderr) (void)!::write(STDERR_FILENO, line.data(), line.size());
  if (line_outputs.journal.sun_path[0] != '\0') send_to_journal(line);
}

void log_end(std::string_view message, std::string_view signal, std::string_view why) {
  begin_fatal_exit();
  if (path_to_remove[0] != '\0') ::unlink(path_to_remove.data());
  Line line;
  line << "{\"level\":\"fatal\",\"ts\":\"";
  add_time(line);
  line << "\",\"msg\":\"" << message;
  if (!signal.empty()) line << "\",\"signal\":\"" << signal;
  line << "\",\"error\":\"";
  line.quoted(why) << "\"}\n";
  write_everywhere(line.text());
}

void on_fatal(std::string_view why) {
  log_end("the member is exiting after a fatal error", {}, why);
}

/// A read error in a memory-mapped file is a fault of the disk, not a crash.
void exit_if_file_is_unreadable(const siginfo_t& info) {
  if (info.si_signo != SIGBUS || info.si_code != BUS_ADRERR) return;
  std::array<char, 1024> buffer;
  const std::string_view path = file_mapped_at(info.si_addr, buffer);
  if (path.empty()) return;
  Line why;
  why << "cannot read " << path
      << ": the disk reported an error, or the file was truncated; check the disk and restart the "
         "member";
  on_fatal(why.text());
  ::_exit(1);
}

/// The handler is gone already, so that the signal, raised again, kills (and dumps core) where it
/// came when this returns.
void on_deadly_signal(int number, siginfo_t* info, void*) {
  exit_if_file_is_unreadable(*info);
  for (const Signal& signal : kDeadly) {
    if (signal.number == number) log_end("the member crashed", signal.name, abort_reason());
  }
  ::raise(number);
}

[[noreturn]] void on_terminate() {
  if (const std::exception_ptr thrown = std::current_exception()) {
    try {
      std::rethrow_exception(thrown);
    } catch (const std::exception& error) {
      record_abort_reason(std::string("uncaught exception: ") + error.what());
    } catch (...) {
      record_abort_reason("uncaught exception");
    }
  }
  std::abort();
}

void remember(const LogOptions& log) {
  for (const std::string& output : log.outputs) {
    if (output == "stdout") {
      line_outputs.on_stdout = true;
    } else if (output == "stderr" || output == "default") {
      line_outputs.on_stderr = true;
    } else if (output == "systemd/journal") {
      line_outputs.journal.sun_family = AF_UNIX;
      log.journal.copy(line_outputs.journal.sun_path, sizeof line_outputs.journal.sun_path - 1);
    } else if (line_outputs.file_count < line_outputs.files.size() &&
               output.size() < sizeof(char[1024])) {
      output.copy(line_outputs.files[line_outputs.file_count++], output.size());
    }
  }
}

}  // namespace

void log_crashes(const LogOptions& log) {
  remember(log);
  tell_before_end(on_fatal);
  std::set_terminate(on_terminate);
  for (const Signal& deadly : kDeadly) {
    struct sigaction present {};
    sigaction(deadly.number, nullptr, &present);
    if (present.sa_handler != SIG_DFL) continue;  // a sanitizer's, which tells more
    struct sigaction action {};
    action.sa_sigaction = on_deadly_signal;
    action.sa_flags = static_cast<int>(SA_RESETHAND | SA_SIGINFO);
    sigaction(deadly.number, &action, nullptr);
  }
}

void remove_at_crash(const std::string& path) {
  if (path.size() < path_to_remove.size()) path.copy(path_to_remove.data(), path.size());
}

void SystemProcess::fatal(std::string_view why) {
  begin_fatal_exit();
  tell_listener(why);
  std::fprintf(stderr, "fatal: %s\n", visible_text(why).c_str());
  std::fflush(stderr);
  ::_exit(1);
}

std::optional<std::uint64_t> SystemProcess::major_faults() const {
  rusage usage{};
  if (::getrusage(RUSAGE_SELF, &usage) != 0) return std::nullopt;
  return static_cast<std::uint64_t>(usage.ru_majflt);
}

std::optional<ThreadIo> SystemProcess::thread_io() const {
  rusage usage{};
  if (::getrusage(RUSAGE_THREAD, &usage) != 0) return std::nullopt;
  return ThreadIo{static_cast<std::uint64_t>(usage.ru_inblock) * 512,
                  static_cast<std::uint64_t>(usage.ru_nvcsw)};
}

}  // namespace truss
