// One batch of spans is in flight at a time. flush() starts send_next(), which continues while full
// batches are queued, or until the queue is empty if `flushing_` is set. `sending_` is true until
// send_next() stops. tick() flushes periodically.

#include "calls/span_exporter.h"

#include <algorithm>
#include <future>
#include <iterator>
#include <utility>
#include <vector>

#include "truss/common/coding.h"

namespace truss::api {
namespace {

constexpr std::string_view kExport = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
constexpr std::size_t kFullBatchSpans = 512;
constexpr std::size_t kMaxBatchSpans = 4096;  // far below collectors' 4 MiB message limit
constexpr std::size_t kMaxQueuedSpans = 32768;
constexpr Duration kFlushInterval = std::chrono::seconds(5);
constexpr Duration kExportTimeout = std::chrono::seconds(10);
/// The pause before a retry doubles from the first value to the last, which adds up to about a
/// minute.
constexpr Duration kFirstExportPause = std::chrono::seconds(1);
constexpr Duration kLastExportPause = std::chrono::seconds(32);

/// Whether OTLP defines the code as retryable.
bool export_may_succeed_later(Code code) {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kCanceled ||
         code == Code::kAborted || code == Code::kOutOfRange || code == Code::kDataLoss;
}

/// Encodes OTLP's ExportTraceServiceRequest with one ResourceSpans, which has one ScopeSpans.
SharedBytes export_request(const std::string& resource, const std::vector<std::string>& spans) {
  std::string scope;
  PbWriter(scope).put_bytes(1, "truss");
  std::string scope_spans;
  PbWriter(scope_spans).put_bytes(1, scope);
  for (const std::string& span : spans) PbWriter(scope_spans).put_bytes(2, span);
  std::string resource_spans;
  PbWriter(resource_spans).put_bytes(1, resource);
  PbWriter(resource_spans).put_bytes(2, scope_spans);
  std::string out;
  PbWriter(out).put_bytes(1, resource_spans);
  return SharedBytes::copy(out);
}

}  // namespace

SpanExporter::SpanExporter(const Tracing& options, std::string resource, Clock& clock,
                           Logger& logger)
    : address_(options.address),
      call_{options.headers, kExportTimeout},
      resource_(std::move(resource)),
      clock_(clock),
      logger_(logger),
      thread_("tracing", clock),
      collector_(thread_, clock, options.address) {
  thread_.post_at(clock_.now() + kFlushInterval, [this] { tick(); });
}

SpanExporter::~SpanExporter() {
  {
    std::unique_lock lock(mutex_);
    flush();
    idle_.wait_for(lock, std::chrono::seconds(1), [this] { return !sending_; });
  }
  std::promise<void> closing;
  const std::future<void> closed = closing.get_future();
  thread_.post([this, done = std::move(closing)]() mutable {
    closed_ = true;
    done.set_value();
  });
  closed.wait();
}

void SpanExporter::add(std::string span) {
  const std::lock_guard lock(mutex_);
  if (queue_.size() >= kMaxQueuedSpans) {
    ++dropped_;
    return;
  }
  queue_.push_back(std::move(span));
  if (queue_.size() >= kFullBatchSpans && !sending_) flush();
}

/// The caller must hold mutex_.
void SpanExporter::flush() {
  flushing_ = true;
  if (!std::exchange(sending_, true)) thread_.post([this] { send_next(); });
}

void SpanExporter::tick() {
  if (closed_) return;
  std::uint64_t dropped = 0;
  {
    const std::lock_guard lock(mutex_);
    dropped = std::exchange(dropped_, 0);
    flush();
  }
  if (dropped > 0)
    logger_.warn("dropped trace spans because the collector is too slow or unreachable",
                 {{"dropped", dropped}});
  thread_.post_at(clock_.now() + kFlushInterval, [this] { tick(); });
}

void SpanExporter::send_next() {
  std::unique_lock lock(mutex_);
  if (queue_.size() < (flushing_ ? 1 : kFullBatchSpans)) {
    sending_ = flushing_ = false;
    return idle_.notify_all();
  }
  const auto end =
      queue_.begin() + static_cast<std::ptrdiff_t>(std::min(queue_.size(), kMaxBatchSpans));
  const std::vector<std::string> spans(std::make_move_iterator(queue_.begin()),
                                       std::make_move_iterator(end));
  queue_.erase(queue_.begin(), end);
  if (queue_.empty()) flushing_ = false;
  lock.unlock();
  send(export_request(resource_, spans), kFirstExportPause);
}

/// Sends a batch. `pause` is the delay before the retry if this attempt fails.
void SpanExporter::send(const SharedBytes& batch, Duration pause) {
  if (closed_) return;
  const auto answered = [this, batch, pause](const Result<SharedBytes>& answer) {
    if (closed_) return;
    if (!answer) return failed(batch, pause, answer.error());
    send_next();
  };
  collector_.unary(kExport, batch, answered, call_);
}

/// Retries the batch or drops it. Only the first failure and the final one are logged.
void SpanExporter::failed(const SharedBytes& batch, Duration pause, const Error& why) {
  const bool again = export_may_succeed_later(why.code) && pause <= kLastExportPause;
  if (!again || pause == kFirstExportPause) {
    logger_.warn("traces export failed", {{"address", std::string_view(address_)},
                                          {"error", std::string_view(why.message)},
                                          {"will-retry", again}});
  }
  if (!again) return send_next();
  thread_.post_at(clock_.now() + pause, [this, batch, pause] { send(batch, 2 * pause); });
}

}  // namespace truss::api
