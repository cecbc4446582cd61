#include "truss/snaptool/deletions.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include <condition_variable>
#include <mutex>

#include "truss/proto/rpc.pb.h"

namespace truss::snaptool {
namespace {

/// Earlier releases answer a progress request before they have sent the older events.
bool reports_progress_in_order(const std::string& version) {
  std::vector<int> numbers;
  for (const absl::string_view part : absl::StrSplit(version, absl::ByAnyChar(".-"))) {
    if (int number = 0; absl::SimpleAtoi(part, &number)) numbers.push_back(number);
  }
  return numbers >= std::vector{3, 5, 13} ||
         (numbers >= std::vector{3, 4, 31} && numbers < std::vector{3, 5});
}

/// Collects deletions from a watch until it has passed the revision `found.revision`.
class DeletionWatch final : public net::ClientStreamHandler {
 public:
  DeletionWatch(KeyRange range, Deletions found)
      : range_(std::move(range)), found_(std::move(found)) {}

  void on_message(SharedBytes message) override {
    const std::lock_guard lock(mutex_);
    if (outcome_) return;
    silent_polls_ = 0;
    etcdserverpb::WatchResponse response;
    if (!response.ParseFromArray(message.view().data(), static_cast<int>(message.view().size())))
      return finish(fail(Code::kInternal, "the member sent a malformed watch response"));
    take(response);
  }

  void on_done(const Error& status, const net::Metadata&) override {
    const std::lock_guard lock(mutex_);
    finish(fail(Code::kDeadlineExceeded, "the member ended the watch: " + status.message));
  }

  /// Waits for the end of the search, and calls `poll` now and then. *Errors:* kOutOfRange if the
  /// search must start again after `found.compacted`.
  Result<> wait(const std::function<void()>& poll, Deletions& found) {
    constexpr std::chrono::milliseconds kPollInterval(50);
    std::unique_lock lock(mutex_);
    while (!finished_.wait_for(lock, kPollInterval, [&] { return outcome_.has_value(); })) {
      if (++silent_polls_ * kPollInterval > std::chrono::minutes(1))
        finish(fail(Code::kDeadlineExceeded, "the member sent nothing for a minute"));
      lock.unlock();
      poll();
      lock.lock();
    }
    found = std::move(found_);
    return *outcome_;
  }

 private:
  void take(const etcdserverpb::WatchResponse& response) {
    if (response.compact_revision() > 0) {
      found_.keys.clear();
      found_.compacted = response.compact_revision();
      return finish(fail(Code::kOutOfRange, "the history was compacted"));
    }
    if (response.canceled())
      return finish(fail(Code::kFailedPrecondition, response.cancel_reason()));
    std::int64_t passed = response.created() ? 0 : response.header().revision();
    for (const auto& event : response.events()) {
      passed = event.kv().mod_revision();
      if (event.type() == mvccpb::Event::DELETE) add(event.kv().key(), passed);
    }
    if (passed >= found_.revision && !response.fragment()) finish({});
  }

  void add(const std::string& key, std::int64_t revision) {
    constexpr std::uint64_t kMaxKeyMemory = 256 << 20;
    constexpr std::uint64_t kNodeBytes = 80;
    if (revision > found_.revision || !range_.contains(key)) return;
    if (found_.keys.insert_or_assign(key, revision).second) bytes_ += key.size() + kNodeBytes;
    if (bytes_ > kMaxKeyMemory)
      finish(fail(Code::kFailedPrecondition, "too many keys were deleted"));
  }

  void finish(Result<> outcome) {
    if (!outcome_) outcome_.emplace(std::move(outcome));
    finished_.notify_all();
  }

  const KeyRange range_;
  std::mutex mutex_;
  std::condition_variable finished_;
  Deletions found_;
  std::uint64_t bytes_ = 0;
  int silent_polls_ = 0;
  std::optional<Result<>> outcome_;
};

/// Without progress requests, only a watch of all events shows when the history has been sent,
/// because every revision has an event.
Result<> watch_deletions(client::Client& member, const KeyRange& range, bool with_progress,
                         Deletions& found) {
  const auto bound = [&](const std::string& key) {
    return key.empty() || !with_progress ? std::string(1, '\0') : key;
  };
  etcdserverpb::WatchRequest request;
  auto& create = *request.mutable_create_request();
  create.set_key(bound(range.first));
  create.set_range_end(bound(range.end));
  create.set_start_revision(found.compacted + 1);
  create.set_fragment(true);
  if (with_progress) create.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  const auto watch = std::make_shared<DeletionWatch>(range, found);
  net::ClientStream stream = member.open("/etcdserverpb.Watch/Watch", watch);
  stream.send(SharedBytes::copy(request.SerializeAsString()));
  request.mutable_progress_request();
  // etcd drops a progress request while the watch is catching up.
  const auto poll = [&] {
    if (with_progress) stream.send(SharedBytes::copy(request.SerializeAsString()));
  };
  auto outcome = watch->wait(poll, found);
  stream.cancel();
  return outcome;
}

/// Reads neighboring keys that one revision deleted as one range.
class KeysBeforeDeletion final : public KeySource {
 public:
  KeysBeforeDeletion(client::Client& member, const Deletions& deletions)
      : member_(member), deletions_(deletions), unread_(deletions.keys.begin()) {}

  Result<std::optional<schema::KeyValueView>> next() override {
    while (run_ || unread_ != deletions_.keys.end()) {
      if (!run_) TRUSS_TRY(open_run());
      TRUSS_ASSIGN(const auto kv, run_->next());
      if (kv && deletions_.keys.contains(std::string(kv->key))) return kv;
      if (!kv) run_.reset();
    }
    return std::nullopt;
  }
  std::int64_t revision() const override { return deletions_.revision; }

 private:
  Result<> open_run() {
    const auto first = unread_;
    while (unread_ != deletions_.keys.end() && unread_->second == first->second) ++unread_;
    const KeyRange range{first->first, std::prev(unread_)->first + '\0'};
    TRUSS_ASSIGN(run_, live_keys(member_, range, first->second - 1));
    return {};
  }

  client::Client& member_;
  const Deletions& deletions_;
  std::map<std::string, std::int64_t>::const_iterator unread_;
  std::unique_ptr<KeySource> run_;
};

}  // namespace

Result<Deletions> find_deletions(client::Client& member, const KeyRange& range) {
  TRUSS_ASSIGN(const client::Header now, current_header(member, range));
  // Only recent releases deny this call to users other than root.
  const auto status = member.status();
  if (!status && status.error().code != Code::kPermissionDenied) return Unexpected(status.error());
  const bool with_progress = !status || reports_progress_in_order(status->version);
  Deletions found{.keys = {}, .revision = now.revision};
  // Revision 1 is the empty store.
  while (std::max<std::int64_t>(found.compacted, 1) < found.revision) {
    const std::int64_t before = found.compacted;
    auto done = watch_deletions(member, range, with_progress, found);
    if (done) break;
    if (found.compacted > before) continue;
    done.error().message += "; use --rev to name a revision before the deletion";
    return fail("cannot search the history of " + member.endpoint(), done.error());
  }
  return found;
}

std::unique_ptr<KeySource> keys_before(client::Client& member, const Deletions& deletions) {
  return std::make_unique<KeysBeforeDeletion>(member, deletions);
}

}  // namespace truss::snaptool
