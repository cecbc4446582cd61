#include "truss/common/log.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>

#include "fatal_exit.h"
#include "log_queue.h"
#include "log_sinks.h"
#include "truss/common/check.h"
#include "truss/common/format.h"
#include "truss/common/json_writer.h"
#include "truss/common/log_outputs.h"
#include "truss/common/text.h"

namespace truss {
namespace {

void write_fields(JsonWriter& json, std::span<const LogField> fields) {
  for (const LogField& field : fields) {
    const double* const number = std::get_if<double>(&field.value);
    if (number != nullptr && !std::isfinite(*number)) {
      json.field(field.key, std::isnan(*number) ? "NaN" : "Inf");
    } else {
      std::visit([&](const auto& value) { json.field(field.key, value); }, field.value);
    }
  }
}

spdlog::level::level_enum to_spdlog(LogLevel level) {
  static constexpr spdlog::level::level_enum kLevels[] = {
      spdlog::level::debug, spdlog::level::info,     spdlog::level::warn,
      spdlog::level::err,   spdlog::level::critical, spdlog::level::off};
  return kLevels[static_cast<std::size_t>(level)];
}

std::string_view zap_name(LogLevel level) {
  static constexpr std::string_view kNames[] = {"debug", "info", "warn", "error", "fatal", "off"};
  return kNames[static_cast<std::size_t>(level)];
}

bool is_stderr(std::string_view output) { return output == "stderr" || output == "default"; }

Result<spdlog::sink_ptr> open_sink(const std::string& output, const LogOptions& options) {
  if (output == "stdout") return std::make_shared<spdlog::sinks::stdout_sink_mt>();
  if (is_stderr(output)) return std::make_shared<spdlog::sinks::stderr_sink_mt>();
  if (output == "systemd/journal") return JournalSink::open(options.journal, options.identifier);
  auto file = LogFileSink::open(output, options.rotation);
  if (!file) return fail("open sink \"" + output + "\"", std::move(file).error());
  return file;
}

std::string utc_now() { return log_time_text(std::chrono::system_clock::now()); }

/// `upkeep/upkeep.cc:31`; of files that lie in `src` itself the library's name and theirs.
std::string caller_text(LogCaller by) {
  std::string_view file = by.file;
  const auto cut = [&file] {
    const std::size_t slash = file.rfind('/');
    const std::string_view last = slash == std::string_view::npos ? file : file.substr(slash + 1);
    file = slash == std::string_view::npos ? std::string_view() : file.substr(0, slash);
    return std::string(last);
  };
  const std::string name = cut();
  std::string folder = cut();
  if (folder == "src") folder = cut();
  return (folder.empty() ? "" : folder + "/") + name + ":" + std::to_string(by.line);
}

std::string json_line(LogLevel level, std::string_view message, std::span<const LogField> fields,
                      LogCaller by) {
  const auto fill = [&](JsonWriter& json) {
    json.field("level", zap_name(level)).field("ts", utc_now()).field("caller", caller_text(by));
    write_fields(json.field("msg", message), fields);
  };
  return json_object(fill, JsonStyle::kLog);
}

/// Escapes control and invisible characters. The message is not quoted, so quotes and backslashes
/// stay as they are.
void append_console_message(std::string& line, std::string_view message) {
  while (true) {
    const std::size_t end = message.find_first_of("\n\"\\");
    append_printable(line, message.substr(0, end));
    if (end == std::string_view::npos) return;
    line += message[end] == '\n' ? ' ' : message[end];
    message.remove_prefix(end + 1);
  }
}

std::string console_line(LogLevel level, std::string_view message, std::span<const LogField> fields,
                         LogCaller by) {
  std::string line =
      utc_now() + '\t' + std::string(zap_name(level)) + '\t' + caller_text(by) + '\t';
  append_console_message(line, message);
  if (fields.empty()) return line;
  const auto fill = [&](JsonWriter& json) { write_fields(json, fields); };
  return line + '\t' + json_object(fill, JsonStyle::kLog);
}

class LineLogger final : public Logger {
 public:
  LineLogger(LogLevel level, LogFormat format, std::vector<spdlog::sink_ptr> sinks)
      : level_(level), format_(format), log_("truss", sinks.begin(), sinks.end()) {
    log_.set_level(to_spdlog(level));
    log_.set_pattern("%v");
    log_.flush_on(spdlog::level::trace);
  }

