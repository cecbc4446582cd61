#include "truss/snaptool/deletions.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include <condition_variable>
#include <mutex>

#include "truss/display/object_metadata.h"
#include "truss/proto/rpc.pb.h"

// Reads a running cluster's history with a watch that starts at the oldest available revision and
// ends at the current one. If the member reports a compaction, the watch starts again after it.
// find_deletions() keeps only the deletions. keys_before() then reads each deleted key at the
// revision before its deletion.
namespace truss::snaptool {
namespace {

/// Whether a progress response from this etcd release proves that all older events have been sent.
/// Earlier releases respond to a progress request before they have sent those events.
bool reports_progress_in_order(const std::string& version) {
  std::vector<int> numbers;
  for (const absl::string_view part : absl::StrSplit(version, absl::ByAnyChar(".-"))) {
    if (int number = 0; absl::SimpleAtoi(part, &number)) numbers.push_back(number);
  }
  return numbers >= std::vector{3, 5, 13} ||
         (numbers >= std::vector{3, 4, 31} && numbers < std::vector{3, 5});
}

struct HistorySearch {
  KeySet range;
  EventSink sink;
  bool with_puts = false;
  std::int64_t compacted = 0;  ///< the search starts after this revision
  std::int64_t revision = 0;   ///< the search ends at this revision
};

/// Passes on the events of a watch. It does not use the search after wait() has returned.
class HistoryWatch final : public net::ClientStreamHandler {
 public:
  explicit HistoryWatch(HistorySearch& search) : search_(search) {}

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
  /// search must start again after HistorySearch::compacted.
  Result<> wait(const std::function<void()>& poll) {
    constexpr std::chrono::milliseconds kPollInterval(50);
    std::unique_lock lock(mutex_);
    while (!finished_.wait_for(lock, kPollInterval, [&] { return outcome_.has_value(); })) {
      if (++silent_polls_ * kPollInterval > std::chrono::minutes(1))
        finish(fail(Code::kDeadlineExceeded, "the member sent nothing for a minute"));
      lock.unlock();
      poll();
      lock.lock();
    }
    return *outcome_;
  }

 private:
  void take(const etcdserverpb::WatchResponse& response) {
    if (response.compact_revision() > 0) {
      search_.compacted = response.compact_revision();
      return finish(fail(Code::kOutOfRange, "the history was compacted"));
    }
    if (response.canceled())
      return finish(fail(Code::kFailedPrecondition, response.cancel_reason()));
    // The revision that the watch has reached. A response without events reports progress.
    std::int64_t passed = response.created() ? 0 : response.header().revision();
    for (const auto& event : response.events()) {
      passed = event.kv().mod_revision();
      if (auto sent = pass_on(event); !sent) return finish(std::move(sent));
    }
    if (passed >= search_.revision && !response.fragment()) finish({});
  }

  Result<> pass_on(const mvccpb::Event& event) const {
    const mvccpb::KeyValue& kv = event.kv();
    if (kv.mod_revision() > search_.revision || !search_.range.contains(kv.key())) return {};
    return search_.sink(
        {kv.key(), kv.create_revision(), kv.mod_revision(), kv.version(), kv.value(), kv.lease()},
        event.type() == mvccpb::Event::DELETE);
  }

  void finish(Result<> outcome) {
    if (!outcome_) outcome_.emplace(std::move(outcome));
    finished_.notify_all();
  }

  HistorySearch& search_;
  std::mutex mutex_;
  std::condition_variable finished_;
  int silent_polls_ = 0;
  std::optional<Result<>> outcome_;
};

/// Runs one watch until it has reached `search.revision`. Without progress requests, only an event
/// of that revision shows that the history is complete, so the watch must then cover all keys.
Result<> watch_history(client::Client& member, bool with_progress, HistorySearch& search) {
  const auto bound = [&](const std::string& key) {
    return key.empty() || !with_progress ? std::string(1, '\0') : key;
  };
  etcdserverpb::WatchRequest request;
  auto& create = *request.mutable_create_request();
  create.set_key(bound(search.range.bounds().first));
  create.set_range_end(bound(search.range.bounds().end));
  create.set_start_revision(search.compacted + 1);
  create.set_fragment(true);
  if (with_progress && !search.with_puts)
    create.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  const auto watch = std::make_shared<HistoryWatch>(search);
  net::ClientStream stream = member.open("/etcdserverpb.Watch/Watch", watch);
  stream.send(SharedBytes::copy(request.SerializeAsString()));
  request.mutable_progress_request();
  // etcd drops a progress request while the watch is catching up.
  const auto poll = [&] {
    if (with_progress) stream.send(SharedBytes::copy(request.SerializeAsString()));
  };
  auto outcome = watch->wait(poll);
  stream.cancel();
  return outcome;
}

/// Calls `on_compaction` each time that the search has to start at a later revision.
Result<> search_history(MemberReader member, HistorySearch& search,
                        const std::function<Result<>()>& on_compaction, const char* advice) {
  TRUSS_ASSIGN(const client::Header now, current_header(member, search.range));
  // Only recent releases deny this call to users other than root.
  const auto status = member.client.status();
  if (!status && status.error().code != Code::kPermissionDenied) return Unexpected(status.error());
  const bool with_progress = !status || reports_progress_in_order(status->version);
  search.revision = now.revision;
  // Revision 1 is the empty store.
  while (std::max<std::int64_t>(search.compacted, 1) < search.revision) {
    const std::int64_t before = search.compacted;
    auto done = watch_history(member.client, with_progress, search);
    if (done) break;
    if (search.compacted <= before) {
      done.error().message += advice;
      return fail("cannot search the history of " + member.client.endpoint(), done.error());
    }
    TRUSS_TRY(on_compaction());
  }
  return {};
}

/// Returns each deleted key as it was before its deletion. Neighboring keys that one revision
/// deleted are read with one range request.
class KeysBeforeDeletion final : public KeySource {
 public:
  KeysBeforeDeletion(MemberReader member, Deletions& deletions)
      : member_(member), deletions_(deletions), unread_(deletions.keys.begin()) {}

