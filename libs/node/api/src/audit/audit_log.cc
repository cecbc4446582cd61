// Each revision that this member proposes appears in one line: `request` for a call, `late_write`
// for a write that was applied after its call had failed, or `lease_expiry`. Otherwise a `gap` line
// names a range of revisions that the log may lack. `covering_` is true between the gaps of the
// start and the stop.

#include "audit/audit_log.h"

#include "audit/audit_fields.h"
#include "codec/wire_peek.h"
#include "truss/common/check.h"
#include "truss/mvcc/store.h"

namespace truss::api {
namespace {

/// A `late_write` line omits a list of keys that is longer than this, because its fields wait in
/// memory. The line of the failed call has the full list.
constexpr std::size_t kLateWriteBytes = 1024;

std::string describe_dropped(const BatchLog::Lines& dropped, WallTime now,
                             std::string_view member) {
  AuditLine line(now, member, "gap");
  line.field("reason", "dropped").field("lines", dropped.count);
  if (dropped.serials.last != 0) {
    line.field("from_revision", dropped.serials.first).field("to_revision", dropped.serials.last);
  }
  return std::string(line.end());
}

}  // namespace

std::shared_ptr<AuditLog> AuditLog::start(server::Server& server, const Options& options,
                                          const Clock& clock) {
  if (options.audit_level == AuditLevel::kOff) return nullptr;
  TRUSS_CHECK(options.audit_output != nullptr, "the audit log has no output");
  auto log = std::make_shared<AuditLog>(server, options, clock);
  log->output_->describe_loss_with(
      [member = log->member_](const BatchLog::Lines& dropped, WallTime now) {
        return describe_dropped(dropped, now, member);
      });
  server.kv().set_change_log(log);
  server.on_ready([log] { log->begin_coverage(); });
  return log;
}

AuditLog::AuditLog(server::Server& server, const Options& options, const Clock& clock)
    : server_(server),
      clock_(clock),
      level_(options.audit_level),
      output_(options.audit_output),
      member_(server::id_text(server.member_id())) {}

/// Writes the `start` gap, which covers all revisions so far: the previous process may have lost
/// its last lines, and its last proposals may have been applied since. `covering_` is set before
/// the revision is read, so that every later revision is covered.
void AuditLog::begin_coverage() {
  covering_ = true;
  const std::int64_t revision = server_.store().current_revision();
  AuditLine line = begin_line("gap");
  line.field("reason", "start").field("to_revision", revision);
  output_->write(line.end(), {1, revision});
}

void AuditLog::stop() {
  if (!covering_.exchange(false)) return;
  AuditLine line = begin_line("gap");
  line.field("reason", "stop").field("from_revision", server_.store().current_revision() + 1);
  write(line, 0);
  output_->flush();
}

void AuditLog::missed(std::int64_t first, std::int64_t last) {
  if (!covering_) return;
  AuditLine line = begin_line("gap");
  line.field("reason", "unattributed").field("from_revision", first).field("to_revision", last);
  output_->write(line.end(), {first, last});
}

void AuditLog::log_call(const FinishedCall& call, const server::Change* change) {
  AuditLine line = begin_line("request");
  add_request_fields(line, call);
  add_request_keys(line, call);
  // Without a change, the line shows the revision (field 3) in the response's header (field 1).
  if (change != nullptr) {
    add_change_fields(line, *change);
  } else if (const std::int64_t seen = peek_number(peek_text(call.response, 1), 3)) {
    line.field("current_revision", seen);
  }
  line.field("result", code_name(call.error != nullptr ? call.error->code : Code::kOk));
  if (call.error != nullptr) {
    line.text("error", ByteView(call.error->message).substr(0, kMaxLoggedName));
  }
  line.field("duration_us", call.took / std::chrono::microseconds(1))
      .field("bytes_in", call.bytes_in)
      .field("bytes_out", call.bytes_out);
  write(line, change != nullptr ? change->revision : 0);
}

void AuditLog::log_stream_message(const FinishedCall& message) {
  AuditLine line = begin_line("stream_message");
  add_request_fields(line, message);
  add_request_keys(line, message);
  write(line.field("bytes_in", message.bytes_in), 0);
}

void AuditLog::log_login(const ViewLogin& login) {
  if (login.result == Code::kOk && level_ != AuditLevel::kAll) return;
  AuditLine line = begin_line("request");
  line.field("operation", "Authenticate")
      .field("via", login.path)
      .text("certificate", login.certificate.substr(0, kMaxLoggedName))
      .text("address", login.address)
      .text("user_agent", login.user_agent.substr(0, kMaxLoggedName))
      .text("target_user", login.user.substr(0, kMaxLoggedName))
      .field("result", code_name(login.result))
      .text("error", login.error.substr(0, kMaxLoggedName));
  write(line, 0);
}

std::string AuditLog::late_write_fields(const FinishedCall& call) {
  AuditLine fields;
  add_request_fields(fields, call);
  const std::size_t without_keys = fields.view().size();
  add_request_keys(fields, call);
  if (fields.view().size() <= without_keys + kLateWriteBytes) return std::string(fields.view());
  return std::string(fields.view().substr(0, without_keys)) + R"(,"truncated":true)";
}

void AuditLog::log_late_write(std::string_view fields, const server::Change& change) {
  AuditLine line = begin_line("late_write");
  line.json().raw(fields);
  add_change_fields(line, change);
  write(line, change.revision);
}

void AuditLog::changed(server::Change change) {
  AuditLine line = begin_line("lease_expiry");
  add_lease_field(line, change.revoked_lease);
  add_change_fields(line, change);
  write(line, change.revision);
}

AuditLine AuditLog::begin_line(std::string_view event) const {
  return {clock_.wall(), member_, event};
}

void AuditLog::write(AuditLine& line, std::int64_t revision) {
  output_->write(line.end(), {revision, revision});
}

}  // namespace truss::api
