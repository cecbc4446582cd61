#include "endpoints/request_metrics.h"

namespace truss::api {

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
