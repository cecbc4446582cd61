#pragma once

#include <absl/functional/any_invocable.h>

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/common/spelling.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {

/// Asks every member the same question, all at the same time, each at its URLs one after the other
/// until one gives an answer. `done` gets the answers in the order of the members, the last URL's
/// error where none gave one; it runs on a thread of whoever answers, maybe inside the call, and
/// must only post. Thread: any, under its lock.
template <class T>
class PeerPoll final : public std::enable_shared_from_this<PeerPoll<T>> {
 public:
  using Answer = absl::AnyInvocable<void(Result<T>)>;
  using Question = std::function<void(const std::string& url, Answer)>;
  using Done = absl::AnyInvocable<void(std::vector<Result<T>>)>;

  static void begin(std::vector<Member> members, Question question, Done done) {
    if (members.empty()) return done({});
    const auto poll =
        std::make_shared<PeerPoll>(std::move(members), std::move(question), std::move(done));
    for (std::size_t i = 0; i < poll->members_.size(); ++i) poll->ask(i, 0);
  }

  PeerPoll(std::vector<Member> members, Question question, Done done)
      : members_(std::move(members)),
        question_(std::move(question)),
        done_(std::move(done)),
        answers_(members_.size(), fail(Code::kUnavailable, "the member has no peer URL")),
        open_(members_.size()) {}

 private:
  void ask(std::size_t member, std::size_t url) {
    const auto& urls = members_[member].peer_urls;
    if (url == urls.size()) return settle();
    const std::string where = tidy_url(urls[url]);
    question_(where, [self = this->shared_from_this(), member, url](Result<T> answer) {
      const bool again = !answer && answer.error().code != Code::kCanceled;
      {
        std::lock_guard lock(self->mutex_);
        self->answers_[member] = std::move(answer);
      }
      again ? self->ask(member, url + 1) : self->settle();
    });
  }

  void settle() {
    {
      std::lock_guard lock(mutex_);
      if (--open_ > 0) return;
    }
    done_(std::move(answers_));
  }

  const std::vector<Member> members_;
  const Question question_;
  Done done_;
  std::mutex mutex_;
  std::vector<Result<T>> answers_;
  std::size_t open_;
};

/// The response of one member to a poll.
template <class T>
struct MemberAnswer {
  raft::NodeId member;
  Result<T> answer;
};

/// Like PeerPoll::begin(), but each response comes with the ID of its member.
template <class T>
void poll_members(const std::vector<Member>& members, typename PeerPoll<T>::Question question,
                  absl::AnyInvocable<void(std::vector<MemberAnswer<T>>)> done) {
  auto add_ids = [members, done = std::move(done)](std::vector<Result<T>> answers) mutable {
    std::vector<MemberAnswer<T>> all;
    for (std::size_t i = 0; i < answers.size(); ++i) {
      all.push_back({members[i].id, std::move(answers[i])});
    }
    done(std::move(all));
  };
  PeerPoll<T>::begin(members, std::move(question), std::move(add_ids));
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
