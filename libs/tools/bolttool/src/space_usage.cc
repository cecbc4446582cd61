#include "truss/bolttool/space_usage.h"

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <deque>
#include <numeric>
#include <utility>

#include "truss/bolttool/buckets.h"
#include "truss/bolttool/typed_names.h"
#include "truss/common/format.h"
#include "truss/schema/key_value.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"
#include "truss/tool/values.h"

namespace truss::bolttool {
namespace {

using Rows = std::vector<UsageRow>;
/// Each name occurs once.
using WeightsByKey = std::deque<std::pair<ByteView, Weight>>;

/// Finds the entries of a WeightsByKey by name. A hash map of the entries themselves would need up
/// to three times their memory while it grows, and would not keep them in the order of the file.
class WeightIndex {
 public:
  /// `weights` is borrowed and empty. Room for `expected` names costs one byte each until it is
  /// used.
  explicit WeightIndex(WeightsByKey& weights, std::size_t expected = 0) : weights_(weights) {
    entries_.reserve(expected);
  }

  /// Returns the weight of `name`, and appends an entry if the name is new.
  Weight& operator[](ByteView name) {
    const auto append = [&](const auto& construct) {
      construct(&weights_.emplace_back(name, Weight()));
    };
    return (*entries_.lazy_emplace(name, append))->second;
  }

 private:
  using Entry = WeightsByKey::value_type;
  /// The hash function and the equality of entries and names.
  struct ByName {
    using is_transparent = void;
    static ByteView name_of(ByteView name) { return name; }
    static ByteView name_of(const Entry* entry) { return entry->first; }
    std::size_t operator()(const auto& a) const { return absl::Hash<ByteView>()(name_of(a)); }
    bool operator()(const auto& a, const auto& b) const { return name_of(a) == name_of(b); }
  };

