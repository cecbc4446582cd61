#include "write/inbox.h"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

namespace truss::archive {

struct Inbox::Queue final : net::ClientStreamHandler {
  /// wait() returns once kWakeBytes are queued. Receiving pauses at kPauseBytes, and resumes below
  /// kWakeBytes.
  static constexpr std::size_t kWakeBytes = 256 << 10;
  static constexpr std::size_t kPauseBytes = 1 << 20;

  explicit Queue(const Clock& time_source) : clock(time_source) {}

  void on_message(SharedBytes message) override {
    const std::lock_guard lock(mutex);
    if (!stream) return;
    bytes += message.size();
    messages.push_back({std::move(message), clock.now()});
    if (bytes >= kWakeBytes) changed.notify_one();
    if (bytes >= kPauseBytes && !std::exchange(paused, true)) stream.pause_receiving(true);
  }
  void on_done(const Error& end, const net::Metadata&) override {
    const std::lock_guard lock(mutex);
    status = end;
    ended_at = clock.now();
    changed.notify_one();
  }

  const Clock& clock;
  std::mutex mutex;  ///< Guards the members below.
  std::condition_variable changed;
  net::ClientStream stream;
  std::deque<Message> messages;
  std::size_t bytes = 0;
  bool paused = false;
  std::optional<Error> status;
  std::optional<MonoTime> ended_at;
};

Inbox::Inbox(const Clock& clock, client::Client& member, std::string_view path, ByteView request,
             bool more_requests)
    : queue_(std::make_shared<Queue>(clock)) {
  const std::lock_guard lock(queue_->mutex);
  queue_->stream = member.open(path, queue_);
  queue_->stream.send(SharedBytes::copy(request));
  if (!more_requests) queue_->stream.half_close();
}

Inbox::~Inbox() {
  const std::lock_guard lock(queue_->mutex);
  std::exchange(queue_->stream, {}).cancel();
}

Result<std::optional<Inbox::Message>> Inbox::take() {
  Queue& queue = *queue_;
  const std::lock_guard lock(queue.mutex);
  if (queue.messages.empty()) {
    if (queue.status && queue.status->code != Code::kOk) return Unexpected(*queue.status);
    return std::nullopt;
  }
  Message message = std::move(queue.messages.front());
  queue.messages.pop_front();
  queue.bytes -= message.bytes.size();
  if (queue.bytes < Queue::kWakeBytes && std::exchange(queue.paused, false))
    queue.stream.pause_receiving(false);
  return message;
}

void Inbox::wait(Duration timeout) {
  std::unique_lock lock(queue_->mutex);
  queue_->changed.wait_for(lock, timeout,
                           [&] { return queue_->bytes >= Queue::kWakeBytes || queue_->status; });
}

std::optional<Error> Inbox::status() const {
  const std::lock_guard lock(queue_->mutex);
  return queue_->status;
}

std::optional<MonoTime> Inbox::ended_at() const {
  const std::lock_guard lock(queue_->mutex);
  return queue_->ended_at;
}

bool Inbox::finished() const {
  const std::lock_guard lock(queue_->mutex);
  return queue_->messages.empty() && queue_->status && queue_->status->code == Code::kOk;
}

}  // namespace truss::archive
