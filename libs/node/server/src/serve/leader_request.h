#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "requests/once_callback.h"
#include "state/this_member.h"
#include "truss/common/spelling.h"
#include "truss/server/errors.h"

namespace truss::server {

/// A request that only the leader can serve. It is served locally while this member leads, and is
/// otherwise sent to each of the leader's peer URLs in turn. A failed round is retried after 50 ms,
/// possibly with another leader, until the request timeout has passed.
///
/// Lives on: the executor given; begin() may be called from any thread.
template <class T>
class LeaderRequest final : public std::enable_shared_from_this<LeaderRequest<T>> {
 public:
  using Callback = absl::AnyInvocable<void(Result<T>)>;
  struct Question {
    std::function<void(Callback)> here;  ///< serves the request on this member
    /// Sends the request to a peer URL of the leader.
    std::function<void(const std::string& url, Duration timeout, Callback)> there;
    /// These map an error of `here` or `there` to the client's error, or to nullopt for a retry.
    std::function<std::optional<Error>(const Error&)> final_here;
    std::function<std::optional<Error>(const Error&)> final_there;
    /// Whether the request may be repeated while an earlier attempt has no response. Otherwise a
    /// leader that has stopped responding delays it for the whole request timeout.
    bool repeatable = false;
    Requester requester;
  };

  static void begin(const ThisMember& member, Executor& executor, Question question,
                    Callback done) {
    const auto request =
        std::make_shared<LeaderRequest>(member, executor, std::move(question), std::move(done));
    executor.post([request] { request->round(); });
  }

  LeaderRequest(const ThisMember& member, Executor& executor, Question question, Callback done)
      : member_(member),
        executor_(executor),
        question_(std::move(question)),
        done_(std::move(done)),
        deadline_(member.clock().now() + member.config.request_timeout()) {}

 private:
  static constexpr Duration kPause = std::chrono::milliseconds(50);

  void round() {
    if (over_) return;
    const MonoTime now = member_.clock().now();
    if (now >= deadline_) return give_up();
    if (question_.requester.has_left(now)) {
      return finish(Unexpected(errors::abandoned(question_.requester, now)));
    }
    ++round_;
    executor_.cancel(std::exchange(watchdog_, TimerId::kNone));
    had_leader_ = true;
    if (member_.status.is_leader) return question_.here(answer_to(question_.final_here, {}));
    auto urls = leader_urls();
    for (std::string& url : urls) url = tidy_url(url);
    had_leader_ = !urls.empty();
    if (!had_leader_) return again();
    if (question_.repeatable) watch(member_.status.leader, now + member_.config.election_timeout);
    ask(std::move(urls));
  }

  /// Polls the leader's ID, and starts another round when `leader` is replaced, or at `limit`.
  void watch(std::uint64_t leader, MonoTime limit) {
    const MonoTime next = member_.clock().now() + member_.config.heartbeat_interval;
    watchdog_ = executor_.post_at(next, [self = this->shared_from_this(), leader, limit] {
      self->watchdog_ = TimerId::kNone;
      const bool same = self->member_.status.leader == leader;
      same && self->member_.clock().now() < limit ? self->watch(leader, limit) : self->round();
    });
  }

  /// Returns no URLs while there is no leader, or while the leader is not in the member list.
  std::vector<std::string> leader_urls() const {
    const raft::NodeId leader(member_.status.leader.load());
    const auto list = member_.members();
    const auto it = std::find_if(list->begin(), list->end(),
                                 [leader](const Member& m) { return m.id == leader; });
    return it == list->end() ? std::vector<std::string>{} : it->peer_urls;
  }

  /// Sends the request to the first of `urls`, and to the remaining ones if that fails.
  void ask(std::vector<std::string> urls) {
    if (urls.empty()) return again();
    const std::string url = urls.front();
    urls.erase(urls.begin());
    question_.there(url, std::max(deadline_ - member_.clock().now(), Duration(1)),
                    answer_to(question_.final_there, std::move(urls)));
  }

  /// Returns the callback for one attempt. An error that `verdict` does not consider final moves on
  /// to the URLs in `others`. An error from an earlier round is ignored, but a success is not.
  Callback answer_to(const std::function<std::optional<Error>(const Error&)>& verdict,
                     std::vector<std::string> others) {
    return [self = this->shared_from_this(), &verdict, round = round_,
            others = std::move(others)](Result<T> answer) mutable {
      Executor& executor = self->executor_;
      executor.post([self = std::move(self), &verdict, round, others = std::move(others),
                     answer = std::move(answer)]() mutable {
        if (answer) return self->finish(std::move(answer));
        if (self->over_ || round != self->round_) return;
        if (auto error = verdict(answer.error())) {
          return self->finish(Unexpected(*std::move(error)));
        }
        self->ask(std::move(others));
      });
    };
  }

  void again() {
    executor_.cancel(std::exchange(watchdog_, TimerId::kNone));
    const MonoTime when = std::min(member_.clock().now() + kPause, deadline_);
    executor_.post_at(when, [self = this->shared_from_this()] { self->round(); });
  }

  void give_up() { finish(Unexpected(had_leader_ ? errors::timeout() : errors::no_leader())); }

  void finish(Result<T> answer) {
    if (std::exchange(over_, true)) return;
    executor_.cancel(std::exchange(watchdog_, TimerId::kNone));
    done_(std::move(answer));
  }

  const ThisMember& member_;
  Executor& executor_;
  const Question question_;
  OnceCallback<T> done_;
  const MonoTime deadline_;
  bool had_leader_ = true;  ///< the last round knew a leader; decides the error at the deadline
  bool over_ = false;       ///< `done_` has been called
  int round_ = 0;
  TimerId watchdog_ = TimerId::kNone;
};

}  // namespace truss::server
