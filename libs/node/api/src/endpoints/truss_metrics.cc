#include "endpoints/truss_metrics.h"

#include <algorithm>

#include "truss/common/memory_meter.h"
#include "truss/common/metrics_text.h"
#include "truss/common/text.h"
#include "truss/common/version.h"
#include "truss/server/config.h"
#include "truss/server/maintenance.h"

namespace truss::api {
namespace {

/// Prometheus rejects the whole scrape if a label is not valid UTF-8.
std::string utf8_label(const std::string& bytes) {
  if (valid_utf8(bytes)) return bytes;
  std::string out;
  append_printable(out, bytes);
  return out;
}

void add_member_info(MetricsText& out, const server::Server& server) {
  out.gauge("truss_member_info",
            "Always 1. The labels identify the member, its cluster and the Truss release.", 1,
            {{"cluster_id", server::id_text(server.cluster_id())},
             {"member_id", server::id_text(server.member_id())},
             {"member_name", utf8_label(server.config().name)},
             {"truss_version", release_version()}});
}

void add_active_alarms(MetricsText& out, const std::vector<server::AlarmMember>& alarms) {
  using enum server::AlarmType;
  for (const server::AlarmType type : {kCorrupt, kNoSpace}) {
    const bool active = std::ranges::count(alarms, type, &server::AlarmMember::alarm) > 0;
    out.gauge("truss_alarm_active", "1 if an alarm of this type is active for any member.", active,
              {{"type", type == kNoSpace ? "NOSPACE" : "CORRUPT"}});
  }
}

void add_corruption(MetricsText& out, const server::Counters& c) {
  out.counter("truss_db_corrupt_pages_total",
              "Number of corrupt database pages found. A page that stays corrupt is counted again "
              "in each scrub pass.",
              static_cast<double>(c.db_corrupt_pages));
  out.counter("truss_db_scrub_bytes_total",
              "Number of database bytes that the background scrub has verified.",
              static_cast<double>(c.db_scrub_bytes));
  out.counter("truss_db_scrub_passes_total",
              "Number of times that the background scrub has verified the whole database.",
              static_cast<double>(c.db_scrub_passes));
}

void add_repairs(MetricsText& out, const server::Counters& c) {
  constexpr std::string_view kName = "truss_storage_repairs_total";
  constexpr std::string_view kHelp = "Number of automatic repairs of this member's corrupt files.";
  out.counter(kName, kHelp, static_cast<double>(c.database_repairs), {{"file", "database"}});
  out.counter(kName, kHelp, static_cast<double>(c.wal_repairs), {{"file", "wal"}});
  out.counter("truss_storage_repair_fetched_bytes_total",
              "Number of bytes that this member fetched from its peers for repairs.",
              static_cast<double>(c.repair_fetched_bytes));
  out.gauge("truss_storage_last_repair_timestamp_seconds",
            "Unix time of the last automatic repair of this member's files, or 0 if there was "
            "none. A restart does not reset it.",
            static_cast<double>(c.last_repair_unix_seconds));
}

void add_divergence(MetricsText& out, const server::Counters& c) {
  out.gauge("truss_lost_commit_members",
            "Number of members that are known to hold committed writes which the cluster has lost.",
            static_cast<double>(c.lost_commit_holders));
  for (const server::DivergingKeys& d : c.diverging_keys) {
    out.gauge(
        "truss_diverging_keys",
        "Number of keys for which member 'server_id' stores different data than the majority. "
        "'server_id' 0 counts keys on which no majority agrees. Reported only by the leader.",
        static_cast<double>(d.keys), {{"server_id", server::id_text(d.member)}});
  }
}

void add_admission(MetricsText& out, const Context& context) {
  server::AdmissionStats stats = context.server.kv().write_admission_stats();
  stats += context.read_admission.stats();
  out.gauge("truss_admission_queued_requests",
            "Number of client requests that are waiting for their fair share.",
            static_cast<double>(stats.queued));
  out.counter("truss_admission_throttled_requests_total",
              "Number of client requests that have waited for their fair share.",
              static_cast<double>(stats.throttled));
  out.counter("truss_admission_throttled_seconds_total",
              "Total time that client requests have waited for their fair share.",
              std::chrono::duration<double>(stats.throttled_time).count());
  out.counter("truss_admission_rejected_requests_total",
              "Number of client requests that were rejected because their client's queue was full.",
              static_cast<double>(stats.rejected));
}

void add_certificate(MetricsText& out, const net::LoadedCertificate& certificate) {
  const std::string file = utf8_label(certificate.file);
  const std::string subject = utf8_label(certificate.subject);
  const auto add = [&](std::string_view name, std::string_view help, net::CertificateTime time) {
    out.gauge(name, help, static_cast<double>(time.time_since_epoch().count()),
              {{"file", file},
               {"serial", certificate.serial},
               {"subject", subject},
               {"use", certificate.use}});
  };
  add("truss_certificate_expiry_timestamp_seconds",
      "Unix time at which a loaded certificate expires.", certificate.not_after);
  add("truss_certificate_start_timestamp_seconds",
      "Unix time from which a loaded certificate is valid.", certificate.not_before);
}

void add_serving_state(MetricsText& out, server::ServingState current) {
  using enum server::ServingState;
  for (const server::ServingState state : {kServing, kDegraded, kNotServing}) {
    out.gauge("truss_serving_state",
              "1 for the member's current state. A 'degraded' member has a local fault but keeps "
              "its clients. A 'not_serving' member turns them away.",
              state == current ? 1 : 0, {{"state", server::state_name(state)}});
  }
}

void add_local_faults(MetricsText& out, const std::vector<server::ActiveFault>& active) {
  for (const server::Fault fault : server::kFaults) {
    const auto found = std::ranges::find(active, fault, &server::ActiveFault::fault);
    out.gauge("truss_local_fault",
              "0 if the member does not have this fault, 1 if the fault keeps it from leading "
              "well, and 2 if the fault keeps it from serving clients.",
              found == active.end() ? 0 : static_cast<int>(found->condition),
              {{"fault", server::fault_name(fault)}});
  }
}

void add_disk_state(MetricsText& out, const server::Status& status) {
  out.gauge("truss_disk_full", "1 if only the disk reserve is left, so that puts are rejected.",
            status.disk_space == server::DiskSpace::kFull ? 1 : 0);
  out.gauge("truss_disk_low", "1 if the disk is nearly full or full.",
            status.disk_space == server::DiskSpace::kAmple ? 0 : 1);
  out.gauge("truss_disk_reserve_bytes", "Size of the disk reserve. 0 if the reserve is disabled.",
            static_cast<double>(status.disk_reserve_bytes));
}

/// Adds the serving state, its causes, and the disk space.
void add_serving(MetricsText& out, const server::Status& status, const server::Config& config) {
  add_serving_state(out, status.serving.state);
  add_local_faults(out, status.serving.faults);
  add_disk_state(out, status);
  // Without a reserve, the member does not measure its disks, and 0 would look like a full disk.
  if (config.disk_reserve_bytes == 0) return;
  out.gauge("truss_disk_free_bytes",
            "Free space on the fuller of the WAL and database disks, excluding the reserve.",
            static_cast<double>(status.disk_free_bytes));
}

}  // namespace

void add_truss_metrics(MetricsText& out, const Context& context, const server::Status& status,
                       const server::Counters& counters) {
  add_member_info(out, context.server);
  add_serving(out, status, context.server.config());
  add_active_alarms(out, context.server.maintenance().alarms());
  add_corruption(out, counters);
  add_repairs(out, counters);
  add_divergence(out, counters);
  add_admission(out, context);
  out.gauge("truss_raft_queued_bytes",
            "Bytes of raft entries in memory. They grow up to a limit while the WAL or the apply "
            "loop is behind.",
            static_cast<double>(counters.raft_queued_bytes));
  if (!context.options.certificates) return;
  for (const auto& certificate : context.options.certificates()) add_certificate(out, certificate);
}

void add_memory_limit(MetricsText& out, const Context& context) {
  const net::MemoryAccount::Counts counts = context.memory->counts();
  out.gauge("truss_memory_limit_bytes", "The memory limit in bytes, or 0 if there is none.",
            static_cast<double>(context.memory->refresh_limit()));
  out.gauge("truss_memory_used_bytes",
            "Memory that counts toward the limit, in bytes. Mapped files do not count.",
            static_cast<double>(anonymous_memory() + context.memory->kernel_bytes()));
  out.gauge("truss_memory_waiting_requests",
            "Number of large requests and watch streams that are waiting for memory.",
            static_cast<double>(counts.waiting));
  out.counter(
      "truss_memory_delayed_requests_total",
      "Total number of times that a large request or a watch stream had to wait for memory.",
      static_cast<double>(counts.delayed));
  out.counter(
      "truss_memory_rejections_total",
      "Total number of requests, streams and connections that were rejected for lack of memory.",
      static_cast<double>(counts.rejected));
}

void add_request_log_metrics(MetricsText& out, const Dispatcher& dispatcher) {
  const auto add_slow = [&](RequestKind kind, std::string_view type) {
    out.counter("truss_slow_requests_total",
                "Total number of unary requests that exceeded --warning-unary-request-duration.",
                static_cast<double>(dispatcher.slow_calls().slow_calls(kind)), {{"type", type}});
  };
  add_slow(RequestKind::kLease, "lease");
  add_slow(RequestKind::kOther, "other");
  add_slow(RequestKind::kRead, "read");
  add_slow(RequestKind::kWrite, "write");
  const AuditLog* const audit = dispatcher.audit();
  const BatchLog::Counts counts = audit != nullptr ? audit->counts() : BatchLog::Counts();
  out.counter("truss_audit_log_lines_total",
              "Total number of audit log lines, including the dropped ones.",
              static_cast<double>(counts.lines));
  out.counter("truss_audit_log_dropped_lines_total",
              "Total number of audit log lines that were dropped because the output was slow or "
              "failed.",
              static_cast<double>(counts.dropped));
}

}  // namespace truss::api
