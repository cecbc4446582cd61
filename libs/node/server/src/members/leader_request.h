#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "members/this_member.h"
#include "requests/once_callback.h"
#include "truss/common/spelling.h"
#include "truss/server/errors.h"

namespace truss::server {

/// A question that only the leader can answer: asked here while this member leads, otherwise at the
/// leader's peer URLs one after the other; again after 50 ms, maybe of another leader, until the
/// request time-out is over.
///
/// Lives on: the executor given; begin() may be called from any thread.
template <class T>
class LeaderRequest final : public std::enable_shared_from_this<LeaderRequest<T>> {
 public:
  using Callback = absl::AnyInvocable<void(Result<T>)>;
  struct Question {
    std::function<void(Callback)> here;
    std::function<void(const std::string& url, Duration timeout, Callback)> there;
    /// The error to give the client for a refusal; nullopt: try again.
    std::function<std::optional<Error>(const Error&)> final_here;
    std::function<std::optional<Error>(const Error&)> final_there;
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
    if (member_.clock().now() >= deadline_) return give_up();
    had_leader_ = true;
    if (member_.status.is_leader) return question_.here(answer_to(question_.final_here, {}));
    auto urls = leader_urls();
    for (std::string& url : urls) url = tidy_url(url);
    had_leader_ = !urls.empty();
    if (!had_leader_) return again(member_.config.election_timeout);
    ask(std::move(urls));
  }

  /// Empty while there is no leader, or it isn't in the membership (yet).
  std::vector<std::string> leader_urls() const {
    const raft::NodeId leader(member_.status.leader.load());
    const auto list = member_.members();
    const auto it = std::find_if(list->begin(), list->end(),
                                 [leader](const Member& m) { return m.id == leader; });
    return it == list->end() ? std::vector<std::string>{} : it->peer_urls;
  }

  /// Asks the first of `urls`; the others if that fails.
  void ask(std::vector<std::string> urls) {
    if (urls.empty()) return again(kPause);
    const std::string url = urls.front();
    urls.erase(urls.begin());
    question_.there(url, std::max(deadline_ - member_.clock().now(), Duration(1)),
                    answer_to(question_.final_there, std::move(urls)));
  }

  Callback answer_to(const std::function<std::optional<Error>(const Error&)>& verdict,
                     std::vector<std::string> others) {
    return [self = this->shared_from_this(), &verdict,
            others = std::move(others)](Result<T> answer) mutable {
      Executor& executor = self->executor_;
      executor.post([self = std::move(self), &verdict, others = std::move(others),
                     answer = std::move(answer)]() mutable {
        if (answer) return self->done_(std::move(answer));
        if (auto error = verdict(answer.error())) {
          return self->done_(Unexpected(*std::move(error)));
        }
        self->ask(std::move(others));
      });
    };
  }

  void again(Duration pause) {
    const MonoTime when = std::min(member_.clock().now() + pause, deadline_);
    executor_.post_at(when, [self = this->shared_from_this()] { self->round(); });
  }

  void give_up() { done_(Unexpected(had_leader_ ? errors::timeout() : errors::no_leader())); }

  const ThisMember& member_;
  Executor& executor_;
  const Question question_;
  OnceCallback<T> done_;
  const MonoTime deadline_;
  bool had_leader_ = true;
};

}  // namespace truss::server
