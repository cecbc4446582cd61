// The grants of MemoryAccount. A claim that may_grant() declines joins `waiters_`. serve() visits
// them whenever a grant ends, and on a timer, until decide() has an outcome for each.
// While there is a shortage(), serve() also scans the connections for backlogs. drop_backlogs()
// then ends the streams that choose_backlogs() selects.

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <bit>
#include <iterator>
#include <tuple>
#include <utility>

#include "memory/peak_bytes.h"
#include "truss/common/debug_check.h"
#include "truss/net/memory_account.h"

namespace truss::net {
namespace {

/// Nothing reports that memory was freed, so waiting claims are checked this often.
constexpr Duration kClaimRetryInterval = std::chrono::milliseconds(10);
constexpr Duration kBacklogScanInterval = std::chrono::milliseconds(50);
/// A claim is rejected when it has had nothing to wait for during this time.
constexpr Duration kHopelessAfter = std::chrono::seconds(1);
/// When the queue has not moved for this long, slow readers are in the way. The larger of them and
/// the claim is then rejected.
constexpr Duration kSlowReadersAfter = std::chrono::seconds(60);
/// The oldest claim goes first when it has been the oldest for this long.
constexpr Duration kOverdueAfter = std::chrono::seconds(10);

/// Returns the key under which the claim's grant is counted. A connection's small writes have their
/// own, so that they do not wait because of its lists.
std::size_t holder_of(const MemoryAccount::Claim& claim) {
  return claim.purpose == Purpose::kSmallWrite ? ~claim.connection : claim.connection;
}

}  // namespace

/// Collects the backlogs of all sources. The last owner passes them on.
struct MemoryAccount::Scan {
  explicit Scan(std::shared_ptr<MemoryAccount> owner) : account(std::move(owner)) {}
  Scan(const Scan&) = delete;
  Scan& operator=(const Scan&) = delete;
  ~Scan() {
    const Lock lock(account->mutex_);
    if (account->is_stopped_) return;
    account->p_.executor.post([self = account, all = std::move(backlogs)]() mutable {
      self->drop_backlogs(std::move(all));
    });
  }