  WeightsByKey& weights_;
  absl::flat_hash_set<Entry*, ByName, ByName> entries_;
};

Weight weight_of(const StoredRevision& r) {
  return {.live = r.live ? r.bytes : 0,
          .history = r.live ? 0 : r.bytes,
          .keys = r.live ? 1U : 0U,
          .revisions = 1};
}

/// The pairs of the bucket `key` that belong to no key.
struct OtherPairs {
  std::uint64_t bytes = 0;
  std::uint64_t undecodable = 0;  ///< The others are the empty records of revision bumps.
};

std::uint64_t count_revisions(const Census& census) {
  const auto keys =
      std::ranges::find(census.buckets, std::vector<ByteView>{"key"}, &BucketUse::path);
  return keys == census.buckets.end() ? 0 : keys->pairs;
}

/// Calls `visit` for each revision, after adding it to `keys`.
Result<OtherPairs> scan_revisions(const Image& image, const Census& census, WeightsByKey& keys,
                                  const std::function<void(const StoredRevision&)>& visit) {
  TRUSS_ASSIGN(const bolt::Bucket bucket, find_bucket(image, {"key"}));
  OtherPairs other;
  WeightIndex index(keys, count_revisions(census));
  TRUSS_TRY(for_each_pair(image, bucket, true, [&](const bolt::KeyValue& kv) {
    const ByteView stored(kv.key.data(), kv.key.size() + kv.value.size());
    const std::uint64_t bytes = bolt::kElementBytes + stored.size();
    const auto at = schema::decode_revision(kv.key);
    const auto record = schema::decode_key_value(kv.value);
    if (!at || !record || record->key.empty()) {
      other.bytes += bytes;
      other.undecodable += at && kv.value.empty() ? 0U : 1U;
      return true;
    }
    Weight& weight = index[record->key];
    const StoredRevision revision{at->revision.main,
                                  record->key,
                                  record->lease,
                                  weight.revisions == 0 && !at->tombstone,
                                  stored,
                                  bytes};
    weight.add(weight_of(revision));
    visit(revision);
    return true;
  }));
  return other;
}

/// `/registry/pods` of `/registry/pods/a/b` for two parts.
ByteView prefix_of(ByteView key, std::uint64_t parts) {
  std::size_t at = key.starts_with('/') ? 1 : 0;
  for (std::uint64_t i = 0; i < parts; ++i) {
    const std::size_t slash = key.find('/', at);
    if (slash == ByteView::npos) return key.substr(0, std::max<std::size_t>(at, 0));
    at = slash + 1;
  }
  return key.substr(0, at);
}

/// Returns the `most` heaviest entries of `groups` as rows, and the sum of the others as one row.
template <class Groups, class Name>
Rows largest(const Groups& groups, std::uint64_t most, bool by_count, const Name& name_of) {
  std::vector<const typename Groups::value_type*> order;
  order.reserve(groups.size());
  for (const auto& group : groups) order.push_back(&group);
  const std::size_t shown = most == 0 ? order.size() : std::min<std::size_t>(most, order.size());
  const auto end = order.begin() + static_cast<std::ptrdiff_t>(shown);
  std::partial_sort(order.begin(), end, order.end(), [&](const auto* a, const auto* b) {
    const auto x = by_count ? a->second.revisions : a->second.total();
    const auto y = by_count ? b->second.revisions : b->second.total();
    return x != y ? x > y : a->first < b->first;
  });
  Rows rows;
  for (auto at = order.begin(); at != end; ++at) rows.push_back({name_of(**at), (*at)->second});
  if (end == order.end()) return rows;
  rows.push_back({"(" + std::to_string(order.size() - shown) + " others)", {}});
  for (auto at = end; at != order.end(); ++at) rows.back().weight.add((*at)->second);
  return rows;
}

/// Groups the keys that start with `parent` by their first `depth` path segments. Stops as soon as
/// there are `limit` groups.
WeightsByKey group_by_prefix(const WeightsByKey& keys, ByteView parent, std::uint64_t depth,
                             std::size_t limit = SIZE_MAX) {
  WeightsByKey groups;
  WeightIndex index(groups);
  for (const auto& [key, weight] : keys) {
    if (key.starts_with(parent)) index[prefix_of(key, depth)].add(weight);
    if (groups.size() == limit) break;
  }
  return groups;
}

/// A few large parts explain a prefix, but thousands of small ones would only hide it.
bool are_informative(std::vector<std::uint64_t> sizes, std::uint64_t all_bytes) {
  constexpr std::size_t kLeading = 5, kMostParts = 100;
  std::ranges::sort(sizes, std::greater());
  const std::uint64_t sum = std::reduce(sizes.begin(), sizes.end());
  if (sizes.size() <= kMostParts && sum >= all_bytes / 10 * 9) return true;
  sizes.resize(std::min(sizes.size(), kLeading));
  return std::reduce(sizes.begin(), sizes.end()) >= sum / 2;
}

/// Returns the groups of group_by_prefix() if they are informative.
std::optional<WeightsByKey> informative_parts(const WeightsByKey& keys, ByteView parent,
                                              std::uint64_t depth, std::uint64_t all_bytes) {
  // Merged parts are fewer and larger, so they are informative if the parts are. Merging by hash
  // thus rules out a directory for each key without holding all those directories.
  std::vector<std::uint64_t> sizes(4096);
  for (const auto& [key, weight] : keys) {
    if (key.starts_with(parent))
      sizes[absl::Hash<ByteView>()(prefix_of(key, depth)) % sizes.size()] += weight.total();
  }
  std::erase(sizes, 0U);
  if (!are_informative(std::exchange(sizes, {}), all_bytes)) return std::nullopt;
  WeightsByKey parts = group_by_prefix(keys, parent, depth);
  for (const auto& [prefix, weight] : parts) sizes.push_back(weight.total());
  if (!are_informative(std::move(sizes), all_bytes)) return std::nullopt;
  return parts;
}

/// Starts with one path segment, and subdivides each prefix that holds most of the bytes.
WeightsByKey group_by_useful_prefix(const WeightsByKey& all_keys, std::uint64_t all_bytes) {
  constexpr std::uint64_t kMostDepth = 8;
  constexpr std::size_t kManyDirectories = 1 << 15;
  // A directory has the same prefixes as its keys, so a few directories can stand for all keys.
  const WeightsByKey directories = group_by_prefix(all_keys, "", kMostDepth, kManyDirectories);
  const WeightsByKey& keys = directories.size() < kManyDirectories ? directories : all_keys;
  WeightsByKey groups = group_by_prefix(keys, "", 1);
  for (std::uint64_t depth = 2; depth <= kMostDepth; ++depth) {
    const auto dominant = std::ranges::find_if(
        groups, [&](const auto& group) { return group.second.total() > all_bytes / 2; });
    if (dominant == groups.end()) break;
    const ByteView parent = dominant->first;
    if (prefix_of(parent, depth - 2).size() == parent.size()) break;  // It has no subdirectories.
    const auto parts = informative_parts(keys, parent, depth, all_bytes);
    if (!parts) break;
    groups.erase(dominant);
    groups.insert(groups.end(), parts->begin(), parts->end());
  }
  return groups;
}

/// The revisions that were written with a lease, or with none.
struct Leases {
  void add(const StoredRevision& r) {
    weights[r.lease].add(weight_of(r));
    Keys& known = keys.try_emplace(r.lease, Keys{r.key}).first->second;
    known.several = known.several || known.common != r.key;
    const auto differs = std::ranges::mismatch(known.common, r.key).in1;
    known.common = known.common.substr(0, static_cast<std::size_t>(differs - known.common.begin()));
  }

