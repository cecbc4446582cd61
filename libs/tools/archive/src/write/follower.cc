#include "write/follower.h"

#include "format/crypto.h"

namespace truss::archive {
namespace {

/// Members, users and roles are looked at this seldom. It is also how often an idle cluster gets a
/// segment, which shows that the archive is up to date.
constexpr std::uint64_t kTicksPerLook = 12;
constexpr Duration kBatchTime = std::chrono::milliseconds(50);
constexpr Duration kPatienceAtStop = std::chrono::seconds(5);

}  // namespace

Follower::Follower(Context& context, ArchiverState& state, Source& source, Feed& feed)
    : context_(context),
      state_(state),
      source_(source),
      feed_(feed),
      writer_(*state.writer),
      leases_(context.host.clock, source, writer_, context.options.every / 4),
      fetch_(context, source, feed, writer_, state.bases, state.next_hash) {}

Result<> Follower::run() {
  TRUSS_TRY(look_at_settings());
  if (const Time since = writer_.last().time; since != Time())
    writer_.note(Tag::kAway, since.time_since_epoch().count());
  auto followed = follow();
  // If the cluster has just died, these are the revisions that matter most.
  if (!followed && followed.error().code != Code::kDataLoss && !out_of_step_)
    (void)take_changes(context_.now() + kPatienceAtStop);
  if (!out_of_step_ && writer_.head().revision > writer_.last().revision)
    TRUSS_TRY(store_segment());
  return followed;
}

Result<> Follower::follow() {
  // A tenth of the time is left for the way into the store.
  const Duration period = context_.options.every / 10 * 9;
  for (MonoTime next_tick = context_.now(); !context_.options.stop();) {
    if (fetch_.step() || context_.now() >= next_tick) {
      next_tick = context_.now() + period;
      TRUSS_TRY(tick(false));
    }
    const Duration patience = std::min(kBatchTime, next_tick - context_.now());
    if (Inbox* download = fetch_.download()) {
      download->wait(patience);
    } else {
      feed_.wait(patience);
    }
    TRUSS_TRY(take_changes(context_.now() + period / 4));
  }
  return tick(true);
}

Result<> Follower::take_changes(MonoTime until) {
  do {
    TRUSS_ASSIGN(const auto change, feed_.next());
    if (!change) break;
    writer_.stamp(change->seen);
    for (const std::int64_t lease : change->leases) leases_.on_named(lease);
    TRUSS_TRY(writer_.add(*change));
    if (writer_.full()) TRUSS_TRY(store_segment());
  } while (context_.now() < until);
  return {};
}

Result<> Follower::tick(bool last) {
  TRUSS_ASSIGN(const bool keeping_up,
               catch_up(last ? kPatienceAtStop : context_.options.every / 20));
  // Not while behind: today's leases would stand among yesterday's revisions.
  if (keeping_up) TRUSS_TRY(look_at_leases());
  if (last || !writer_.empty()) TRUSS_TRY(store_segment());
  if (last) return {};
  fetch_.on_stored();
  return ++ticks_ % kTicksPerLook == 0 ? look_at_settings() : Result<>();
}

Result<bool> Follower::catch_up(Duration patience) {
  const Time asked = time_now(context_.host.clock);
  TRUSS_ASSIGN(const Position position, source_.position());
  TRUSS_TRY(feed_.check_unbroken());
  Head& head = writer_.head();
  if (position.cluster_id != head.cluster_id)
    return fail(Code::kDataLoss, "the cluster was replaced: it has another id");
  head.raft_term = position.raft_term;
  head.raft_index = position.applied_index;
  return reach({position.revision, asked, context_.now()}, patience);
}

Result<bool> Follower::reach(const Barrier& newest, Duration patience) {
  Head& head = writer_.head();
  while (head.revision < newest.revision && context_.now() < newest.set + patience) {
    feed_.wait(std::chrono::milliseconds(2));
    TRUSS_TRY(take_changes(newest.set + patience));
  }
  const bool reached = head.revision >= newest.revision;
  if (reached || !barrier_) barrier_ = newest;
  if (head.revision < barrier_->revision)
    return feed_.check_moving(barrier_->set).map([] { return false; });
  head.time = barrier_->time;
  barrier_ = reached ? std::nullopt : std::optional(newest);
  return true;
}

Result<> Follower::look_at_leases() {
  TRUSS_ASSIGN(const auto ids, source_.lease_ids());
  TRUSS_TRY(feed_.check_unbroken());
  leases_.on_listed(ids, writer_.head().time);
  return {};
}

Result<> Follower::look_at_settings() {
  TRUSS_ASSIGN(const std::string access, source_.access());
  TRUSS_ASSIGN(const std::string members, source_.members());
  TRUSS_TRY(feed_.check_unbroken());
  writer_.head().access = short_digest(context_.options.key, access);
  writer_.note(Tag::kMembers, members);
  return {};
}

Result<> Follower::store_segment() {
  out_of_step_ = true;
  TRUSS_ASSIGN(const std::string bytes, writer_.close());
  for (bool again = false;; again = true) {
    auto stored = put_object(context_.store, writer_.last().id.name(), bytes);
    if (stored && again) context_.say("the store takes segments again");
    if (stored) break;
    const Error& error = stored.error();
    if (error.code == Code::kAlreadyExists) return fail("another archiver writes here too", error);
    if (context_.options.stop() || (!state_.has_stored && needs_operator(error))) return stored;
    context_.complain(error.message + "; trying again");
    fetch_.give_up_download();
    context_.pause_before_retry();
  }
  out_of_step_ = false;
  state_.has_stored = true;
  return {};
}

}  // namespace truss::archive
