#include "truss/bolttool/intact_pairs.h"

#include "untrusted_pages.h"

namespace truss::bolttool {

/// One pass over one bucket. Its functions return false when the visitor has stopped.
class IntactPairs::Walk {
 public:
  /// If `sought` is set, the walk skips the subtrees that cannot have that key.
  Walk(IntactPairs& owner, bool reverse, std::optional<ByteView> sought, const Visitor& visit)
      : owner_(owner),
        view_(owner.image_.view()),
        reverse_(reverse),
        sought_(sought),
        visit_(visit) {}

  bool bucket(const Bucket& holder) {
    const bolt::Meta& meta = owner_.image_.meta();
    if (!holder) return subtree(meta.root, meta.root_checksum, {}, 0);
    if (const std::uint64_t root = root_of(*holder))
      return subtree(root, checksum_of(*holder), {}, 0);
    bolt::PageRef page;
    if (bolt::View::load_inline(holder->value, page) &&
        owner_.seen_inline_.insert(page.data).second)
      return leaf(page, {}, true);
    return skip(holder->key, "has a corrupt inline bucket");
  }

 private:
  bolt::PageChecksum checksum_of(const bolt::KeyValue& holder) const {
    if (!owner_.image_.meta().root_checksum) return std::nullopt;
    return bolt::root_checksum_of(holder.value);
  }

  bool skip(Error fault) {
    owner_.add_fault(std::move(fault));
    return true;
  }
  bool skip(ByteView key, const char* what) {
    return skip(
        view_.corrupt(key.data(), "the key " + truss::quoted(key.substr(0, 64)) + " " + what));
  }

  std::uint32_t element(const bolt::PageRef& page, std::uint32_t step) const {
    return reverse_ ? page.count - 1 - step : step;
  }
  bool precedes(ByteView a, ByteView b) const { return reverse_ ? b < a : a < b; }

  bool subtree(std::uint64_t id, bolt::PageChecksum checksum, const bolt::KeyBounds& bounds,
               std::size_t depth) {
    bolt::PageRef page;
    if (!view_.load(id, page)) return skip(view_.explain(id));
    const bool verified = page.matches(checksum);
    // A page that contradicts only its parent is outdated or misplaced, whatever its records say.
    if (!verified && page.has_trailer() && page.matches(std::nullopt))
      return skip(view_.explain(id));
    if (depth > bolt::kMaxWalkDepth || !owner_.seen_.insert({id, 1}))
      return skip(view_.corrupt_page(id, "the page is referenced twice, or is too deep"));
    if (!verified) owner_.add_fault(view_.explain(id));
    if (page.leaf) return leaf(page, bounds, verified);
    for (std::uint32_t step = 0; step < page.count; ++step) {
      const std::uint32_t i = element(page, step);
      const bolt::KeyBounds below = bounds_below(page, i, bounds);
      if (sought_ && verified && !in_bounds(*sought_, below)) continue;
      const auto expected = checksum ? bolt::PageChecksum(page.checksum(i)) : std::nullopt;
      if (!subtree(page.child(i), expected, below, depth + 1)) return false;
    }
    return true;
  }

  bool leaf(const bolt::PageRef& page, const bolt::KeyBounds& bounds, bool verified) {
    for (std::uint32_t step = 0; step < page.count; ++step) {
      const std::uint32_t i = element(page, step);
      bolt::KeyValue kv;
      if (!page.pair(i, kv)) {
        if (verified) skip(view_.explain_element(page, i));
      } else if (verified || page.record_matches(i, kv) || leads_to_intact_page(kv)) {
        if (is_in_place(kv.key, bounds) && !visit_(kv)) return false;
      }
    }
    return true;
  }

  bool leads_to_intact_page(const bolt::KeyValue& kv) const {
    bolt::PageRef root;
    return view_.load(root_of(kv), checksum_of(kv), root);
  }

  /// Without checksums, either of two keys that are out of order may be the corrupt one. The second
  /// is left out only if the branch above it contradicts it too.
  bool is_in_place(ByteView key, const bolt::KeyBounds& bounds) {
    if (previous_ && !precedes(*previous_, key)) {
      skip(key, "is out of order, so this key or the one before it is corrupt");
      if (!in_bounds(key, bounds)) return false;
    }
    previous_ = key;
    return true;
  }

  IntactPairs& owner_;
  const bolt::View& view_;
  const bool reverse_;
  const std::optional<ByteView> sought_;
  const Visitor& visit_;
  std::optional<ByteView> previous_;
};

void IntactPairs::for_each(const Bucket& bucket, bool reverse, const Visitor& visit) {
  Walk(*this, reverse, std::nullopt, visit).bucket(bucket);
}

Result<IntactPairs::Bucket> IntactPairs::find(const std::vector<std::string>& path) {
  Bucket at;
  for (const std::string& name : path) {
    Bucket found;
    const Visitor match = [&](const bolt::KeyValue& kv) {
      if (kv.is_bucket && kv.key == name) found = kv;
      return !found;
    };
    Walk(*this, false, ByteView(name), match).bucket(at);
    if (!found && !faults_.empty()) return Unexpected(faults_.front());
    if (!found)
      return fail(Code::kNotFound, "bolt " + image_.path() + ": no bucket " + truss::quoted(name));
    at = found;
  }
  return at;
}

void IntactPairs::add_fault(Error fault) {
  if (++fault_count_ <= kMaxKeptFaults) faults_.push_back(std::move(fault));
}

}  // namespace truss::bolttool