  /// Reads the bucket `lease`. Call it after the last add(). Errors: kCorruption.
  Result<> read_stored(const Image& image) {
    TRUSS_ASSIGN(const auto bucket, image.tx().bucket("lease"));
    if (!bucket) return {};
    return for_each_pair(image, *bucket, false, [&](const bolt::KeyValue& kv) {
      if (kv.key.size() != sizeof(std::int64_t)) return true;
      const auto id = static_cast<std::int64_t>(load_be64(kv.key.data()));
      stored[id] = kv.value;
      const Weight& weight = weights[id];  // A lease without keys gets a row too.
      without_keys += weight.keys == 0 ? 1U : 0U;
      return true;
    });
  }

  /// Returns, for example, `694d77aa9e38260f (TTL 3600 s) /registry/events/*`.
  std::string name_of(std::int64_t id) const {
    if (id == 0) return "(no lease)";
    std::string state = "ended";
    if (const auto record = stored.find(id); record != stored.end()) {
      const auto lease = schema::decode_lease(record->second);
      state = lease ? "TTL " + std::to_string(lease->ttl) + " s" : "unreadable";
    }
    const std::string name = hex_text(static_cast<std::uint64_t>(id), 16) + " (" + state + ") ";
    const auto known = keys.find(id);
    if (known == keys.end()) return name + "no keys";
    return name + tool::printable(known->second.common) + (known->second.several ? "*" : "");
  }

  struct Keys {
    ByteView common;  ///< the longest prefix of all keys
    bool several = false;
  };
  absl::flat_hash_map<std::int64_t, Weight> weights;
  absl::flat_hash_map<std::int64_t, Keys> keys;
  absl::flat_hash_map<std::int64_t, ByteView> stored;  ///< the records of the bucket `lease`
  std::uint64_t without_keys = 0;
};

/// Tenths of the revisions, the newest first.
class Ages {
 public:
  explicit Ages(std::int64_t newest) : newest_(std::max<std::int64_t>(newest, 1)) {
    for (std::int64_t i = 0; i < kParts; ++i) {
      rows_.push_back({"revisions " + std::to_string(first(i)) + " to " +
                           std::to_string(i == 0 ? newest_ : first(i - 1) - 1),
                       {}});
    }
  }
  void add(const StoredRevision& r) {
    const std::int64_t back = std::clamp<std::int64_t>(newest_ - r.revision, 0, newest_ - 1);
    const auto part = std::min<std::int64_t>(back * kParts / newest_, kParts - 1);
    rows_[static_cast<std::size_t>(part)].weight.add(weight_of(r));
  }
  Rows rows() const { return rows_; }

