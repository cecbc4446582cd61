#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "audit/audit_line.h"
#include "calls/finished_call.h"
#include "truss/api/api.h"
#include "truss/server/request_origin.h"

namespace truss::api {

/// Writes the audit log; see docs/guides/audit-log.md.
///
/// Invariant: a revision that this member has proposed is in the field `revision` of exactly one
/// line, or within the range of a `gap` line, which names revisions that the log may lack. No other
/// member logs that revision.
///
/// Thread: any. Only stop() waits for the output.
class AuditLog final : public server::ChangeLog {
 public:
  /// Returns null if the audit log is off. The server shares the log. `clock` must outlive both.
  static std::shared_ptr<AuditLog> start(server::Server& server, const Options& options,
                                         const Clock& clock);
  AuditLog(server::Server& server, const Options& options, const Clock& clock);

  bool covers(const Method& method, RequestKind kind) const {
    return level_ == AuditLevel::kAll || method.profile.is_mutating || kind == RequestKind::kWrite;
  }
  /// `change` is null unless the call has created a revision.
  void log_call(const FinishedCall& call, const server::Change* change);
  /// Logs one request on a stream that carries many, which has no result of its own.
  void log_stream_message(const FinishedCall& message);
  /// Logs an accepted login only at the level `all`, because each refresh of a page repeats it.
  void log_login(const ViewLogin& login);

  /// Returns what log_late_write() needs of a failed call, in a few KiB at most.
  static std::string late_write_fields(const FinishedCall& call);
  /// Logs a write that was applied after its call had failed.
  void log_late_write(std::string_view fields, const server::Change& change);

  /// Logs that later revisions are not covered, and flushes the output. Idempotent.
  void stop();

  BatchLog::Counts counts() const { return output_->counts(); }

  server::ClientNames client() const override { return {}; }
  /// Logs the deletions of an expired lease.
  void changed(server::Change change) override;
  void missed(std::int64_t first, std::int64_t last) override;

 private:
  void begin_coverage();
  AuditLine begin_line(std::string_view event) const;
  void write(AuditLine& line, std::int64_t revision);

  server::Server& server_;
  const Clock& clock_;
  const AuditLevel level_;
  const std::shared_ptr<BatchLog> output_;
  const std::string member_;
  std::atomic<bool> covering_{false};  // between the gaps of the start and the stop
};

}  // namespace truss::api
