#include "calls/local_calls.h"

#include "calls/call_record.h"
#include "calls/rejection_log.h"
#include "truss/common/check.h"

namespace truss::api {
namespace {

/// Gives a local write log lines of its own, because one Lock call can create several revisions.
/// The record replaces the caller's origin, so it passes on the outcome if that origin needs it.
class LocalRecord final : public CallRecord {
 public:
  LocalRecord(const Method& method, const CallInfo& info, const SharedBytes& request, MonoTime now)
      : CallRecord(method, info, request, request.size(), now) {
    const auto& origin = info.requester.origin;
    if (origin != nullptr && origin->needs_outcome()) caller_origin_ = origin;
  }

  bool needs_outcome() const override {
    return caller_origin_ != nullptr && caller_origin_->needs_outcome();
  }
  void changed(server::Change change) override {
    if (caller_origin_ != nullptr) caller_origin_->changed(change);
    CallRecord::changed(std::move(change));
  }
  void may_be_in_snapshot() override {
    if (caller_origin_ != nullptr) caller_origin_->may_be_in_snapshot();
  }

 private:
  std::shared_ptr<server::RequestOrigin> caller_origin_;
};

void call_recorded(const Context& context, const Method& method, CallInfo info, SharedBytes request,
                   Done done) {
  CallCost* const outer_cost = info.cost;
  auto record = std::make_shared<LocalRecord>(method, info, request, context.clock.now());
  CallRecord::attach(record, info);
  method.unary(info, std::move(request),
               [record = std::move(record), outer_cost, &context,
                done = std::move(done)](Result<SharedBytes> answer) mutable {
                 if (outer_cost != nullptr) {
                   outer_cost->user = record->cost().user;
                   outer_cost->keys_scanned += record->cost().keys_scanned;
                   outer_cost->throttled += record->cost().throttled;
                   outer_cost->work += record->work(context.clock.now());
                 }
                 const FinishedCall finished = record->finished(answer, context.clock.now());
                 log_if_denied_write(context, finished);
                 record->close(finished);
                 done(std::move(answer));
               });
}

}  // namespace

void LocalCalls::ask(std::string_view path, SharedBytes request, Done done) const {
  const Method* method = methods_.find(path);
  TRUSS_CHECK(method != nullptr && method->unary, path);
  Done deliver = [&watches = context_.watches,
                  done = std::move(done)](Result<SharedBytes> answer) mutable {
    watches.post([done = std::move(done), answer = std::move(answer)]() mutable {
      done(std::move(answer));
    });
  };
  if (summarize(method->profile, request.view()).kind == RequestKind::kRead) {
    return method->unary(info_, std::move(request), std::move(deliver));
  }
  call_recorded(context_, *method, info_, std::move(request), std::move(deliver));
}

}  // namespace truss::api
