#include "truss/bolttool/key_search.h"

#include <algorithm>

#include "truss/bolttool/etcd.h"
#include "truss/bolttool/typed_names.h"
#include "truss/schema/key_value.h"

namespace truss::bolttool {
namespace {

std::string printed_key(const std::vector<ByteView>& decoded, const bolt::KeyValue& kv) {
  std::string out;
  append_key_text(out, decoded, kv);
  return out;
}

}  // namespace

PrefixFilter::PrefixFilter(const std::vector<std::string>& prefixes, bool revision_text)
    : revision_text_(revision_text) {
  if (prefixes.empty()) prefixes_.emplace_back();
  for (const std::string& prefix : prefixes)
    for (std::string& reading : readings_of(prefix)) prefixes_.push_back(std::move(reading));
}

bool PrefixFilter::matches(ByteView key) const {
  return std::ranges::any_of(prefixes_, [&](ByteView prefix) { return key.starts_with(prefix); });
}

bool PrefixFilter::matches(const std::vector<ByteView>& decoded, const bolt::KeyValue& kv) {
  ++examined_;
  if (matches(kv.key)) return true;
  // `decoded` is the bucket's path in an etcd database, and is empty for any other file.
  if (decoded.size() != 1 || kv.is_bucket) return false;
  if (decoded[0] != "key") return matches(printed_key(decoded, kv));
  if (revision_text_ && matches(printed_key(decoded, kv))) return true;
  const auto record = schema::decode_key_value(kv.value);
  if (record && !record->key.empty()) return matches(record->key);
  ++undecodable_;
  return false;
}

Result<std::optional<bolt::KeyValue>> find_record(const Image& image, const bolt::Bucket& bucket,
                                                  const std::string& word) {
  const std::vector<ByteView> path = {"key"};
  std::optional<bolt::KeyValue> found;
  // A revision is printed as MAIN_SUB, with a final `t` for a tombstone.
  if (word.find_first_not_of("0123456789_") == std::string::npos) {
    TRUSS_TRY(for_each_pair(image, bucket, false, [&](const bolt::KeyValue& kv) {
      const std::string revision = printed_key(path, kv);
      if (revision.starts_with(word + "_") || revision == word + "t") found = kv;
      return !found;
    }));
    if (found) return found;
  }
  // Otherwise search for the etcd key, newest record first. An undecodable record could be a match.
  const std::vector<std::string> keys = readings_of(word);
  bool readable = true;
  TRUSS_TRY(for_each_pair(image, bucket, true, [&](const bolt::KeyValue& kv) {
    const auto record = schema::decode_key_value(kv.value);
    readable = record && !record->key.empty();
    if (!readable || std::ranges::count(keys, record->key) > 0) found = kv;
    return !found;
  }));
  if (readable) return found;
  return Unexpected(image.view().corrupt(
      found->key.data(), "the record of revision " + printed_key(path, *found) +
                             " cannot be decoded, and may belong to " + truss::quoted(word)));
}

}  // namespace truss::bolttool
