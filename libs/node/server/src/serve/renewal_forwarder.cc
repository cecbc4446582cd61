#include "serve/renewal_forwarder.h"

#include <algorithm>
#include <iterator>

/// Forwards lease renewals to the leader. They wait in a queue, which send_waiting() empties in
/// batches. A renewal is sent as a single request in etcd's protocol if it is the only one, if the
/// leader has recently rejected a batch, or if it is undecided, which means that the leader
/// responded to its batch without its result. `singles_` and `batches_` count the requests in
/// flight.
namespace truss::server {
namespace {

/// A batch follows the previous one after this long for each batch in flight. The batches to a
/// distant leader are then spread over the round trip, and need few connections.
constexpr Duration kBatchSpacing = std::chrono::milliseconds(2);
/// A rejection may have come from a proxy, so batches are tried again after this time.
constexpr Duration kRetryBatchesAfter = std::chrono::seconds(10);

/// Errors: kUnimplemented if the leader runs etcd, which takes no batches. Any other error
/// calls for another attempt.
Result<RenewalBatch> read_batch_response(const Result<std::string>& body, std::size_t count) {
  const Code code = body ? Code::kOk : body.error().code;
  if (code == Code::kUnavailable || code == Code::kCanceled) return Unexpected(body.error());
  if (body && body->empty()) return Unexpected(errors::leader_changed());
  auto ttls = body ? decode_renewal_batch(*body) : std::nullopt;
  if (ttls && ttls->size() == count) return *std::move(ttls);
  return fail(Code::kUnimplemented, "the leader does not renew leases in batches");
}

}  // namespace

void RenewalForwarder::renew(std::int64_t id, TtlCallback done) {
  const MonoTime deadline = member_.clock().now() + member_.config.request_timeout();
  p_.executor.post(
      [this,
       renewal = Renewal{id, deadline, OnceCallback<std::int64_t>(std::move(done))}]() mutable {
        waiting_.push_back(std::move(renewal));
        send_soon();
      });
}

/// The renewals that are already queued on the executor join the same batch.
void RenewalForwarder::send_soon() {
  if (std::exchange(send_posted_, true)) return;
  p_.executor.post([this] {
    send_posted_ = false;
    send_waiting();
  });
}

void RenewalForwarder::send_waiting() {
  const MonoTime now = member_.clock().now();
  p_.executor.cancel(std::exchange(timer_, TimerId::kNone));
  fail_expired(undecided_, now);
  fail_expired(waiting_, now);
  while (!undecided_.empty() && singles_ < kMaxSingles) send_single(undecided_);
  if (member_.status.term == rejected_in_term_ && now < rejected_until_) {
    while (!waiting_.empty() && singles_ < kMaxSingles) send_single(waiting_);
    return;
  }
  // A lone renewal gains nothing from a batch, and would lose a round trip to a rejection.
  if (waiting_.size() == 1 && singles_ + batches_ == 0) send_single(waiting_);
  while (!waiting_.empty() && batches_ < kMaxBatches) {
    if (const MonoTime due = last_batch_at_ + batches_ * kBatchSpacing; now < due) {
      timer_ = p_.executor.post_at(due, [this] {
        timer_ = TimerId::kNone;
        send_waiting();
      });
      return;
    }
    last_batch_at_ = now;
    send_batch();
  }
}

void RenewalForwarder::fail_expired(std::deque<Renewal>& queue, MonoTime now) const {
  for (; !queue.empty() && queue.front().deadline <= now; queue.pop_front()) {
    queue.front().done(
        Unexpected(member_.status.leader == 0 ? errors::no_leader() : errors::timeout()));
  }
}

void RenewalForwarder::send_single(std::deque<Renewal>& queue) {
  Renewal renewal = std::move(queue.front());
  queue.pop_front();
  ++singles_;
  p_.renew_one(renewal.id,
               [this, done = std::move(renewal.done)](Result<std::int64_t> ttl) mutable {
                 // A request that is dropped at shutdown ends on another thread, and may outlive
                 // this object.
                 if (ttl || ttl.error() != errors::stopped()) {
                   --singles_;
                   send_soon();
                 }
                 done(std::move(ttl));
               });
}

void RenewalForwarder::send_batch() {
  std::vector<Renewal> renewals;
  RenewalBatch ids;
  for (; !waiting_.empty() && ids.size() < kMaxRenewalsPerBatch; waiting_.pop_front()) {
    ids.push_back(waiting_.front().id);
    renewals.push_back(std::move(waiting_.front()));
  }
  using Ask = LeaderRequest<RenewalBatch>;
  Ask::Question question;
  question.here = [this, ids](Ask::Callback respond) { p_.renew_here(ids, std::move(respond)); };
  question.there = [this, ids](const std::string& url, Duration timeout, Ask::Callback respond) {
    member_.env.queries.call_extension(
        url, {member_.cluster, kRenewalsExtension, encode_renewal_batch(ids)}, timeout,
        [count = ids.size(),
         respond = std::move(respond)](const Result<std::string>& body) mutable {
          respond(read_batch_response(body, count));
        });
  };
  question.final_here = question.final_there = [](const Error& error) {
    return error.code == Code::kUnimplemented ? std::optional(error) : std::nullopt;
  };
  question.repeatable = true;
  ++batches_;
  Ask::begin(member_, p_.executor, std::move(question),
             [this, term = member_.status.term.load(),
              renewals = std::move(renewals)](const Result<RenewalBatch>& ttls) mutable {
               // At shutdown, the destructors of the renewals report the same error.
               if (ttls || ttls.error() != errors::stopped()) {
                 finish_batch(std::move(renewals), ttls, term);
               }
             });
}

void RenewalForwarder::finish_batch(std::vector<Renewal> renewals, const Result<RenewalBatch>& ttls,
                                    std::uint64_t term) {
  --batches_;
  send_soon();
  if (!ttls && ttls.error().code == Code::kUnimplemented) {
    rejected_in_term_ = term;
    rejected_until_ = member_.clock().now() + kRetryBatchesAfter;
    std::move(renewals.rbegin(), renewals.rend(), std::front_inserter(waiting_));
    return;
  }
  for (std::size_t i = 0; i < renewals.size(); ++i) {
    if (ttls && (*ttls)[i] <= kRenewalUndecided) {
      undecided_.push_back(std::move(renewals[i]));
    } else {
      renewals[i].done(ttls.transform([i](const RenewalBatch& all) { return all[i]; }));
    }
  }
}

void RenewalForwarder::stop() {
  waiting_.clear();
  undecided_.clear();
}

}  // namespace truss::server
