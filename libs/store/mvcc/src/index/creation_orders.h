#pragma once

#include <absl/container/btree_map.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "index/generation_log.h"

namespace truss::mvcc {

/// A live key, and its create revision.
struct CreatedKey {
  std::int64_t created;
  const KeyEntry* entry;

  auto operator<=>(const CreatedKey&) const = default;
};

/// Asks for the first two keys in the order of creation, among those from `least` to `most`.
struct CreationQuery {
  Revision at;
  std::int64_t least = 0;
  std::int64_t most = INT64_MAX;
  bool descending = false;
};
using FirstCreated = std::vector<CreatedKey>;

/// The keys of one range in the order of their creation. It follows the GenerationLog, and also
/// knows the states just before the latest one, because reads run while writes continue.
class CreationOrder {
 public:
  /// `state` is the revision at which the keys are added. It must not follow the log's newest().
  explicit CreationOrder(Revision state) : followed_(state), complete_from_(state) {}

  void add(CreatedKey key) { keys_.emplace(key, Lifetime{}); }
  /// Applies the new events. Returns false if the order has become unusable.
  bool follow(const KeyRange& range, const GenerationLog& log);
  /// Returns nullopt if the query's revision is too old.
  std::optional<FirstCreated> first(const CreationQuery& query) const;
  std::size_t size() const { return keys_.size(); }

 private:
  struct Lifetime {
    Revision born{};
    Revision deleted = end_of_revision(INT64_MAX);
  };

  /// The entry of a deleted key may have been freed, but only if no read can find it anymore.
  absl::btree_map<CreatedKey, Lifetime> keys_;
  std::deque<CreatedKey> deleted_;  ///< the deleted ones of `keys_`, in the order of their deletion
  Revision followed_;
  Revision complete_from_;
};

/// Each waiter of a lock or an election asks for the oldest key of a range, and for the key before
/// its own. This class keeps the orders of the few large ranges that get such requests repeatedly,
/// so that a queue of N waiters does not cost N scans of N keys.
///
/// Thread: any, with the store's lock.
class CreationOrders {
 public:
  /// A scan of fewer keys is cheap.
  static constexpr std::size_t kMinKeys = 128;
  /// Of all orders together. A key takes about 60 bytes.
  static constexpr std::size_t kMaxKeys = 100'000;

  struct Answer {
    std::optional<FirstCreated> keys{};
    bool wants_order = false;  ///< the caller should pass the range's order to keep()
  };
  Answer first(const KeyRange& range, const GenerationLog& log, const CreationQuery& query);
  void keep(const KeyRange& range, CreationOrder order);
  void clear();

 private:
  struct Known {
    std::string key;
    std::string end;
    Revision asked_at{};
    std::optional<CreationOrder> order{};
  };

  /// Moves the range to the front, and adds it if it is new.
  Known& use(const KeyRange& range);
  void trim();

  std::mutex mutex_;
  std::list<Known> known_;
};

}  // namespace truss::mvcc
