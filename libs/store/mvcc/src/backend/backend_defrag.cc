#include "backend/backend_impl.h"
#include "truss/common/log_text.h"

/// How the file grows smaller: a little with each batch's commit, in commits of its own while
/// nobody writes, and step after step when somebody asks for it.
namespace truss::mvcc {
namespace {

constexpr std::uint64_t kStepPages = 1024;  // a few MB: a batch's commit may wait for one step
/// The first pass joins half-empty leaves, and later ones cut off what that frees.
constexpr int kMostPasses = 5;
/// What readers still see can't be cut off: worth waiting for, but not for long ones.
constexpr Duration kReaderPause = std::chrono::milliseconds(20);
constexpr int kMostPauses = 100;

}  // namespace

void Backend::Impl::defragment(std::function<void(Result<>)> done) {
  if (defragmentation) return defragmentation->done.push_back(std::move(done));
  const bolt::Stats now = db->stats();
  defragmentation = Defragmentation{};
  defragmentation->start = clock.now();
  defragmentation->before = now;
  defragmentation->last_size = now.size_bytes;
  defragmentation->done.push_back(std::move(done));
  metrics.defragmenting = true;
  const std::string size = size_text(now.size_bytes);
  const std::string in_use = size_text(now.in_use_bytes);
  logger.info("defragmenting", {{"path", std::string_view(options.path)},
                                {"current-db-size-bytes", now.size_bytes},
                                {"current-db-size", size},
                                {"current-db-size-in-use-bytes", now.in_use_bytes},
                                {"current-db-size-in-use", in_use}});
  defragment_step(true);
}

void Backend::Impl::defragment_step(bool from_start) {
  drop_file_view();  // it would hold pages back
  const Result<bool> more = db->defragment(kStepPages, from_start);
  drop_file_view();
  if (!more) return end_defragmentation(Unexpected(more.error()));
  const auto go_on = [this](bool anew) {
    post([impl = shared_from_this(), anew] { impl->defragment_step(anew); });
  };
  if (*more) return go_on(false);
  const bolt::Stats now = db->stats();
  const std::uint64_t size = now.size_bytes;
  if (now.pending_pages * db->page_size() > size / 16 && ++defragmentation->pauses <= kMostPauses) {
    executor.post_at(clock.now() + kReaderPause,
                     [impl = shared_from_this()] { impl->defragment_step(false); });
    return;
  }
  const std::uint64_t last = std::exchange(defragmentation->last_size, size);
  if (++defragmentation->passes <= kMostPasses && size < last - last / 16) return go_on(true);
  end_defragmentation({});
}

void Backend::Impl::end_defragmentation(const Result<>& outcome) {
  const Defragmentation ended = *std::exchange(defragmentation, std::nullopt);
  metrics.defragmentations.add(clock.now() - ended.start);
  metrics.defragmenting = false;
  const std::string_view path = options.path;
  if (outcome) {
    const bolt::Stats after = db->stats();
    const std::string size = size_text(after.size_bytes);
    const std::string in_use = size_text(after.in_use_bytes);
    const std::string took = duration_text(clock.now() - ended.start);
    const auto difference = [](std::uint64_t now, std::uint64_t then) {
      return static_cast<std::int64_t>(now) - static_cast<std::int64_t>(then);
    };
    logger.info(
        "finished defragmenting directory",
        {{"path", path},
         {"current-db-size-bytes-diff", difference(after.size_bytes, ended.before.size_bytes)},
         {"current-db-size-bytes", after.size_bytes},
         {"current-db-size", size},
         {"current-db-size-in-use-bytes-diff",
          difference(after.in_use_bytes, ended.before.in_use_bytes)},
         {"current-db-size-in-use-bytes", after.in_use_bytes},
         {"current-db-size-in-use", in_use},
         {"took", took}});
  } else {
    logger.error("failed to defragment", {{"path", path}, {"error", outcome.error().message}});
  }
  for (const auto& done : ended.done) done(outcome);
}

void Backend::Impl::defragment_when_idle() {
  if (idle_step_armed || !db->stats().to_defragment) return;
  idle_step_armed = true;
  executor.post_at(clock.now() + options.batch_interval,
                   [impl = shared_from_this()] { impl->defragment_idly(); });
}

void Backend::Impl::defragment_idly() {
  idle_step_armed = false;
  bool idle = !defragmentation;
  {
    std::shared_lock lock(mutex);
    if (shut) return;
    idle = idle && !committing && !open->dirty();  // else a batch's commit takes the step
  }
  if (idle) {
    drop_file_view();
    if (const auto step = db->defragment(options.bolt.defragment_pages, false); !step) {
      return logger.warn("failed to make the database smaller",
                         {{"path", std::string_view(options.path)},
                          {"error", std::string_view(step.error().message)}});
    }
    drop_file_view();
  }
  defragment_when_idle();
}

}  // namespace truss::mvcc