 private:
  static constexpr std::int64_t kParts = 10;
  std::int64_t first(std::int64_t part) const {
    // The lowest revision whose distance from the newest falls into `part`.
    if (part == kParts - 1) return std::min<std::int64_t>(1, newest_);
    const std::int64_t most_back = ((part + 1) * newest_ + kParts - 1) / kParts - 1;
    return newest_ - most_back;
  }
  std::int64_t newest_;
  Rows rows_;
};

Rows by_bucket(const Census& census, std::uint64_t page_size, std::uint64_t most) {
  std::vector<std::pair<std::string, Weight>> buckets;
  for (const BucketUse& use : census.buckets) {
    if (use.path.empty()) continue;
    buckets.emplace_back(
        shown_path(use.path),
        Weight{.live = use.pages() * page_size, .keys = use.pairs, .revisions = use.pairs});
  }
  return largest(buckets, most, false, [](const auto& bucket) { return bucket.first; });
}

UsageRow overhead(std::string name, std::uint64_t bytes) {
  UsageRow row{std::move(name), {}, false};
  row.weight.live = bytes;
  return row;
}

UsageRow vacancy(std::string name, std::uint64_t bytes) {
  UsageRow row{std::move(name), {}, false};
  row.weight.vacant = bytes;
  return row;
}

/// The rows for all that no key or bucket stands for.
Rows remainder(const Image& image, const Census& census, std::uint64_t counted) {
  const std::uint64_t size = image.page_size();
  Rows rows;
  const auto add = [&](const char* name, std::uint64_t bytes,
                       UsageRow (*row)(std::string, std::uint64_t)) {
    counted += bytes;
    if (bytes > 0) rows.push_back(row(name, bytes));
  };
  add("(free pages)", census.free_pages * size, vacancy);
  add("(freelist)", census.freelist_pages * size, overhead);
  add("(lost pages)", census.lost_pages * size, vacancy);
  add("(meta pages)", 2 * size, overhead);
  const std::uint64_t end = image.view().page_limit * size;
  add("(past the high-water mark)", image.file_bytes() > end ? image.file_bytes() - end : 0,
      vacancy);
  if (image.file_bytes() > counted) {
    rows.push_back(vacancy("(rest of tree pages)", image.file_bytes() - counted));
  }
  return rows;
}

}  // namespace

struct SpaceUsage::Impl {
  Rows revision_rows(const UsageOptions& options) const {
    if (options.by == "age") return ages ? ages->rows() : Rows();
    if (options.by == "lease") {
      return largest(leases.weights, options.rows, false,
                     [&](const auto& lease) { return leases.name_of(lease.first); });
    }
    if (options.by != "prefix") {
      return largest(keys, options.rows, options.by == "versions", [](const auto& key) {
        return tool::printable(key.first) + (key.second.keys == 0 ? " (deleted)" : "");
      });
    }
    return largest(options.depth ? group_by_prefix(keys, "", *options.depth)
                                 : group_by_useful_prefix(keys, all.total()),
                   options.rows, false, [](const auto& group) {
                     return group.first.empty() ? "(keys without /)" : tool::printable(group.first);
                   });
  }

  Rows measured_rows(const UsageOptions& options) const {
    if (options.by == "bucket") return by_bucket(census, image.page_size(), options.rows);
    Rows rows = revision_rows(options);
    if (other.bytes > 0) rows.push_back(overhead("(no revisions)", other.bytes));
    std::uint64_t others = 0;
    for (const BucketUse& use : census.buckets) {
      if (!use.path.empty() && use.path[0] != "key") others += use.pages() * image.page_size();
    }
    if (others > 0) rows.push_back(overhead("(other buckets)", others));
    return rows;
  }

  const Image& image;
  const Census& census;
  WeightsByKey keys{};
  Leases leases{};
  std::optional<Ages> ages{};
  Weight all{};
  OtherPairs other{};
};

Result<> for_each_revision(const Image& image, const Census& census,
                           const std::function<void(const StoredRevision&)>& visit) {
  WeightsByKey keys;
  TRUSS_TRY(scan_revisions(image, census, keys, visit));
  return {};
}

SpaceUsage::SpaceUsage(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
SpaceUsage::SpaceUsage(SpaceUsage&&) noexcept = default;
SpaceUsage::~SpaceUsage() = default;

Result<SpaceUsage> SpaceUsage::read(const Image& image, const Census& census, bool etcd) {
  auto impl = std::make_unique<Impl>(Impl{image, census});
  const auto add = [&](const StoredRevision& r) {
    if (!impl->ages) impl->ages.emplace(r.revision);
    impl->ages->add(r);
    impl->leases.add(r);
    impl->all.add(weight_of(r));
  };
  if (etcd) {
    TRUSS_ASSIGN(impl->other, scan_revisions(image, census, impl->keys, add));
    TRUSS_TRY(impl->leases.read_stored(image));
  }
  return SpaceUsage(std::move(impl));
}

Rows SpaceUsage::rows(const UsageOptions& options) const {
  Rows rows = impl_->measured_rows(options);
  std::uint64_t counted = 0;
  for (const UsageRow& row : rows) counted += row.weight.total();
  const Rows rest = remainder(impl_->image, impl_->census, counted);
  rows.insert(rows.end(), rest.begin(), rest.end());
  return rows;
}

SpaceTotals SpaceUsage::totals() const {
  const Image& image = impl_->image;
  const std::uint64_t used =
      std::min(image.file_bytes(), image.view().page_limit * image.page_size());
  SpaceTotals out{.keys = impl_->all,
                  .free = (impl_->census.free_pages + impl_->census.lost_pages) * image.page_size(),
                  .preallocated = image.file_bytes() - used,
                  .leases = impl_->leases.stored.size(),
                  .leases_without_keys = impl_->leases.without_keys,
                  .undecodable = impl_->other.undecodable};
  out.overhead = used - std::min(used, out.keys.total() + out.free);
  return out;
}

bool SpaceUsage::has_leases() const {
  return impl_->leases.weights.size() > impl_->leases.weights.count(0);
}

}  // namespace truss::bolttool
