#include "truss/client/error_kind.h"

#include <string_view>
#include <utility>

namespace truss::client {

ErrorKind kind_of(const Error& error) {
  using enum ErrorKind;
  static constexpr std::pair<std::string_view, ErrorKind> kTexts[] = {
      {"authentication is not enabled", kAuthNotEnabled},
      {"user name is empty", kNoUser},
      {"invalid auth token", kStaleToken},
      {"revision of auth store is old", kStaleToken},
      {"permission denied", kPermissionDenied},
      {"user name not found", kUserOrRoleNotFound},
      {"role name not found", kUserOrRoleNotFound},
      {"required revision has been compacted", kCompacted},
      {"required revision is a future revision", kFutureRevision},
      {"request is too large", kTooLarge},
      {"too many operations in txn request", kTooLarge},
      {"no leader", kNoLeader},
      {"request timed out", kTimedOut},
      {"rpc not supported for learner", kUnsupportedByLearner},
      {"member not found", kMemberNotFound},
      {"can only promote a learner member", kMemberNotLearner},
      {"Peer URLs already exists", kPeerUrlsExist},
      {"re-configuration failed due to not enough started members", kTooFewStartedMembers},
      {"too many learner members in cluster", kTooManyLearners},
      {"lease already exists", kLeaseExists},
  };
  const std::string_view message = error.message;
  for (const auto& [text, kind] : kTexts) {
    if (!message.ends_with(text)) continue;
    // Some of etcd's services pass on the error of an inner package with that package's prefix.
    const std::string_view before = message.substr(0, message.size() - text.size());
    if (before.ends_with("etcdserver: ") || before.ends_with("auth: ") ||
        before.ends_with("mvcc: "))
      return kind;
  }
  // gRPC's own limit ends its message with the sizes.
  const bool oversized =
      error.code == Code::kResourceExhausted && message.find(" larger than max") != message.npos;
  return oversized ? kTooLarge : kOther;
}

bool is_transport_error(const Error& error) {
  return error.code == Code::kUnavailable && !error.message.starts_with("etcdserver: ");
}

}  // namespace truss::client
