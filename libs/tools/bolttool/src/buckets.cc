#include "truss/bolttool/buckets.h"

namespace truss::bolttool {
namespace {

Unexpected out_of_order(const Image& image, ByteView key) {
  return Unexpected(
      image.view().corrupt(key.data(), "the key " + truss::quoted(key.substr(0, 64)) +
                                           " is out of order, or its page is referenced twice"));
}

}  // namespace

Result<bolt::Bucket> find_bucket(const Image& image, const std::vector<std::string>& path) {
  bolt::Bucket at = image.tx().top();
  std::string way;
  for (const std::string& name : path) {
    way += (way.empty() ? "" : "/") + name;
    TRUSS_ASSIGN(const auto inside, at.bucket(name));
    if (!inside)
      return fail(Code::kNotFound, "bolt " + image.path() + ": no bucket " + truss::quoted(way));
    at = *inside;
  }
  return at;
}

Result<bolt::Bucket> open_nested(const Image& image, const bolt::Bucket& parent,
                                 const bolt::KeyValue& kv) {
  TRUSS_ASSIGN(const auto inside, parent.bucket(kv.key));
  if (!inside) return out_of_order(image, kv.key);
  return *inside;
}

Result<std::optional<bolt::KeyValue>> find_pair(const bolt::Bucket& bucket, ByteView key) {
  // A seek for an absent key would also read the next leaf, which may be corrupt.
  TRUSS_ASSIGN(const auto value, bucket.get(key));
  if (!value) {
    TRUSS_ASSIGN(const auto nested, bucket.bucket(key));
    if (!nested) return std::nullopt;
  }
  return bucket.cursor().seek(key);
}

Result<> for_each_pair(const Image& image, const bolt::Bucket& bucket, bool reverse,
                       const std::function<bool(const bolt::KeyValue&)>& visit) {
  bolt::Cursor cursor = bucket.cursor();
  TRUSS_ASSIGN(auto kv, reverse ? cursor.last() : cursor.first());
  while (kv && visit(*kv)) {
    const ByteView previous = kv->key;
    TRUSS_ASSIGN(kv, reverse ? cursor.prev() : cursor.next());
    if (kv && (reverse ? kv->key >= previous : kv->key <= previous))
      return out_of_order(image, kv->key);
  }
  return {};
}

}  // namespace truss::bolttool
