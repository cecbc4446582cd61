#include "services/watch_memory.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "truss/api/api.h"

namespace truss::api {
namespace {

/// With or without a memory limit, the streams that wait for their clients divide these totals.
/// Idle streams hold nothing, so they take no share.
constexpr std::size_t kAllQueuedWatchBytes = 256 << 20;
constexpr std::size_t kAllUnsentWatchBytes = 32 << 20;
constexpr std::size_t kMaxUnsentWatchBytes = 1 << 20;
constexpr std::size_t kMaxBurstBytes = 1u << 30;
/// The name of smaller events would not be much smaller than their encoding.
constexpr std::size_t kMinNamedEventBytes = 1 << 10;
/// A client is known to read once it has taken more than a usual flow-control window.
constexpr std::uint64_t kReadingAfterBytes = 256 << 10;
/// Once this many streams wait for their clients, a replay may be only kFirstReplayWindow ahead of
/// a new client, and later a fraction of what the client has taken.
constexpr std::ptrdiff_t kManyBacklogged = 4;
constexpr std::uint64_t kFirstReplayWindow = 2 * kUnsentWhenShort;
constexpr std::uint64_t kTakenPerReplayWindow = 4;
/// A replay holds its events, and then their encoding.
constexpr std::size_t kCopiesOfReplay = 2;

/// Returns how many bytes of live events all streams together may queue beyond their own room.
std::size_t watch_burst_limit(const net::MemoryAccount& account, std::size_t waiting_bytes) {
  if (!account.is_set()) return kMaxBurstBytes;
  const std::size_t allowance = net::burst_allowance(account.thresholds(), account.used());
  return std::min(allowance - std::min(allowance, waiting_bytes), kMaxBurstBytes);
}

}  // namespace

WatchBuffers::WatchBuffers(net::MemoryAccount& account)
    : account_(account),
      bursts_(std::make_shared<mvcc::BurstBudget>([&account, waiting = waiting_bytes_] {
        return watch_burst_limit(account, static_cast<std::size_t>(*waiting));
      })) {}

std::size_t WatchBuffers::share_of(std::size_t total) const {
  const auto streams = static_cast<std::size_t>(std::max<std::ptrdiff_t>(*backlogged_, 1));
  return std::min(std::bit_floor(std::max(total / streams, kUnsentWhenShort)),
                  account_.allowance());
}

std::size_t WatchBuffers::queue_bytes() const {
  return std::min(share_of(kAllQueuedWatchBytes), mvcc::WatchQueue::kRoom);
}

std::size_t WatchBuffers::unsent_bytes() const {
  return std::min(share_of(kAllUnsentWatchBytes), kMaxUnsentWatchBytes);
}

/// History never changes, and a watch gets all puts of a key in a revision or none. The revision
/// and the key therefore identify an event, and the version tells a put from a deletion.
std::string WatchBuffers::name_of(const mvcc::WatchResponse& response) {
  std::string name;
  if (response.event_bytes <
      std::max(kUnsentWhenShort / 2, response.events.size() * kMinNamedEventBytes))
    return name;
  for (const mvcc::Event& event : response.events) {
    const std::array<std::int64_t, 4> numbers = {
        event.kv->mod_revision, event.kv->version,
        event.prev_kv ? (*event.prev_kv)->mod_revision : -1, std::ssize(event.kv->key)};
    name.append(reinterpret_cast<const char*>(numbers.data()), sizeof(numbers));
    name.append(event.kv->key);
  }
  return name;
}

WatchBuffers::Encoding WatchBuffers::find(const std::string& name) {
  if (name.empty()) return nullptr;
  const std::lock_guard lock(mutex_);
  const auto known = encodings_.find(name);
  return known == encodings_.end() ? nullptr : known->second.lock();
}

WatchBuffers::Encoding WatchBuffers::add(std::string name, SharedBytes bytes) {
  auto encoding = std::make_shared<const SharedBytes>(std::move(bytes));
  const std::lock_guard lock(mutex_);
  if (encodings_.size() >= prune_at_) {
    std::erase_if(encodings_, [](const auto& entry) { return entry.second.expired(); });
    prune_at_ = std::max<std::size_t>(64, 2 * encodings_.size());
  }
  encodings_[std::move(name)] = encoding;
  return encoding;
}

WatchMemory::~WatchMemory() {
  if (gone_ != nullptr) *gone_ = true;
  if (is_backlogged_) --*backlogged_;
}

/// While other streams' events wait, the client must have shown that it reads.
bool WatchMemory::keeps_up() const {
  if (!has_room_ || is_waiting()) return false;
  return *buffers_.waiting_bytes() == 0 ||
         (taken_bytes_ >= kReadingAfterBytes && !buffers_.account().is_full());
}

std::size_t WatchMemory::replay_window() const {
  if (*backlogged_ < kManyBacklogged) return SIZE_MAX;
  const std::uint64_t window =
      std::bit_floor(std::max(kFirstReplayWindow, taken_bytes_ / kTakenPerReplayWindow));
  return window < mvcc::WatchQueue::kRoom ? window : SIZE_MAX;
}

bool WatchMemory::may_replay(bool has_replayed) {
  if (unsent_bytes_ >= replay_window()) return false;
  net::MemoryAccount& account = buffers_.account();
  account.note(0);
  if (!account.is_short()) return true;
  const State state = state_;
  return !has_replayed && has_room_ && (state == State::kNone || state == State::kGranted);
}

bool WatchMemory::accepts_replay(std::size_t bytes, std::size_t queued) {
  if (bytes == 0) {
    if (state_ == State::kGranted) wake_();  // If the stream has caught up, it must end its grant.
    return true;
  }
  net::MemoryAccount& account = buffers_.account();
  account.note(bytes);
  const bool needs_grant = account.is_short() && queued + bytes > account.allowance();
  const std::lock_guard lock(mutex_);
  if (needs_grant && state_ == State::kNone) claim(net::Purpose::kReplay, kCopiesOfReplay * bytes);
  if (state_ == State::kGranted) state_ = State::kInUse;
  return !needs_grant || state_ == State::kInUse;
}

bool WatchMemory::may_encode(const mvcc::WatchResponse& response, std::size_t bytes) {
  if (bytes <= buffers_.account().allowance()) return true;
  const std::lock_guard lock(mutex_);
  if (state_ == State::kWaiting) return false;
  // Events that are in memory already are replaced by their encoding, which needs little more.
  if (!has_unused_grant() || bytes > 2 * grant_.bytes()) {
    end_grant();
    if (!claim(response.is_replayed ? net::Purpose::kReplay : net::Purpose::kEvent, bytes))
      return false;
  }
  state_ = State::kInUse;
  return true;
}

void WatchMemory::on_encoded(std::size_t bytes) {
  if (state_ != State::kInUse) return buffers_.account().note(bytes);
  const std::lock_guard lock(mutex_);
  grant_.allocated(bytes);
  state_ = State::kSent;
}

void WatchMemory::update(std::uint64_t sent_bytes, std::size_t unsent_bytes, bool has_room) {
  has_room_ = has_room;
  unsent_bytes_.store(unsent_bytes, std::memory_order_relaxed);
  if (sent_bytes > unsent_bytes + taken_bytes_)
    taken_bytes_.store(sent_bytes - unsent_bytes, std::memory_order_relaxed);
  const bool is_backlogged = unsent_bytes >= kUnsentWhenShort;
  if (std::exchange(is_backlogged_, is_backlogged) != is_backlogged)
    *backlogged_ += is_backlogged ? 1 : -1;
  if (state_ != State::kSent || !has_room) return;
  const std::lock_guard lock(mutex_);
  end_grant();
}

void WatchMemory::end_unused_grant() {
  const std::lock_guard lock(mutex_);
  if (state_ == State::kGranted) end_grant();
}

void WatchMemory::end_grant() {
  grant_ = {};
  state_ = State::kNone;
}

bool WatchMemory::claim(net::Purpose purpose, std::size_t bytes) {
  net::MemoryAccount::Claim wanted{purpose, bytes, connection_};
  wanted.may_pass = taken_bytes_ >= kReadingAfterBytes;
  if (auto grant = buffers_.account().try_claim(wanted)) {
    grant_ = *std::move(grant);
    state_ = State::kGranted;
    return true;
  }
  state_ = State::kWaiting;
  wanted.gone = gone_ = std::make_shared<std::atomic<bool>>(false);
  const auto held = purpose == net::Purpose::kEvent ? static_cast<std::ptrdiff_t>(bytes) : 0;
  *buffers_.waiting_bytes() += held;
  buffers_.account().wait(std::move(wanted),
                          [this, weak = owner_, held, waiting = buffers_.waiting_bytes()](
                              Result<net::MemoryAccount::Grant> grant) {
                            *waiting -= held;
                            const auto owner = weak.lock();
                            if (owner == nullptr || !grant) return;
                            std::unique_lock lock(mutex_);
                            grant_ = *std::move(grant);
                            state_ = State::kGranted;
                            lock.unlock();
                            wake_();
                          });
  return false;
}

}  // namespace truss::api
