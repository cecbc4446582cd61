#include "truss/bolttool/move_bucket.h"

#include <algorithm>
#include <span>

#include "truss/bolt/walk.h"
#include "truss/bolttool/buckets.h"

namespace truss::bolttool {
namespace {

Result<bolt::Bucket> make_buckets(bolt::Tx& tx, std::span<const std::string> names) {
  bolt::Bucket at = tx.top();
  for (const std::string& name : names) {
    TRUSS_ASSIGN(at, at.create_bucket_if_absent(name));
  }
  return at;
}

/// Copies buckets recursively from the image into the transaction.
struct Mover {
  const Image& image;
  bolt::Tx& tx;
  std::vector<std::string> source;  ///< path of the bucket being read
  std::uint64_t stayed = 0;  ///< the number of keys that remain in the source because of a conflict

  /// With `flatten`, the contents of each direct child bucket go into `to` itself.
  Result<> copy_contents(const bolt::Bucket& from, bolt::Bucket to, bool flatten) {
    if (from.sequence() > to.sequence()) TRUSS_TRY(to.set_sequence(from.sequence()));
    Result<> done;
    TRUSS_TRY(for_each_pair(image, from, false, [&](const bolt::KeyValue& kv) {
      done = kv.is_bucket ? bucket(from, kv, to, flatten) : pair(kv, to);
      return done.has_value();
    }));
    return done;
  }

  Result<> bucket(const bolt::Bucket& from, const bolt::KeyValue& kv, bolt::Bucket to,
                  bool flatten) {
    TRUSS_ASSIGN(const bolt::Bucket inside, open_nested(image, from, kv));
    if (!flatten) {
      TRUSS_ASSIGN(to, to.create_bucket_if_absent(kv.key));
    }
    source.emplace_back(kv.key);
    TRUSS_TRY(copy_contents(inside, to, false));
    source.pop_back();
    return {};
  }

  Result<> pair(const bolt::KeyValue& kv, bolt::Bucket to) {
    TRUSS_ASSIGN(const auto there, to.get(kv.key));
    if (there && *there != kv.value) {
      // The source bucket has already been removed, so it is created again for the conflicting key.
      ++stayed;
      TRUSS_ASSIGN(to, make_buckets(tx, source));
    }
    return to.put(kv.key, kv.value);
  }
};

}  // namespace

Result<std::uint64_t> move_bucket(const Image& image, bolt::Tx& tx, const BucketMove& move) {
  // Reject the move if one path is a prefix of the other. An empty `move.to` deletes the bucket.
  const auto [from_end, to_end] = std::ranges::mismatch(move.from, move.to);
  if (from_end == move.from.end() || (!move.to.empty() && to_end == move.to.end()))
    return fail(Code::kInvalidArgument,
                "cannot move the bucket, because the source and the destination are nested in one "
                "another: move the bucket to a temporary name first");
  TRUSS_TRY(bolt::reachable_pages(image.view(), image.meta()));  // rejects cyclic buckets
  TRUSS_ASSIGN(const bolt::Bucket from, find_bucket(image, move.from));
  TRUSS_ASSIGN(bolt::Bucket parent,
               make_buckets(tx, std::span(move.from).first(move.from.size() - 1)));
  TRUSS_TRY(parent.remove_bucket(move.from.back()));
  if (move.to.empty()) return 0;
  TRUSS_ASSIGN(const bolt::Bucket to, make_buckets(tx, move.to));
  Mover mover{image, tx, move.from};
  TRUSS_TRY(mover.copy_contents(from, to, move.flatten));
  return mover.stayed;
}

}  // namespace truss::bolttool
