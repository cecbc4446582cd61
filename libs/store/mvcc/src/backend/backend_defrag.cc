#include "backend/backend_impl.h"
#include "truss/common/check.h"
#include "truss/common/log_text.h"
#include "truss/common/space_claims.h"

/// Online defragmentation. Without a request, defragment_idly() shrinks the file in small commits
/// within the I/O budget. A request either copies the database (backend_rewrite.cc), or works in
/// place:
/// 1. defragment_step() moves pages toward the start of the file, in passes. Another pass follows
///    as long as the last one has shrunk the file by more than a sixteenth.
///    While the file then still exceeds the request's target, passes pack it as tightly as its gaps
///    allow, and other passes join those gaps.
/// 2. erase_step() overwrites the free pages with zeros, unless the request only shrinks.
namespace truss::mvcc {
namespace {

// A few MB, because a batch commit may have to wait for one step.
constexpr std::uint64_t kStepPages = 1024;
/// The first pass merges half-empty leaves, and later passes truncate the space that this frees.
constexpr int kMaxPasses = 5;
/// A pass that joins gaps moves about an eighth of the file.
constexpr int kMaxJoins = 20;
constexpr std::uint64_t kMinStepPages = 16;
/// Pages that readers still use cannot be truncated. Defragmentation waits briefly for them.
constexpr Duration kReaderPause = std::chrono::milliseconds(20);
constexpr int kMaxPauses = 100;
constexpr Duration kMaxErasureWait = std::chrono::seconds(30);
constexpr Duration kShrinkRetryPause = std::chrono::seconds(30);

}  // namespace

/// If the copy fails, `done` gets that error, even after the file has been shrunk in place.
void Backend::shrink_below(std::uint64_t target_bytes, bool by_copy,
                           std::function<void(Result<>)> done) {
  const Impl::Method method{.copies = by_copy, .target_bytes = target_bytes};
  const auto finish = [impl = impl_.get(), by_copy,
                       done = std::move(done)](const Result<>& outcome) {
    done(outcome && by_copy ? impl->last_copy : outcome);
  };
  impl_->post([impl = impl_, method, finish] { impl->defragment(finish, method); });
}

void Backend::drop_defragment_callbacks() {
  if (impl_->defragmentation) impl_->defragmentation->done.clear();
}

SnapshotTransfers& Backend::transfers() { return impl_->transfers; }

void Backend::Impl::defragment(std::function<void(Result<>)> done, Method method) {
  TRUSS_CHECK(executor.is_current());
  // A request joins the running defragmentation, with two exceptions that start again after it. An
  // erasure (step 2) misses what has been deleted since it began, and a target needs its own
  // method.
  if (defragmentation && (defragmentation->erasure || method.target_bytes != UINT64_MAX)) {
    return defragmentation->done.push_back(
        [this, done, method](const Result<>&) { defragment(done, method); });
  }
  if (defragmentation) {
    defragmentation->erases |= method.erases;
    return defragmentation->done.push_back(std::move(done));
  }
  const bolt::Stats now = db->stats();
  defragmentation = Defragmentation{};
  defragmentation->start = clock.now();
  defragmentation->erases = method.erases;
  defragmentation->target_bytes = method.target_bytes;
  defragmentation->step_pages = kStepPages;
  defragmentation->before = now;
  defragmentation->before_pass = now;
  defragmentation->done.push_back(std::move(done));
  metrics.defragmenting = true;
  const std::string size = size_text(now.size_bytes);
  const std::string in_use = size_text(now.in_use_bytes);
  logger.info("defragmenting", {{"path", std::string_view(options.path)},
                                {"current-db-size-bytes", now.size_bytes},
                                {"current-db-size", size},
                                {"current-db-size-in-use-bytes", now.in_use_bytes},
                                {"current-db-size-in-use", in_use}});
  method.copies ? begin_copy() : defragment_step(true);
}

void Backend::Impl::defragment_step(bool from_start) {
  TRUSS_CHECK(executor.is_current());
  drop_file_view();  // This cached read view would keep pages from being freed.
  const Result<bool> more = db->defragment(defragmentation->step_pages, from_start);
  drop_file_view();
  const auto schedule_step = [this](bool new_pass) {
    post([impl = shared_from_this(), new_pass] { impl->defragment_step(new_pass); });
  };
  if (!more && retry_in_smaller_steps(more.error())) return schedule_step(false);
  if (!more) return end_defragmentation(Unexpected(more.error()));
  if (*more) return schedule_step(false);
  const bolt::Stats now = db->stats();
  const std::uint64_t size = now.size_bytes;
  // Wait if readers keep more than a sixteenth of the file from becoming free.
  if (now.pending_pages * db->page_size() > size / 16 && ++defragmentation->pauses <= kMaxPauses) {
    executor.post_at(clock.now() + kReaderPause,
                     [impl = shared_from_this()] { impl->defragment_step(false); });
    return;
  }
  const bolt::Stats before = std::exchange(defragmentation->before_pass, now);
  const bool may_repeat = ++defragmentation->passes <= kMaxPasses;
  if (defragmentation->pass == Defragmentation::Pass::kOrdinary && may_repeat &&
      size < before.size_bytes - before.size_bytes / 16) {
    return schedule_step(true);
  }
  const bool has_gained = size < before.size_bytes || now.in_use_bytes < before.in_use_bytes;
  if (pursue_target(now, may_repeat && has_gained)) return schedule_step(false);
  if (!defragmentation->erases) return end_defragmentation({});
  defragmentation->erasure.emplace();
  erase_step(clock.now() + kMaxErasureWait);
}

/// An old reader would keep the emptied pages from becoming a gap.
bool Backend::Impl::pursue_target(const bolt::Stats& now, bool has_gained) {
  using enum Defragmentation::Pass;
  Defragmentation& running = *defragmentation;
  if (now.size_bytes < running.target_bytes) return false;
  if (running.pass != kJoining && now.old_reader) return false;
  if (running.pass != kPacking || has_gained) return begin_packing();
  if (now.in_use_bytes >= running.target_bytes || ++running.joins > kMaxJoins) return false;
  running.pass = kJoining;
  return bolt::join_gaps(*db).value_or(false);
}

bool Backend::Impl::begin_packing() {
  using enum Defragmentation::Pass;
  Defragmentation& running = *defragmentation;
  if (std::exchange(running.pass, kPacking) != kPacking) running.passes = 1;
  return bolt::pack_below(*db, running.target_bytes).has_value();
}

/// A step enlarges the file if it joins gaps or merges leaves. When the disk has no room for that,
/// packing uses the gaps that exist by then and returns the space.
bool Backend::Impl::retry_in_smaller_steps(const Error& error) {
  Defragmentation& running = *defragmentation;
  if (!is_out_of_space(error) || running.target_bytes == UINT64_MAX) return false;
  const bool was_joining = running.pass == Defragmentation::Pass::kJoining;
  if (!was_joining && running.step_pages == kMinStepPages) return false;
  running.step_pages = std::max(running.step_pages / 4, kMinStepPages);
  // The pages that have moved are not free yet, so a second pass must follow the next one.
  running.before_pass.size_bytes = UINT64_MAX;
  return begin_packing();
}

void Backend::Impl::erase_step(MonoTime deadline) {
  TRUSS_CHECK(executor.is_current());
  using enum bolt::OnlineErasure::Status;
  drop_file_view();
  const auto status = defragmentation->erasure->step(*db);
  if (!status || *status == kDone) return end_defragmentation(status.transform([](auto) {}));
  if (*status == kBlocked && clock.now() >= deadline) {
    return end_defragmentation(fail(Code::kUnavailable,
                                    "cannot erase deleted data that a snapshot transfer or a long "
                                    "read still uses; defragment again when it has finished"));
  }
  executor.post_at(clock.now() + (*status == kBlocked ? kReaderPause : Duration()),
                   [impl = shared_from_this(), deadline] { impl->erase_step(deadline); });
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

/// Schedules one background step if the file can shrink further.
void Backend::Impl::defragment_when_idle() {
  if (idle_step_armed || !db->stats().to_defragment) return;
  idle_step_armed = true;
  executor.post_at(std::max(next_idle_step, clock.now() + options.batch_interval),
                   [impl = shared_from_this()] { impl->defragment_idly(); });
}

void Backend::Impl::defragment_idly() {
  TRUSS_CHECK(executor.is_current());
  idle_step_armed = false;
  {
    std::shared_lock lock(mutex);
    if (shut) return;
  }
  if (!defragmentation) drop_file_view();
  // Skip the step during a requested defragmentation, or while an old reader prevents shrinking.
  if (const bolt::Stats before = db->stats(); !defragmentation && !before.old_reader) {
    IoBudget& budget = *options.io_budget;
    const MonoTime start = clock.now();
    const auto step = db->defragment(
        std::min(options.bolt.defragment_pages, budget.step_operations(start)), false);
    drop_file_view();
    // Count one disk operation for each page, because the pages may be scattered.
    const std::uint64_t pages = db->stats().pages_written - before.pages_written + 1;
    next_idle_step = budget.charge(IoBudget::Priority::kDeferrable,
                                   {pages, pages * db->page_size()}, start, clock.now());
    if (!step) {
      next_idle_step += kShrinkRetryPause;
      logger.warn("failed to shrink the database file",
                  {{"path", std::string_view(options.path)},
                   {"error", std::string_view(step.error().message)}});
    }
  }
  defragment_when_idle();
}

}  // namespace truss::mvcc
