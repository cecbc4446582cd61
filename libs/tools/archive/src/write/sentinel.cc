#include "write/sentinel.h"

#include "format/crypto.h"
#include "truss/common/message.h"

// The sentinel observes an unused election. Unlike a watch, this call is never resumed by a proxy
// or the client, so it ends at every restore. While it is open, all responses are from one history.
namespace truss::archive {
namespace {

constexpr Duration kRejectionWait = std::chrono::milliseconds(20);

std::string observe_request() {
  return encode_proto("truss-archiver-sentinel-" + to_hex(random_bytes(8)), kSingleField);
}

}  // namespace

Sentinel::Sentinel(const Clock& clock, client::Client& member)
    : call_(clock, member, "/v3electionpb.Election/Observe", observe_request()) {}

// Any status can be a refusal. For example, etcd's proxy does not pass on the user's token for this
// call, so the member ends it with OK, which the proxy reports as an unknown error.
bool Sentinel::is_refused() {
  call_.wait(kRejectionWait);
  const auto status = call_.status();
  return status && status->code != Code::kUnavailable;
}

Result<> Sentinel::check(MonoTime arrived) const {
  const auto ended = call_.ended_at();
  if (!ended || arrived < *ended) return {};
  const std::string reason = call_.status()->message;
  return fail(Code::kUnavailable, "the connection to the member was interrupted" +
                                      (reason.empty() ? "" : ": " + reason));
}

}  // namespace truss::archive
