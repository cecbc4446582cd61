// The first half of this file reads and validates the flags of the diagnostic log and the audit
// log. The second half, from Fields on, builds the startup line that lists the configuration.

#include <algorithm>
#include <deque>

#include "options/groups.h"
#include "truss/common/log_text.h"
#include "truss/common/spelling.h"
#include "truss/common/version.h"
#include "truss/json/json.h"
#include "truss/server/vocabulary.h"

namespace truss::member {
namespace {

bool is_stream(std::string_view output) { return output == "stderr" || output == "stdout"; }

Result<> check_logger(const Settings& s) {
  const std::string kind = s.text("logger");
  const auto level = server::parse_compat_level(s.text("compat"));
  if (kind == "capnslog") {
    if (!level || *level == server::CompatLevel::k34) return {};
    return refused("--logger=capnslog is removed in v3.5");
  }
  return kind == "zap" ? Result<>() : refused("unknown logger option " + truss::quoted(kind));
}

/// Returns the log outputs without duplicates. `--log-output` is etcd 3.4's older name for the
/// flag, and `default` means stderr.
std::vector<std::string> outputs_of(const Settings& s) {
  const bool old = s.given("log-output") && !s.given("log-outputs");
  std::vector<std::string> out = s.list(old ? "log-output" : "log-outputs");
  std::replace(out.begin(), out.end(), std::string("default"), std::string("stderr"));
  std::sort(out.begin(), out.end());
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out.empty() ? std::vector<std::string>{"stderr"} : out;
}

/// Reads a count from the rotation config. Returns false if the value has another type or range.
template <class Count>
bool read_count(const Json& value, Count& out) {
  std::uint64_t count = out;
  if (!value.read(count) || count > UINT32_MAX) return false;
  out = static_cast<Count>(count);
  return true;
}

Result<LogRotation> read_rotation(const std::string& json) {
  const Json config = Json::parse(json);
  if (!config.is_object()) {
    return refused(
        "improperly formatted log rotation config: --log-rotation-config-json must be a JSON "
        "object");
  }
  LogRotation out;
  std::uint64_t megabytes = 0;
  for (const auto& [name, value] : config.fields()) {
    const std::string key = ascii_lower(name);  // Go ignores the case, as in `MaxSize`.
    const auto invalid = [&](const char* expected) {
      return refused("invalid log rotation config: " + key +
                     " in --log-rotation-config-json must be " + expected);
    };
    if ((key == "maxsize" && !read_count(value, megabytes)) ||
        (key == "maxage" && !read_count(value, out.max_age_days)) ||
        (key == "maxbackups" && !read_count(value, out.max_backups)))
      return invalid("a non-negative integer");
    if ((key == "localtime" && !value.read(out.local_time)) ||
        (key == "compress" && !value.read(out.compress)))
      return invalid("true or false");
  }
  if (megabytes > 0) out.max_size_bytes = megabytes << 20;
  return out;
}

Result<std::optional<LogRotation>> rotation_of(const Settings& s, const LogOptions& log) {
  if (!s.flag("enable-log-rotation")) return std::nullopt;
  const auto files = std::count_if(log.outputs.begin(), log.outputs.end(),
                                   [](const auto& output) { return !is_stream(output); });
  // Several outputs that are all streams are accepted, although there is no file to rotate.
  if (files > 1 || (files == 0 && log.outputs.size() == 1)) {
    return refused(
        "--log-outputs requires a single file path when --log-rotate-config-json is defined");
  }
  if (!s.given("log-rotation-config-json")) return LogRotation{};
  TRUSS_ASSIGN(const LogRotation read, read_rotation(s.text("log-rotation-config-json")));
  return read;
}

Result<LogFormat> format_of(const std::string& name) {
  if (name == "json" || name.empty()) return LogFormat::kJson;
  if (name == "console") return LogFormat::kConsole;
  return refused("unknown log format: " + name + ", supported values json, console");
}

Result<api::AuditLevel> audit_level_of(const std::string& name) {
  if (name == "off") return api::AuditLevel::kOff;
  if (name == "writes") return api::AuditLevel::kWrites;
  if (name == "all") return api::AuditLevel::kAll;
  return refused("--audit-log: invalid value " + truss::quoted(name) + "; use off, writes or all");
}

Result<> set_audit_log(Settings& s, Options& out) {
  TRUSS_ASSIGN(out.api.audit_level, audit_level_of(s.text("audit-log")));
  const std::string file = s.text("audit-log-file");
  if (out.api.audit_level == api::AuditLevel::kOff) {
    if (!s.given("audit-log-file")) return {};
    s.warnings.push_back({"the audit log is off; to enable it, set --audit-log to writes or all",
                          "audit-log-file", file});
    return {};
  }
  if (file.empty() || file == "systemd/journal" ||
      (!is_stream(file) && std::ranges::count(out.log_outputs, file) > 0)) {
    return refused("--audit-log-file: invalid value " + truss::quoted(file) +
                   "; use stdout, stderr or a file that is not in --log-outputs");
  }
  out.audit_log_file = file;
  if (!s.given("log-rotation-config-json")) return {};
  TRUSS_ASSIGN(out.audit_log_rotation, read_rotation(s.text("log-rotation-config-json")));
  return {};
}

constexpr std::int64_t kDefaultQuotaBytes = std::int64_t{2} << 30;

/// The fields of one log line, together with the strings that the fields refer to.
class Fields {
 public:
  Fields& add(std::string_view key, std::string value) {
    texts_.push_back(std::move(value));
    fields_.push_back({key, std::string_view(texts_.back())});
    return *this;
  }
  Fields& add(std::string_view key, Duration value) { return add(key, duration_text(value)); }
  Fields& add(std::string_view key, LogField::Value value) {
    fields_.push_back({key, std::move(value)});
    return *this;
  }
  void log(Logger& logger, std::string_view message) const {
    if (logger.enabled(LogLevel::kInfo))
      logger.write(LogLevel::kInfo, message, fields_, LogCaller::here());
  }