  bool enabled(LogLevel level) const override { return level >= level_; }

  void write(LogLevel level, std::string_view message, std::span<const LogField> fields,
             LogCaller by) override {
    write_line(level, format(level, message, fields, by));
  }

  std::string format(LogLevel level, std::string_view message, std::span<const LogField> fields,
                     LogCaller by) const {
    return format_ == LogFormat::kJson ? json_line(level, message, fields, by)
                                       : console_line(level, message, fields, by);
  }

  void write_line(LogLevel level, const std::string& line) {
    const LogGate gate;
    if (gate.is_open()) log_.log(to_spdlog(level), spdlog::string_view_t(line.data(), line.size()));
  }

 private:
  LogLevel level_;
  LogFormat format_;
  spdlog::logger log_;
};

/// Formats each line on the calling thread, so that it has the time of the event.
class QueuedLogger final : public Logger {
 public:
  explicit QueuedLogger(const std::shared_ptr<LineLogger>& lines)
      : lines_(lines), queue_(output_to(lines), {}) {}

  bool enabled(LogLevel level) const override { return lines_->enabled(level); }

  void write(LogLevel level, std::string_view message, std::span<const LogField> fields,
             LogCaller by) override {
    queue_.push(level, lines_->format(level, message, fields, by));
  }

 private:
  static LogQueue::Output output_to(const std::shared_ptr<LineLogger>& lines) {
    return {
        [lines](LogLevel level, const std::string& line) { lines->write_line(level, line); },
        [lines](std::uint64_t count) {
          lines->warn("dropped log lines because the log output was stalled", {{"lines", count}});
        }};
  }

  std::shared_ptr<LineLogger> lines_;
  LogQueue queue_;
};

Result<std::unique_ptr<LineLogger>> open_line_logger(const LogOptions& options) {
  std::vector<spdlog::sink_ptr> sinks;
  for (const std::string& output : options.outputs) {
    TRUSS_ASSIGN(sinks.emplace_back(), open_sink(output, options));
  }
  return std::make_unique<LineLogger>(options.level, options.format, std::move(sinks));
}

}  // namespace

bool LogOptions::on_stderr() const {
  return std::any_of(outputs.begin(), outputs.end(), is_stderr);
}

Unexpected fail_as_go(const std::string& what, int sys_errno) {
  std::string why = std::strerror(sys_errno);
  if (!why.empty() && why[0] >= 'A' && why[0] <= 'Z') why[0] = static_cast<char>(why[0] | 0x20);
  return fail(Code::kUnavailable, what + ": " + why, sys_errno);
}

Result<std::unique_ptr<Logger>> open_log(const LogOptions& options) {
  TRUSS_ASSIGN(std::unique_ptr<Logger> logger, open_line_logger(options));
  return logger;
}

Result<std::unique_ptr<Logger>> open_queued_log(const LogOptions& options) {
  TRUSS_ASSIGN(std::shared_ptr<LineLogger> lines, open_line_logger(options));
  return std::make_unique<QueuedLogger>(lines);
}

std::unique_ptr<Logger> make_json_logger(LogLevel level, const std::vector<std::string>& outputs) {
  LogOptions options;
  options.level = level;
  options.outputs = outputs;
  auto log = open_log(options);
  TRUSS_CHECK(log.has_value(), log.error().message);
  return *std::move(log);
}

bool parse_log_level(std::string_view text, LogLevel& level) {
  if (text == "debug") return level = LogLevel::kDebug, true;
  if (text == "info" || text.empty()) return level = LogLevel::kInfo, true;
  if (text == "warn") return level = LogLevel::kWarn, true;
  if (text == "error") return level = LogLevel::kError, true;
  if (text == "fatal" || text == "panic" || text == "dpanic") return level = LogLevel::kFatal, true;
  return false;
}

}  // namespace truss
