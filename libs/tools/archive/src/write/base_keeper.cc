#include "write/base_keeper.h"

#include "truss/archive/catalog.h"
#include "truss/tool/report.h"

namespace truss::archive {
namespace {

constexpr std::uint64_t kAskedPerLook = 24;
constexpr Duration kLongestBackoff = std::chrono::minutes(10);

/// So much may change before a new base is worth its room, for the time it saves a restore.
std::uint64_t most_changed_bytes(const Head& base) {
  return std::max<std::uint64_t>(8 * base.db_bytes, 1 << 30);
}

}  // namespace

void BaseKeeper::found(const Head& base) {
  if (!busy_) newest_ = base;
}

std::string BaseKeeper::reason_for_base(const Head& end) {
  if (busy_ || context_.now() < not_before_) return "";
  look_for_newest();
  if (!newest_ || newest_->timeline_mark != end.timeline_mark) return first_reason_;
  if (newest_->access != end.access) return "users or roles changed";
  // Either way: the clock may have been set back.
  const auto age = std::chrono::abs(time_now(context_.host.clock) - newest_->time);
  if (age >= context_.options.base_every) return "the last one was " + age_text(age) + " old";
  const std::uint64_t changed = end.changed_bytes - newest_->changed_bytes;
  return changed > most_changed_bytes(*newest_)
             ? tool::human_bytes(changed) + " were written since the last one"
             : "";
}

/// Somebody may have emptied the archive, or put another disk in its place.
void BaseKeeper::look_for_newest() {
  if (!newest_ || ++asked_ % kAskedPerLook != 0) return;
  const auto head = read_head(context_.store, newest_->id);
  if (head || head.error().code != Code::kCorruption) return;
  newest_.reset();
  want_first(head.error().message);
}

void BaseKeeper::failed(const Error& error) {
  backoff_ = std::min(std::max(2 * backoff_, context_.options.every), kLongestBackoff);
  not_before_ = context_.now() + backoff_;
  context_.complain("no base was taken: " + error.message + "; trying again");
}

void BaseKeeper::store(std::unique_ptr<SnapshotCopy> copy, Head head) {
  thread_.join();
  copy_ = std::move(copy);
  busy_ = true;
  thread_ = Thread("base", [this, base = std::move(head)] {
    const auto stored = store_patiently(base);
    copy_.reset();
    if (stored) {
      newest_ = base;
      backoff_ = {};
      remove_old();
    } else if (!context_.options.stop()) {
      failed(stored.error());
    }
    busy_ = false;
  });
}

Result<> BaseKeeper::store_patiently(const Head& head) {
  const ArchiverOptions& options = context_.options;
  const std::string done =
      "stored " + head.id.name() + " at revision " + std::to_string(head.revision);
  for (Duration pause = options.every;; pause = std::min(2 * pause, kLongestBackoff)) {
    const auto size = store_base(context_.store, copy_->db(), head, options.key, options.stop);
    // An earlier try may have arrived although its answer didn't.
    const bool there = !size && size.error().code == Code::kAlreadyExists;
    if (there) TRUSS_TRY(check_object(context_.store, head.id));
    if (size || there) {
      context_.say(done + (size ? ", " + tool::human_bytes(*size) : ""));
      return {};
    }
    if (size.error().code == Code::kCorruption || options.stop()) return Unexpected(size.error());
    context_.complain(size.error().message + "; trying again");
    context_.pause(pause);
  }
}

void BaseKeeper::remove_old() {
  const Time horizon =
      time_now(context_.host.clock) - std::chrono::ceil<Time::duration>(context_.options.keep);
  const auto removed = prune(context_.store, horizon, context_.options.stop);
  if (!removed)
    return context_.complain("old objects stay until the next base: " + removed.error().message);
  if (*removed > 0)
    context_.say("removed " + std::to_string(*removed) + " objects that no restore to " +
                 time_text(horizon) + " or later needs");
}

}  // namespace truss::archive
