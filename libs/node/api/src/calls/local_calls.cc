#include "calls/local_calls.h"

#include "truss/common/check.h"

namespace truss::api {

void LocalCalls::ask(std::string_view path, SharedBytes request, Done done) const {
  const Method* method = methods_.find(path);
  TRUSS_CHECK(method != nullptr && method->unary, path);
  method->unary(
      info_, std::move(request),
      [&watches = context_.watches, done = std::move(done)](Result<SharedBytes> answer) mutable {
        if (!answer) answer.error().code = Code::kUnknown;
        watches.post([done = std::move(done), answer = std::move(answer)]() mutable {
          done(std::move(answer));
        });
      });
}

}  // namespace truss::api
