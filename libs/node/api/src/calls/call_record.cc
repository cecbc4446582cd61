#include "calls/call_record.h"

#include "audit/audit_log.h"

namespace truss::api {

CallRecord::CallRecord(const Method& method, const CallInfo& info, SharedBytes request,
                       std::size_t bytes_in, MonoTime start)
    : method_(method),
      on_behalf_of_(info.method != &method ? info.method : nullptr),
      request_(std::move(request)),
      bytes_in_(bytes_in),
      summary_(summarize(method.profile, request_.view())),
      start_(start),
      audit_(info.audit != nullptr && info.audit->covers(method, summary_.kind) ? info.audit
                                                                                : nullptr),
      caller_(info.caller) {}

FinishedCall CallRecord::finished(const Result<SharedBytes>& answer, MonoTime now) const {
  const ByteView response = answer ? answer->view() : ByteView();
  return {.method = method_,
          .caller = caller_,
          .user = cost_.user,
          .request = request_.view(),
          .kind = summary_.kind,
          .response = response,
          .error = answer ? nullptr : &answer.error(),
          .took = now - start_,
          .bytes_in = bytes_in_,
          .bytes_out = response.size(),
          .on_behalf_of = on_behalf_of_};
}

void CallRecord::close(const FinishedCall& call) {
  const bool may_be_kept = call.error != nullptr && call.kind != RequestKind::kRead;
  if (audit_ != nullptr) {
    const std::lock_guard lock(mutex_);
    audit_->log_call(call, change_ ? &*change_ : nullptr);
    // A failed write may still be applied later, so changed() needs the fields for its line.
    if (may_be_kept && !change_) late_fields_ = AuditLog::late_write_fields(call);
  }
  if (may_be_kept && (audit_ != nullptr || needs_outcome())) {
    // The server keeps this record alive, so copy the names and release the client's headers.
    const std::lock_guard lock(mutex_);
    caller_ = Caller::copy_of(caller_.address, caller_.certificate, caller_.user_agent);
  }
  request_ = SharedBytes();
}

server::ClientNames CallRecord::client() const {
  const std::lock_guard lock(mutex_);
  return {std::string(caller_.address), std::string(caller_.certificate.substr(0, kMaxLoggedName)),
          std::string(caller_.user_agent.substr(0, kMaxLoggedName))};
}

// If the call has already failed, its line lacks the revision, so the write gets a line of its own.
void CallRecord::changed(server::Change change) {
  const std::lock_guard lock(mutex_);
  if (!late_fields_.empty()) return audit_->log_late_write(late_fields_, change);
  change_ = std::move(change);
}

}  // namespace truss::api
