#include "truss/common/batch_log.h"

#include <pthread.h>
#include <unistd.h>

#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

#include "log_sinks.h"

/// Writers append to `waiting`. The log's thread waits for a first line, then for kBatchDelay
/// unless the batch is urgent, and writes the batch without the lock. It reports dropped lines
/// before the next batch.
namespace truss {
namespace {

constexpr Duration kBatchDelay = std::chrono::milliseconds(100);
constexpr Duration kLossReportRetry = std::chrono::seconds(1);
constexpr Duration kFlushTimeout = std::chrono::seconds(1);
/// A batch of this size is written without further delay.
constexpr std::size_t kFullBatchBytes = 256U << 10;
constexpr std::size_t kMaxWaitingBytes = 8U << 20;

/// Writes lines, and returns the number of bytes of the complete lines among those written.
using AppendLines = std::function<std::size_t(std::string_view)>;

/// The state that a log shares with its thread.
struct BatchQueue {
  void run();
  void write_batch(std::unique_lock<std::mutex>& lock);

  AppendLines append;
  std::string batch;  // used only by the thread

  std::mutex mutex;  // guards the rest
  std::condition_variable has_work;
  std::condition_variable has_written;
  BatchLog::DescribeLoss describe;
  std::string waiting;
  BatchLog::Lines waiting_lines;
  BatchLog::Lines unreported;  ///< dropped lines that no report has mentioned yet
  BatchLog::Counts counts;
  std::uint64_t batches_taken = 0;
  std::uint64_t batches_done = 0;
  bool urgent = false;  ///< the next batch skips kBatchDelay
  bool stopping = false;
};

void BatchQueue::run() {
  std::unique_lock lock(mutex);
  const auto is_due = [this] { return !waiting.empty() || urgent || stopping; };
  while (!stopping) {
    if (unreported.count == 0) {
      has_work.wait(lock, is_due);
    } else {
      has_work.wait_for(lock, kLossReportRetry, is_due);
    }
    has_work.wait_for(lock, kBatchDelay, [this] { return urgent || stopping; });
    write_batch(lock);
  }
}

void BatchQueue::write_batch(std::unique_lock<std::mutex>& lock) {
  batch.swap(waiting);
  BatchLog::Lines failed = std::exchange(waiting_lines, {});
  const BatchLog::Lines lost = std::exchange(unreported, {});
  const std::string report = lost.count > 0 && describe ? describe(lost, SystemClock().wall()) : "";
  urgent = false;
  ++batches_taken;
  lock.unlock();

  // The report of dropped lines is written before the batch, and the batch only if the report
  // succeeded. Even after a crash, the log then has no unreported gap between its lines.
  const bool reported = append(report) == report.size();
  const std::string_view unwritten = std::string_view(batch).substr(reported ? append(batch) : 0);
  failed.count = static_cast<std::uint64_t>(std::ranges::count(unwritten, '\n'));
  batch.clear();
  if (batch.capacity() > 4 * kFullBatchBytes) batch.shrink_to_fit();

  lock.lock();
  if (!reported) unreported.add(lost);
  if (failed.count > 0) unreported.add(failed);
  counts.dropped += failed.count;
  ++batches_done;
  has_written.notify_all();
}

class ThreadedBatchLog final : public BatchLog {
 public:
  explicit ThreadedBatchLog(AppendLines append) {
    queue_->append = std::move(append);
    thread_ = std::thread([queue = queue_] { queue->run(); });
    ::pthread_setname_np(thread_.native_handle(), "batch-log");
  }

  ~ThreadedBatchLog() override {
    const bool responsive = wait_for_output();
    {
      const std::lock_guard lock(queue_->mutex);
      queue_->stopping = true;
      queue_->unreported = {};
    }
    queue_->has_work.notify_one();
    responsive ? thread_.join() : thread_.detach();
  }

  void write(std::string_view line, Serials serials) override {
    BatchQueue& queue = *queue_;
    std::unique_lock lock(queue.mutex);
    ++queue.counts.lines;
    if (queue.waiting.size() >= kMaxWaitingBytes) {
      ++queue.counts.dropped;
      return queue.unreported.add({1, serials});
    }
    bool wakes = queue.waiting.empty();
    queue.waiting += line;
    queue.waiting_lines.add({1, serials});
    if (queue.waiting.size() >= kFullBatchBytes && !std::exchange(queue.urgent, true)) wakes = true;
    lock.unlock();
    if (wakes) queue.has_work.notify_one();
  }

  void describe_loss_with(DescribeLoss describe) override {
    const std::lock_guard lock(queue_->mutex);
    queue_->describe = std::move(describe);
  }

  void flush() override { wait_for_output(); }

  Counts counts() const override {
    const std::lock_guard lock(queue_->mutex);
    return queue_->counts;
  }

 private:
  /// Returns false if the output hangs.
  bool wait_for_output() {
    BatchQueue& queue = *queue_;
    std::unique_lock lock(queue.mutex);
    const std::uint64_t next = queue.batches_taken + 1;
    queue.urgent = true;
    queue.has_work.notify_one();
    return queue.has_written.wait_for(lock, kFlushTimeout,
                                      [&] { return queue.batches_done >= next; });
  }

  std::shared_ptr<BatchQueue> queue_ = std::make_shared<BatchQueue>();
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<BatchLog>> open_batch_log(const std::string& output,
                                                 const LogRotation& rotation) {
  if (output == "stdout" || output == "stderr") {
    const int fd = output == "stdout" ? STDOUT_FILENO : STDERR_FILENO;
    return std::make_unique<ThreadedBatchLog>(
        [fd](std::string_view lines) { return write_lines(fd, lines); });
  }
  TRUSS_ASSIGN(const auto file, LogFileSink::open(output, rotation));
  file->end_torn_line();
  return std::make_unique<ThreadedBatchLog>(
      [file](std::string_view lines) { return file->append(lines); });
}

}  // namespace truss
