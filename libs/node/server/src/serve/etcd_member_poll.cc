#include "serve/etcd_member_poll.h"

#include <algorithm>
#include <utility>

#include "truss/extensions/origin.h"
#include "truss/recovery/peer_poll.h"

namespace truss::server {

std::optional<EtcdPresence> EtcdMemberPoll::result_since(MonoTime since) {
  const auto is_known = [&] { return state_->result && state_->began >= since; };
  std::unique_lock lock(state_->mutex);
  if (!is_known() && !member_.stopping && !std::exchange(state_->is_running, true)) {
    lock.unlock();
    begin();
    lock.lock();
  }
  return is_known() ? state_->result : std::nullopt;
}

/// Any extension request would do, because etcd responds to all of them with status 404.
void EtcdMemberPoll::begin() {
  using Poll = PeerPoll<std::string>;
  const auto is_etcd = [](const Result<std::string>& answer) {
    return !answer && answer.error().code == Code::kNotFound;
  };
  Poll::begin(
      member_.other_members(),
      [&queries = member_.env.queries, cluster = member_.cluster, timeout = member_.poll_timeout()](
          const std::string& url, Poll::Answer answer) {
        queries.call_extension(url, {cluster, kOriginExtension, ""}, timeout, std::move(answer));
      },
      [state = state_, is_etcd,
       began = member_.clock().now()](const std::vector<Result<std::string>>& answers) {
        const std::lock_guard lock(state->mutex);
        state->is_running = false;
        const bool all_responded =
            std::ranges::all_of(answers, [](const auto& answer) { return answer.has_value(); });
        state->result = std::ranges::any_of(answers, is_etcd) ? EtcdPresence::kPresent
                        : all_responded                       ? EtcdPresence::kAbsent
                                                              : EtcdPresence::kUnknown;
        state->began = began;
      },
      is_etcd);
}

}  // namespace truss::server