  const std::shared_ptr<MemoryAccount> account;
  std::mutex mutex;  // guards `backlogs`
  std::vector<Backlog> backlogs;
};

MemoryAccount::Grant& MemoryAccount::Grant::operator=(Grant&& other) noexcept {
  Grant ended(std::move(other));
  std::swap(account_, ended.account_);
  std::swap(share_, ended.share_);
  return *this;
}

MemoryAccount::Grant::~Grant() {
  if (account_ == nullptr) return;
  const Lock lock(account_->mutex_);
  account_->remove_share(share_);
  if (!account_->waiters_.empty()) account_->serve_soon();
}

void MemoryAccount::Grant::allocated(std::size_t bytes) {
  if (account_ == nullptr) return;
  const Lock lock(account_->mutex_);
  account_->remove_share(share_);
  share_.bytes = bytes;
  share_.is_allocated = true;
  account_->add_share(share_);
  account_->unsampled_bytes_ += bytes;
  account_->refresh(0);
}

void MemoryAccount::Grant::keep_for(const std::shared_ptr<const void>& call) && {
  const std::shared_ptr<MemoryAccount> account = std::move(account_);
  if (account == nullptr) return;
  const Lock lock(account->mutex_);
  if (call == nullptr) return account->remove_share(share_);
  account->forget_call(call);
  account->kept_.emplace(call, share_);
}

void MemoryAccount::add_share(const Share& share) {
  if (share.bytes == 0) return;
  if (!share.is_allocated) reserved_bytes_ += share.bytes;
  granted_[static_cast<std::size_t>(share.priority)] += share.bytes;
  granted_by_connection_[share.connection] += share.bytes;
}

void MemoryAccount::remove_share(const Share& share) {
  if (share.bytes == 0) return;
  if (!share.is_allocated) reserved_bytes_ -= share.bytes;
  granted_[static_cast<std::size_t>(share.priority)] -= share.bytes;
  const auto held = granted_by_connection_.find(share.connection);
  TRUSS_DCHECK(held != granted_by_connection_.end() && held->second >= share.bytes,
               "a grant would end twice");
  held->second -= share.bytes;
  if (held->second == 0) granted_by_connection_.erase(held);
}

void MemoryAccount::forget_call(const std::weak_ptr<const void>& call) {
  if (const auto node = kept_.extract(call)) remove_share(node.mapped());
}

MemoryDemand MemoryAccount::demand_of(const Claim& claim) const {
  const auto held = granted_by_connection_.find(holder_of(claim));
  return {claim.purpose, claim.bytes, held == granted_by_connection_.end() ? 0 : held->second};
}

MemoryAccount::Grant MemoryAccount::grant(const Claim& claim, Priority priority) {
  Grant granted;
  granted.account_ = shared_from_this();
  granted.share_ = {claim.bytes, holder_of(claim), priority};
  add_share(granted.share_);
  return granted;
}

std::optional<MemoryAccount::Grant> MemoryAccount::try_claim(const Claim& claim) {
  if (!is_set()) return Grant();
  const Lock lock(mutex_);
  forget_call(claim.gone);  // A call that claims again has sent its previous response.
  refresh(claim.bytes);
  MemoryDemand demand = demand_of(claim);
  demand.is_next = waiters_.empty();
  const MemoryUse now = use();
  if (!may_grant(now, demand)) return std::nullopt;
  return grant(claim, priority_of(now, demand));
}

/// Each waiting claim belongs to a call or a stream that is charged, which bounds their number.
void MemoryAccount::wait(Claim claim, Resume resume) {
  const Lock lock(mutex_);
  if (is_stopped_) return;
  const MonoTime now = p_.clock.now();
  if (waiters_.empty()) moved_at_ = now;
  waiters_.push_back({std::move(claim), std::move(resume), now, now});
  ++counts_.delayed;
  serve_soon();
}

void MemoryAccount::add_backlog_source(BacklogSource source) {
  const Lock lock(mutex_);
  sources_.push_back(std::move(source));
}

void MemoryAccount::stop() {
  Waiters dropped;  // They are destroyed after the lock is released.
  std::vector<BacklogSource> sources;
  const Lock lock(mutex_);
  is_stopped_ = true;
  dropped.swap(waiters_);
  sources.swap(sources_);
}

void MemoryAccount::serve_soon() {
  if (is_stopped_ || std::exchange(is_posted_, true)) return;
  p_.executor.post([self = shared_from_this()] { self->serve(); });
}

/// Orders the waiters by the magnitude of what their connections would hold, and then by arrival.
/// Connections that have stalled before come last. Nothing tells a client that reads from one that
/// will stall, so every other turn begins with the newest streams. A crowd of stalled clients then
/// delays neither a later nor an earlier stream for long. An overdue claim precedes all but
/// small ones, or a large one would never find the memory free of others.
std::vector<MemoryAccount::Waiters::iterator> MemoryAccount::waiters_in_turn(MonoTime now) {
  absl::flat_hash_map<std::size_t, std::uint64_t> held = granted_by_connection_;
  std::vector<std::pair<std::tuple<bool, int, bool, std::ptrdiff_t>, Waiters::iterator>> ranked;
  for (auto waiter = waiters_.begin(); waiter != waiters_.end(); ++waiter) {
    const Claim& claim = waiter->claim;
    const auto magnitude = static_cast<int>(std::bit_width(held[holder_of(claim)] += claim.bytes));
    const bool is_new = claim.purpose == Purpose::kNewStream;
    const std::ptrdiff_t place = std::ssize(ranked);
    const bool goes_first = newest_first_ && claim.purpose >= Purpose::kNewStream;
    ranked.push_back(
        {{waiter->has_stalled, goes_first ? 0 : magnitude, is_new, goes_first ? -place : place},
         waiter});
  }
  if (!waiters_.empty() &&
      now - std::max(waiters_.front().arrived, oldest_left_at_) >= kOverdueAfter) {
    auto& [has_stalled, magnitude, is_new, place] = ranked.front().first;
    has_stalled = false;
    magnitude = std::min(magnitude, static_cast<int>(std::bit_width(limit() / 32)));
  }
  std::ranges::sort(ranked, [](const auto& a, const auto& b) { return a.first < b.first; });
  std::vector<Waiters::iterator> order;
  order.reserve(ranked.size());
  for (const auto& entry : ranked) order.push_back(entry.second);
  return order;
}

void MemoryAccount::serve() {
  std::vector<std::pair<Resume, Result<Grant>>> outcomes;
  Waiters served;
  Lock lock(mutex_);
  is_posted_ = false;
  if (is_stopped_) return;
  const MonoTime now = p_.clock.now();
  now < next_release_ ? sample(now) : release_freed_memory(now);
  waiters_shortage_ = {};
  bool is_next = true;
  for (const Waiters::iterator waiter : waiters_in_turn(now)) {
    auto outcome = decide(*waiter, is_next, now);
    if (!outcome) continue;
    outcomes.emplace_back(std::move(waiter->resume), *std::move(outcome));
    if (waiter == waiters_.begin()) oldest_left_at_ = now;
    served.splice(served.end(), waiters_, waiter);
  }
  if (!outcomes.empty()) newest_first_ = !newest_first_;
  const bool is_due = !is_scanning_ && now >= next_scan_;
  const bool scans = is_due && (!waiters_.empty() || shortage().bytes > 0);
  is_scanning_ = is_scanning_ || scans;
  const std::vector<BacklogSource> sources = scans ? sources_ : std::vector<BacklogSource>();
  if (!waiters_.empty() && !std::exchange(has_timer_, true)) {
    p_.executor.post_at(now + kClaimRetryInterval, [self = shared_from_this()] {
      const Lock locked(self->mutex_);
      self->has_timer_ = false;
      self->serve_soon();
    });
  }
  lock.unlock();
  if (scans) scan(sources);
  for (auto& [resume, outcome] : outcomes) resume(std::move(outcome));
}

/// Returns the outcome for `waiter`, or nullopt if it keeps waiting. It then clears `is_next`,
/// unless waiting is hopeless, and adds to `waiters_shortage_`.
std::optional<Result<MemoryAccount::Grant>> MemoryAccount::decide(Waiter& waiter, bool& is_next,
                                                                  MonoTime now) {
  const Claim& claim = waiter.claim;
  if (now >= claim.deadline || (claim.gone != nullptr && claim.gone->load()))
    return Result<Grant>(fail(Code::kCanceled, "context canceled"));
  MemoryDemand demand = demand_of(claim);
  demand.waited = now - waiter.arrived;
  demand.is_next = is_next;
  const MemoryUse state = use();
  if (may_grant(state, demand)) {
    if (is_next) moved_at_ = now;
    return Result<Grant>(grant(claim, priority_of(state, demand)));
  }
  const bool is_hopeful = demand.is_stream() || may_fit_later(waiter);
  if (is_hopeful) waiter.hopeful_at = now;
  const Duration stuck = now - std::max(moved_at_, waiter.arrived);
  const bool gives_up = now - waiter.hopeful_at >= kHopelessAfter || !state.fits(claim.bytes) ||
                        stuck >= kSlowReadersAfter + kHopelessAfter;
  if (gives_up && !demand.is_stream()) {
    ++counts_.rejected;
    return Result<Grant>(fail(Code::kResourceExhausted, "the memory limit is reached"));
  }
  if (!is_hopeful) return std::nullopt;
  if (std::exchange(is_next, false)) {
    const std::uint64_t target = state.hard_limit / 4 * 3;
    const std::uint64_t total = state.used + peak_bytes(demand);
    if (state.hard_limit != 0 && total > target) {
      waiters_shortage_ = {total - target, demand.held + claim.bytes, stuck >= kSlowReadersAfter,
                           demand.waited};
    }
  }
  return std::nullopt;
}

/// Whether the claim fits next to the lasting memory, and clients hold memory that they will free.
bool MemoryAccount::may_fit_later(const Waiter& waiter) const {
  const MemoryUse state = use();
  const std::uint64_t without_streams = state.used - std::min(state.used, resumable_backlog_);
  const std::uint64_t bytes = peak_bytes(demand_of(waiter.claim));
  if (!state.fits(std::min(base() + open_.all, without_streams) + bytes)) return false;
  return state.fits(state.used + bytes) || state.bulk + state.light > 0 || resumable_backlog_ > 0 ||
         calls_.all > waiter.claim.bytes;
}

Shortage MemoryAccount::shortage() const {
  if (hard_limit_ == 0) return {};
  const MemoryUse state = use();
  const std::uint64_t used = sampled_bytes_;
  if (!state.fits(used)) {
    // Only a client that holds much can be the cause, so smaller ones that read are spared.
    const std::uint64_t target =
        hard_limit_ - std::max(hard_limit_ / 8, memory_reserve(hard_limit_));
    return {std::max(used - target, waiters_shortage_.bytes), hard_limit_ / 16,
            state.is_critical(used) || waiters_shortage_.is_urgent, Duration::max()};
  }
  // A crowd whose input is delayed needs memory as much as a waiting claim does.
  Shortage lacking = waiters_shortage_;
  if (!slowed_.empty() && used > hard_limit_ / 4 * 3)
    lacking.bytes = std::max(lacking.bytes, used - hard_limit_ / 4 * 3);
  if (lacking.bytes > 0) return lacking;
  // An unfinished request holds memory while it waits, so stalled calls must make room in advance.
  if (used > hard_limit_ / 2 && calls_.all > hard_limit_ / 4)
    return {std::min(used - hard_limit_ / 2, calls_.all - hard_limit_ / 4)};
  return {};
}

void MemoryAccount::scan(const std::vector<BacklogSource>& sources) {
  const auto result = std::make_shared<Scan>(shared_from_this());
  for (const BacklogSource& source : sources) {
    source([result](std::vector<Backlog> found) {
      const Lock lock(result->mutex);
      std::ranges::move(found, std::back_inserter(result->backlogs));
    });
  }
}

void MemoryAccount::drop_backlogs(std::vector<Backlog> backlogs) {
  Lock lock(mutex_);
  if (is_stopped_) return;
  const MonoTime now = p_.clock.now();
  is_scanning_ = false;
  next_scan_ = now + kBacklogScanInterval;
  std::uint64_t total = 0;
  resumable_backlog_ = 0;
  for (Backlog& backlog : backlogs) {
    // The gateway holds a large response, and gives its connection only a piece at a time.
    const auto granted = granted_by_connection_.find(connection_of(backlog.address));
    if (backlog.is_connection && granted != granted_by_connection_.end() &&
        names_one_connection(backlog.address)) {
      backlog.bytes = std::max(backlog.bytes, granted->second);
    }
    total += backlog.bytes;
    if (backlog.is_resumable) resumable_backlog_ += backlog.bytes;
  }
  sample(now);
  Shortage lacking = shortage();
  // If the data itself fills the memory, dropping backlogs gains nothing. Only a stalled client
  // whose grant keeps another one waiting must then give way.
  if (total < hard_limit_ / 32) {
    lacking.is_urgent = false;
    std::erase_if(backlogs, [this](const Backlog& backlog) {
      return waiters_shortage_.bytes == 0 ||
             !granted_by_connection_.contains(connection_of(backlog.address));
    });
  }
  // A shortage without waiters is checked again, because its backlogs may not have stalled yet.
  if (lacking.bytes > 0 && total >= hard_limit_ / 32 && waiters_.empty()) {
    p_.executor.post_at(next_scan_, [self = shared_from_this()] {
      const Lock locked(self->mutex_);
      self->serve_soon();
    });
  }
  const std::vector<std::size_t> chosen = choose_backlogs(backlogs, lacking);
  absl::flat_hash_set<std::size_t> stalled;
  for (const std::size_t index : chosen) stalled.insert(connection_of(backlogs[index].address));
  for (Waiter& waiter : waiters_) waiter.has_stalled |= stalled.contains(waiter.claim.connection);
  lock.unlock();
  for (const std::size_t index : chosen) {
    backlogs[index].drop();
    report_rejection("stalled messages", backlogs[index].address, backlogs[index].bytes);
  }
}

}  // namespace truss::net