  Result<std::optional<schema::KeyValueView>> next() override {
    while (range_reader_ || unread_ != deletions_.keys.end()) {
      if (!range_reader_) TRUSS_TRY(open_next_range());
      TRUSS_ASSIGN(const auto kv, range_reader_->next());
      if (kv && deletions_.keys.contains(std::string(kv->key)))
        return before_deletion_timestamp(*kv);
      if (!kv) range_reader_.reset();
    }
    return std::nullopt;
  }
  std::int64_t revision() const override { return deletions_.revision; }

 private:
  /// Returns the last version of a Kubernetes object without a deletionTimestamp.
  Result<std::optional<schema::KeyValueView>> before_deletion_timestamp(schema::KeyValueView kv) {
    while (kv.version > 1 && kv.mod_revision > deletions_.compacted &&
           has_deletion_timestamp(kv.value)) {
      TRUSS_ASSIGN(auto earlier,
                   member_.client.range(kv.key, {}, 0, kv.mod_revision - 1, member_.serializable));
      if (earlier.kvs.empty()) break;
      unmarked_ = std::move(earlier.kvs.front());
      deletions_.keys[unmarked_.key] = kv.mod_revision;
      kv = {unmarked_.key,     unmarked_.create_revision, unmarked_.mod_revision,
            unmarked_.version, unmarked_.value,           unmarked_.lease};
    }
    return kv;
  }

  Result<> open_next_range() {
    const auto first = unread_;
    while (unread_ != deletions_.keys.end() && unread_->second == first->second) ++unread_;
    const KeyRange range{first->first, std::prev(unread_)->first + '\0'};
    TRUSS_ASSIGN(range_reader_, live_keys(member_, range, first->second - 1));
    return {};
  }

  MemberReader member_;
  Deletions& deletions_;
  client::KeyValue unmarked_;
  std::map<std::string, std::int64_t>::const_iterator unread_;
  std::unique_ptr<KeySource> range_reader_;
};

}  // namespace

Result<std::int64_t> live_history(MemberReader member, const KeySet& range, const EventSink& sink) {
  bool started = false;
  const auto send = [&](const schema::KeyValueView& kv, bool deleted) {
    started = true;
    return sink(kv, deleted);
  };
  HistorySearch search{range, send, true};
  const auto send_compacted_state = [&]() -> Result<> {
    if (started)
      return fail(Code::kFailedPrecondition,
                  "a compaction interrupted the listing; run the command again");
    TRUSS_ASSIGN(const auto keys, live_keys(member, range, search.compacted));
    return for_each_key(*keys, [&](const schema::KeyValueView& kv) { return send(kv, false); });
  };
  TRUSS_TRY(search_history(member, search, send_compacted_state, ""));
  return search.compacted;
}

Result<Deletions> find_deletions(MemberReader member, const KeySet& range,
                                 const DeletionFilter& filter) {
  constexpr std::uint64_t kMaxKeyMemory = 256 << 20;
  constexpr std::uint64_t kNodeBytes = 80;  // the estimated overhead of one entry
  Deletions out;
  std::uint64_t bytes = 0;
  const auto list = [&](ByteView key, std::int64_t revision) {
    if (out.listed.empty() || out.listed.back().revisions.last != revision) {
      out.listed.push_back({{revision, revision}, 0, std::string(key)});
      bytes += key.size() + kNodeBytes;
    }
    ++out.listed.back().keys;
  };
  const auto add = [&](const schema::KeyValueView& kv, bool deleted) -> Result<> {
    if (!deleted || !filter.revisions.contains(kv.mod_revision)) return {};
    if (out.keys.insert_or_assign(std::string(kv.key), kv.mod_revision).second)
      bytes += kv.key.size() + kNodeBytes;
    if (filter.is_listed && filter.is_listed(kv.key)) list(kv.key, kv.mod_revision);
    if (bytes <= kMaxKeyMemory) return {};
    return fail(Code::kFailedPrecondition, "too many keys were deleted");
  };
  const auto forget = [&] {
    out = {};
    bytes = 0;
    return Result<>();
  };
  HistorySearch search{range, add};
  TRUSS_TRY(
      search_history(member, search, forget, "; use --rev to name a revision before the deletion"));
  out.compacted = search.compacted;
  out.revision = search.revision;
  return out;
}

bool has_deletion_timestamp(ByteView value) {
  const auto metadata = display::object_metadata(value);
  return metadata && metadata->marked;
}

std::unique_ptr<KeySource> keys_before(MemberReader member, Deletions& deletions) {
  return std::make_unique<KeysBeforeDeletion>(member, deletions);
}

}  // namespace truss::snaptool
