// A DrainRound shares one executor among watch streams. Streams with little and with much ("heavy")
// output get equal shares of the executor. add() collects time slices in `added_` and schedules
// run(). Each run() moves them into a round-robin queue, executes time slices up to a budget, and
// posts itself again while any are left. The cache of encoded responses is cleared whenever no time
// slice is left.

#include "services/drain_round.h"

#include <algorithm>
#include <utility>

namespace truss::api {
namespace {

/// A stream with this much pending output is in the heavy class.
constexpr std::size_t kHeavyOutputBytes = 16 << 10;
/// With this much pending output, run() is posted to another thread. Otherwise it may run inline,
/// after the caller's task has ended.
constexpr std::size_t kUrgentOutputBytes = 64 << 10;
/// The fixed cost of a time slice, expressed as the number of bytes that take as long to send.
constexpr std::size_t kTimeSliceOverheadBytes = 1 << 10;
/// A task ends after time slices of this cost, so that streams that were added meanwhile are seen.
constexpr std::size_t kRoundTaskBytes = 8 * DrainRound::kTimeSliceBytes;
/// Up to this many streams run in order of arrival, which saves the allocations of the queue.
constexpr std::size_t kFewStreams = 4;
constexpr std::size_t kMaxEncodedFrames = 1024;
constexpr std::size_t kMaxEncodedBytes = 1 << 20;

std::size_t time_slice_cost(std::size_t bytes) {
  return kTimeSliceOverheadBytes + std::min(bytes, DrainRound::kTimeSliceBytes);
}

}  // namespace

void DrainRound::add(Handle handle, std::size_t bytes) {
  {
    const std::lock_guard lock(mutex_);
    added_.push_back({std::move(handle), bytes});
    if (std::exchange(is_scheduled_, true)) return;
  }
  Task round = [this] { run(); };
  bytes < kUrgentOutputBytes ? executor_.dispatch(std::move(round))
                             : executor_.post(std::move(round));
}

void DrainRound::run() {
  {
    const std::lock_guard lock(mutex_);
    arrived_.swap(added_);
  }
  if (turns_.empty() && arrived_.size() <= kFewStreams) {
    for (const Turn& turn : arrived_) {
      if (const auto stream = turn.handle.stream.lock()) stream->drain(*this);
    }
  } else {
    run_fairly();
  }
  arrived_.clear();
  std::unique_lock lock(mutex_);
  const bool has_more = is_scheduled_ = !turns_.empty() || !added_.empty();
  lock.unlock();
  if (has_more) return executor_.post([this] { run(); });
  encoded_.clear();
  encoded_bytes_ = 0;
}

void DrainRound::run_fairly() {
  for (Turn& turn : arrived_) {
    const std::size_t is_heavy = turn.bytes >= kHeavyOutputBytes ? 1 : 0;
    const decltype(turns_)::Path path = {is_heavy, turn.handle.client, turn.handle.connection};
    const std::size_t cost = time_slice_cost(turn.bytes);
    turns_.push(path, std::move(turn), cost);
  }
  for (std::size_t spent = 0; spent < kRoundTaskBytes && !turns_.empty();) {
    const Turn turn = turns_.pop();
    if (const auto stream = turn.handle.stream.lock()) stream->drain(*this);
    spent += time_slice_cost(turn.bytes);
  }
}

WatchFrame DrainRound::frame_of(const Header& header, const mvcc::WatchResponse& response,
                                bool as_list) {
  // The cache tells responses apart by their events, which a cancellation lacks.
  if (response.events.empty()) return encode_watch_frame(header, response);
  const FrameKey key{response.events.begin(), response.events.size(), response.revision, as_list};
  if (const auto known = encoded_.find(key); known != encoded_.end()) return known->second.frame;
  if (encoded_.size() >= kMaxEncodedFrames || encoded_bytes_ > kMaxEncodedBytes) {
    encoded_.clear();
    encoded_bytes_ = 0;
  }
  WatchFrame frame = as_list ? WatchFrame{{}, encode_watch_revisions(header, response)}
                             : encode_watch_frame(header, response);
  encoded_.emplace(key, Encoded{response.events, frame});
  encoded_bytes_ += frame.tail.size();
  return frame;
}

}  // namespace truss::api
