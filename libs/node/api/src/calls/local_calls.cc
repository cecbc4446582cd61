#include "calls/local_calls.h"

#include "calls/call_record.h"
#include "truss/common/check.h"

namespace truss::api {
namespace {

/// Gives a local call an audit line of its own, because one Lock call can create several revisions.
void call_audited(const Method& method, CallInfo info, SharedBytes request, const Clock& clock,
                  Done done) {
  CallCost* const outer_cost = info.cost;
  auto record = std::make_shared<CallRecord>(method, info, request, request.size(), clock.now());
  CallRecord::attach(record, info);
  method.unary(info, std::move(request),
               [record = std::move(record), outer_cost, &clock,
                done = std::move(done)](Result<SharedBytes> answer) mutable {
                 if (outer_cost != nullptr) outer_cost->user = record->cost().user;
                 record->close(record->finished(answer, clock.now()));
                 done(std::move(answer));
               });
}

}  // namespace

void LocalCalls::ask(std::string_view path, SharedBytes request, Done done) const {
  const Method* method = methods_.find(path);
  TRUSS_CHECK(method != nullptr && method->unary, path);
  Done deliver = [&watches = context_.watches,
                  done = std::move(done)](Result<SharedBytes> answer) mutable {
    if (!answer) answer.error().code = Code::kUnknown;
    watches.post([done = std::move(done), answer = std::move(answer)]() mutable {
      done(std::move(answer));
    });
  };
  if (info_.audit == nullptr ||
      summarize(method->profile, request.view()).kind == RequestKind::kRead) {
    return method->unary(info_, std::move(request), std::move(deliver));
  }
  call_audited(*method, info_, std::move(request), context_.clock, std::move(deliver));
}

}  // namespace truss::api
