// The grants of MemoryAccount. A claim that admit() declines joins the queue of its purpose.
// serve() visits the queues whenever a grant ends, and on a timer, until decide() has an outcome
// for each. While memory is nearly full, serve() also scans the connections for backlogs.
// drop_backlogs() then ends the streams that choose_backlogs() selects.

#include <algorithm>
#include <iterator>
#include <utility>

#include "truss/common/debug_check.h"
#include "truss/net/memory_account.h"

namespace truss::net {
namespace {

/// Nothing reports that memory was freed, so waiting claims are checked this often.
constexpr Duration kClaimRetryInterval = std::chrono::milliseconds(10);
constexpr Duration kBacklogScanInterval = std::chrono::milliseconds(100);
/// A claim is rejected when it has had nothing to wait for during this time.
constexpr Duration kHopelessAfter = std::chrono::seconds(1);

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
  if (account_->counts_.waiting > 0) account_->serve_soon();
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
  *share.total += share.bytes;
  granted_by_connection_[share.connection] += share.bytes;
}

void MemoryAccount::remove_share(const Share& share) {
  if (share.bytes == 0) return;
  if (!share.is_allocated) reserved_bytes_ -= share.bytes;
  *share.total -= share.bytes;
  const auto held = granted_by_connection_.find(share.connection);
  TRUSS_DCHECK(held != granted_by_connection_.end() && held->second >= share.bytes,
               "a grant would end twice");
  held->second -= share.bytes;
  if (held->second == 0) granted_by_connection_.erase(held);
}

void MemoryAccount::forget_call(const std::weak_ptr<const void>& call) {
  if (const auto node = kept_.extract(call)) remove_share(node.mapped());
}

std::uint64_t MemoryAccount::granted_bytes() const {
  std::uint64_t bytes = 0;
  for (const Queue& queue : queues_) bytes += queue.granted.in_turn + queue.granted.passed;
  return bytes;
}

std::optional<MemoryAccount::Grant> MemoryAccount::try_grant(const Claim& claim,
                                                             const MemoryDemand& demand) {
  Granted& granted = queue_of(claim.purpose).granted;
  const Admission admission = admit(thresholds(), allocated() + reserved_bytes_, granted, demand);
  if (admission == Admission::kWait) return std::nullopt;
  Grant grant;
  grant.account_ = shared_from_this();
  grant.share_ = {claim.bytes, claim.connection,
                  admission == Admission::kPass ? &granted.passed : &granted.in_turn};
  add_share(grant.share_);
  return grant;
}

std::optional<MemoryAccount::Grant> MemoryAccount::try_claim(const Claim& claim) {
  if (!is_set()) return Grant();
  const Lock lock(mutex_);
  forget_call(claim.gone);  // A call that claims again has sent its previous response.
  refresh(claim.bytes);
  const bool is_next = queue_of(claim.purpose).waiters.empty();
  return try_grant(claim, {claim.purpose, claim.bytes, claim.may_pass, is_next});
}

/// The order is that of fair queuing: a claim's turn is its size after the current turn, or after
/// its connection's last claim. Equal claims thus keep their order, and none starves.
/// Each waiting claim belongs to a call or a stream that is charged, which bounds their number.
void MemoryAccount::wait(Claim claim, Resume resume) {
  const Lock lock(mutex_);
  if (is_stopped_) return;
  const MonoTime now = p_.clock.now();
  Queue& queue = queue_of(claim.purpose);
  const auto last = std::find_if(
      queue.waiters.rbegin(), queue.waiters.rend(),
      [&](const auto& one) { return one.second.claim.connection == claim.connection; });
  const std::uint64_t turn =
      (last == queue.waiters.rend() ? queue.turn : last->first) + claim.bytes;
  queue.waiters.emplace(turn, Waiter{std::move(claim), std::move(resume), now, now});
  ++counts_.waiting;
  ++counts_.delayed;
  serve_soon();
}

void MemoryAccount::add_backlog_source(BacklogSource source) {
  const Lock lock(mutex_);
  sources_.push_back(std::move(source));
}

void MemoryAccount::stop() {
  decltype(Queue::waiters) dropped;  // They are destroyed after the lock is released.
  std::vector<BacklogSource> sources;
  const Lock lock(mutex_);
  is_stopped_ = true;
  for (Queue& queue : queues_) dropped.merge(queue.waiters);
  counts_.waiting = 0;
  sources.swap(sources_);
}

void MemoryAccount::serve_soon() {
  if (is_stopped_ || std::exchange(is_posted_, true)) return;
  p_.executor.post([self = shared_from_this()] { self->serve(); });
}

/// `is_scheduled` is the member that is set while this timer runs.
void MemoryAccount::serve_at(MonoTime when, bool& is_scheduled) {
  if (std::exchange(is_scheduled, true)) return;
  p_.executor.post_at(when, [self = shared_from_this(), &is_scheduled] {
    const Lock lock(self->mutex_);
    is_scheduled = false;
    self->serve_soon();
  });
}

void MemoryAccount::serve() {
  std::vector<std::pair<Waiter, Result<Grant>>> outcomes;
  Lock lock(mutex_);
  is_posted_ = false;
  if (is_stopped_) return;
  const MonoTime now = p_.clock.now();
  now < next_release_ ? sample(now) : release_freed_memory(now);
  wanted_bytes_ = 0;
  for (Queue& queue : queues_) {
    bool is_next = true;
    for (auto next = queue.waiters.begin(); next != queue.waiters.end();) {
      const auto waiter = next++;
      auto outcome = decide(waiter->second, is_next, now);
      if (!outcome) continue;
      if (is_next && outcome->has_value()) queue.turn = std::max(queue.turn, waiter->first);
      outcomes.emplace_back(std::move(waiter->second), *std::move(outcome));
      queue.waiters.erase(waiter);
    }
  }
  counts_.waiting -= outcomes.size();
  if (counts_.waiting > 0) serve_at(now + kClaimRetryInterval, is_retry_scheduled_);
  const bool scans = now >= next_scan_ && !std::exchange(is_scanning_, true);
  const std::vector<BacklogSource> sources = scans ? sources_ : std::vector<BacklogSource>();
  lock.unlock();
  if (scans) scan(sources);
  for (auto& [waiter, outcome] : outcomes) waiter.resume(std::move(outcome));
}

/// Returns the outcome for `waiter`, or nullopt if it keeps waiting. Unless waiting is hopeless, it
/// then clears `is_next`, and adds to `wanted_bytes_`.
std::optional<Result<MemoryAccount::Grant>> MemoryAccount::decide(Waiter& waiter, bool& is_next,
                                                                  MonoTime now) {
  const Claim& claim = waiter.claim;
  if (now >= claim.deadline || (claim.gone != nullptr && claim.gone->load()))
    return Result<Grant>(fail(Code::kCanceled, "context canceled"));
  const MemoryDemand demand{claim.purpose, claim.bytes, claim.may_pass, is_next,
                            now - waiter.arrived};
  if (auto grant = try_grant(claim, demand)) return Result<Grant>(*std::move(grant));
  const std::uint64_t used = allocated() + reserved_bytes_;
  const std::uint64_t granted = granted_bytes();
  const MemoryOutlook outlook{
      .used = used,
      .granted = granted,
      .lasting = std::min(base() + open_.all, used - std::min(used, resumable_backlog_)),
      .is_draining = granted > 0 || resumable_backlog_ > 0 || calls_.all > claim.bytes};
  if (may_fit_later(thresholds(), outlook, demand)) {
    waiter.hopeful_at = now;
    wanted_bytes_ += claim.bytes;
    is_next = false;
  } else if (now - waiter.hopeful_at >= kHopelessAfter || claim.bytes > thresholds().full) {
    ++counts_.rejected;
    return Result<Grant>(fail(Code::kResourceExhausted, "the memory limit is reached"));
  }
  return std::nullopt;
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
  std::uint64_t total = 0, uploads = 0;
  resumable_backlog_ = 0;
  for (Backlog& backlog : backlogs) {
    // The gateway holds a large response, and gives its connection only a piece at a time.
    const auto granted = granted_by_connection_.find(connection_of(backlog.address));
    if (backlog.is_connection && granted != granted_by_connection_.end() &&
        names_one_connection(backlog.address)) {
      backlog.bytes = std::max(backlog.bytes, granted->second);
    }
    total += backlog.bytes;
    if (backlog.is_upload) {
      uploads += backlog.bytes;
      backlog.is_resumable = false;  // A request on a watch stream gets as much time as any other.
    }
    if (backlog.is_resumable) resumable_backlog_ += backlog.bytes;
  }
  sample(now);
  const std::uint64_t held = open_.all + calls_.all;
  const Holdings largest{sampled_bytes_, granted_bytes() - reserved_bytes_, held, held};
  const Holdings calls{largest.used, largest.granted, calls_.all};
  const std::uint64_t lacking = shortage(thresholds(), largest, wanted_bytes_, total);
  const std::uint64_t for_calls = shortage_for_calls(thresholds(), calls, uploads);
  if (lacking == 0 && for_calls == 0) return;
  serve_at(next_scan_, is_scan_scheduled_);  // Further backlogs may have stalled by then.
  auto chosen = choose_backlogs(thresholds(), sampled_bytes_, backlogs, lacking);
  if (chosen.empty()) {
    std::erase_if(backlogs, [](const Backlog& backlog) { return !backlog.is_upload; });
    chosen = choose_backlogs(thresholds(), sampled_bytes_, backlogs, for_calls);
  }
  lock.unlock();
  for (const std::size_t index : chosen) {
    backlogs[index].drop();
    report_rejection("stalled messages", backlogs[index].address, backlogs[index].bytes);
  }
}

}  // namespace truss::net