 private:
  std::deque<std::string> texts_;
  std::vector<LogField> fields_;
};

void add_identity(const server::Config& config, Fields& fields) {
  if (config.compat) fields.add("compat", std::string(server::level_name(*config.compat)));
  fields.add("name", config.name)
      .add("data-dir", config.data_dir)
      .add("wal-dir", config.wal_dir)
      .add("force-new-cluster", LogField::Value(config.force_new_cluster));
}

void add_times(const server::Config& config, Fields& fields) {
  fields.add("heartbeat-interval", config.heartbeat_interval)
      .add("election-timeout", config.election_timeout)
      .add("initial-election-tick-advance", LogField::Value(config.initial_election_tick_advance));
  if (config.pre_vote) fields.add("pre-vote", LogField::Value(*config.pre_vote));
  if (config.snapshot_count > 0)
    fields.add("snapshot-count", LogField::Value(config.snapshot_count));
  fields.add("snapshot-catchup-entries", LogField::Value(config.snapshot_catchup_entries))
      .add("max-wals", LogField::Value(std::uint64_t{config.max_wals}))
      .add("max-snapshots", LogField::Value(std::uint64_t{config.max_snapshots}));
}

void add_urls(const Options& options, Fields& fields) {
  const server::Config& config = options.server;
  fields.add("initial-advertise-peer-urls", LogField::Value(config.advertise_peer_urls))
      .add("listen-peer-urls", LogField::Value(options.listen_peer_urls))
      .add("advertise-client-urls", LogField::Value(config.advertise_client_urls))
      .add("listen-client-urls", LogField::Value(options.listen_client_urls))
      .add("listen-client-http-urls", LogField::Value(options.listen_client_http_urls))
      .add("listen-metrics-urls", LogField::Value(options.listen_metrics_urls))
      .add("cors", LogField::Value(options.api.cors))
      .add("host-whitelist", LogField::Value(options.api.host_whitelist))
      .add("initial-cluster", cluster::initial_cluster_text(config.initial_cluster))
      .add("initial-cluster-state", std::string(config.new_cluster ? "new" : "existing"))
      .add("initial-cluster-token", config.initial_cluster_token);
}

void add_limits(const Options& options, Fields& fields) {
  const server::Config& config = options.server;
  const auto quota = config.quota_backend_bytes;
  fields.add("quota-backend-bytes", LogField::Value(quota == 0 ? kDefaultQuotaBytes : quota))
      .add("max-request-bytes", LogField::Value(std::uint64_t{config.max_request_bytes}))
      .add("max-txn-ops", LogField::Value(std::uint64_t{config.max_txn_ops}))
      .add("max-concurrent-streams",
           LogField::Value(std::uint64_t{options.net.max_concurrent_streams}))
      .add("max-learners", LogField::Value(std::uint64_t{config.max_learners}));
}

void add_maintenance(const server::Config& config, Fields& fields) {
  const bool by_revision = config.auto_compaction == server::AutoCompaction::kRevision;
  const std::int64_t retention = config.auto_compaction_retention;
  fields.add("initial-corrupt-check", LogField::Value(config.initial_corrupt_check))
      .add("corrupt-check-time-interval", config.corrupt_check_time)
      .add("auto-compaction-mode", std::string(by_revision ? "revision" : "periodic"))
      .add("auto-compaction-retention",
           by_revision ? std::to_string(retention) : duration_text(Duration(retention)))
      .add("compaction-batch-limit", LogField::Value(std::uint64_t{config.compaction_batch_limit}))
      .add("compaction-sleep-interval", config.compaction_sleep_interval)
      .add("unsafe-no-fsync", LogField::Value(config.unsafe_no_fsync));
  // From 3.6 on, nothing reads the v2 store, regardless of --v2-deprecation.
  const auto level = config.compat.value_or(server::kDefaultLevel);
  if (level >= server::CompatLevel::k36) fields.add("v2-deprecation", std::string("write-only"));
}

}  // namespace

Result<LogOptions> log_options(const Settings& settings) {
  LogOptions out;
  TRUSS_TRY(check_logger(settings));
  const std::string level = settings.flag("debug") ? "debug" : settings.text("log-level");
  if (!parse_log_level(level, out.level)) {
    return refused("unknown log level --log-level=" + level);
  }
  TRUSS_ASSIGN(out.format, format_of(settings.text("log-format")));
  out.outputs = outputs_of(settings);
  TRUSS_ASSIGN(out.rotation, rotation_of(settings, out));
  return out;
}

Result<> set_log(Settings& settings, Options& out) {
  TRUSS_ASSIGN(const LogOptions log, log_options(settings));
  out.log_level = log.level;
  out.log_outputs = log.outputs;
  return set_audit_log(settings, out);
}

void log_configuration(const Options& options, Logger& logger) {
  Fields fields;
  fields.add("truss-version", std::string(release_version()))
      .add("git-sha", std::string(release_commit()));
  add_identity(options.server, fields);
  add_times(options.server, fields);
  add_urls(options, fields);
  add_limits(options, fields);
  add_maintenance(options.server, fields);
  fields.log(logger, "starting an etcd server");
}

}  // namespace truss::member
