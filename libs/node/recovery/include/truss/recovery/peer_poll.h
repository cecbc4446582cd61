#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/spelling.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// Asks all members the same question concurrently. A member's URLs are tried in order until one
/// responds. `done` receives the answers in the order of the members, with the last URL's error for
/// a member that gave none. It runs on a thread that delivers an answer, possibly inside the call,
/// and must only post. Thread: any.
template <class T>
class PeerPoll final : public std::enable_shared_from_this<PeerPoll<T>> {
 public:
  using Answer = absl::AnyInvocable<void(Result<T>)>;
  using Question = std::function<void(const std::string& url, Answer)>;
  using Done = absl::AnyInvocable<void(std::vector<Result<T>>)>;
  /// Whether the other members' answers cannot change the caller's decision after this one.
  using Decisive = std::function<bool(const Result<T>&)>;

  /// The poll ends at the first answer that is `decisive`, and the members that are still being
  /// asked get the error kCanceled. `question` may then still be running after `done`.
  static void begin(std::vector<Member> members, Question question, Done done,
                    Decisive decisive = nullptr) {
    if (members.empty()) return done({});
    const auto poll = std::make_shared<PeerPoll>(std::move(members), std::move(question),
                                                 std::move(done), std::move(decisive));
    for (std::size_t i = 0; i < poll->members_.size(); ++i) poll->ask(i, 0);
  }

  PeerPoll(std::vector<Member> members, Question question, Done done, Decisive decisive)
      : members_(std::move(members)),
        question_(std::move(question)),
        decisive_(std::move(decisive)),
        done_(std::move(done)),
        answers_(members_.size(), fail(Code::kCanceled, "another member has decided the poll")),
        open_(members_.size()) {}

 private:
  void ask(std::size_t member, std::size_t url) {
    const auto& urls = members_[member].peer_urls;
    if (urls.empty()) return settle(member, fail(Code::kUnavailable, "the member has no peer URL"));
    const bool is_last = url + 1 == urls.size();
    question_(tidy_url(urls[url]),
              [self = this->shared_from_this(), member, url, is_last](Result<T> answer) {
                if (answer || is_last || answer.error().code == Code::kCanceled) {
                  return self->settle(member, std::move(answer));
                }
                if (self->is_open()) self->ask(member, url + 1);
              });
  }

  bool is_open() {
    const std::lock_guard lock(mutex_);
    return open_ > 0;
  }

  void settle(std::size_t member, Result<T> answer) {
    {
      const std::lock_guard lock(mutex_);
      if (open_ == 0) return;
      open_ = decisive_ && decisive_(answer) ? 0 : open_ - 1;
      answers_[member] = std::move(answer);
      if (open_ > 0) return;
    }
    std::exchange(done_, nullptr)(std::move(answers_));
  }

  const std::vector<Member> members_;
  const Question question_;
  const Decisive decisive_;
  Done done_;
  std::mutex mutex_;
  std::vector<Result<T>> answers_;
  std::size_t open_;  ///< the members whose answers are awaited
};

/// Returns the targets for a poll that asks all `urls` concurrently.
inline std::vector<Member> one_target_per_url(const std::vector<std::string>& urls) {
  std::vector<Member> targets;
  targets.reserve(urls.size());
  for (const std::string& url : urls) targets.push_back({.id = raft::kNoNode, .peer_urls = {url}});
  return targets;
}

/// The response of one member to a poll.
template <class T>
struct MemberAnswer {
  raft::NodeId member;
  Result<T> answer;
};

/// Like PeerPoll::begin(), but each response comes with the ID of its member.
template <class T>
void poll_members(const std::vector<Member>& members, typename PeerPoll<T>::Question question,
                  absl::AnyInvocable<void(std::vector<MemberAnswer<T>>)> done,
                  typename PeerPoll<T>::Decisive decisive = nullptr) {
  auto add_ids = [members, done = std::move(done)](std::vector<Result<T>> answers) mutable {
    std::vector<MemberAnswer<T>> all;
    for (std::size_t i = 0; i < answers.size(); ++i) {
      all.push_back({members[i].id, std::move(answers[i])});
    }
    done(std::move(all));
  };
  PeerPoll<T>::begin(members, std::move(question), std::move(add_ids), std::move(decisive));
}

/// Returns a callback for one call from any thread, which passes its result to `step` on
/// `executor`.
template <class Step>
auto continue_on(Executor& executor, Step step) {
  return [&executor, step = std::move(step)](auto result) mutable {
    executor.post(
        [next = std::move(step), value = std::move(result)]() mutable { next(std::move(value)); });
  };
}

}  // namespace truss::recovery
