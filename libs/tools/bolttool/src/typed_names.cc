#include "truss/bolttool/typed_names.h"

#include <span>

#include "truss/bolttool/etcd.h"
#include "truss/bolttool/intact_pairs.h"
#include "truss/common/join.h"
#include "truss/schema/revision.h"

namespace truss::bolttool {
namespace {

/// Resolves `word` and then `more` as a bucket path under `from`, and appends the bucket names to
/// `names`. A name may itself contain slashes, so the longest match is tried first.
/// Returns false if there is no such path.
Result<bool> resolve_path(const Image& image, const bolt::Bucket& from, const std::string& word,
                          std::span<const std::string> more, std::vector<std::string>& names) {
  if (names.size() > bolt::kMaxNesting) return false;
  for (std::size_t end = word.size(); end != 0 && end != std::string::npos;
       end = word.rfind('/', end - 1)) {
    TRUSS_ASSIGN(const auto kv, resolve_pair(image, from, {}, word.substr(0, end)));
    if (!kv || !kv->is_bucket) continue;
    TRUSS_ASSIGN(const bolt::Bucket inside, open_nested(image, from, *kv));
    names.emplace_back(kv->key);
    if (end == word.size() && more.empty()) return true;
    TRUSS_ASSIGN(const bool found,
                 end < word.size() ? resolve_path(image, inside, word.substr(end + 1), more, names)
                                   : resolve_path(image, inside, more[0], more.subspan(1), names));
    if (found) return true;
    names.pop_back();
  }
  return false;
}

}  // namespace

bool is_db_of_etcd(const Image& image) {
  for (const char* name : {"members_removed", "authUsers"}) {
    const auto bucket = find_bucket(image, {name});
    if (bucket || (bucket.error().code == Code::kCorruption && IntactPairs(image).find({name})))
      return true;
  }
  const auto keys = find_bucket(image, {"key"});
  bool revisions = false;
  const auto first = [&](const bolt::KeyValue& kv) {
    revisions = schema::decode_revision(kv.key).has_value();
    return false;
  };
  return keys && for_each_pair(image, *keys, false, first) && revisions;
}

std::vector<std::string> readings_of(const std::string& word) {
  std::vector<std::string> out;
  if (auto bytes = parse_key({}, word, false); bytes && *bytes != word) out.push_back(*bytes);
  out.push_back(word);
  // The quoted form of --raw.
  if (word.size() > 2 && word.starts_with('"') && word.ends_with('"')) {
    if (auto bytes = parse_key({}, word.substr(1, word.size() - 2), false)) out.push_back(*bytes);
  }
  return out;
}

Result<std::vector<std::string>> resolve_bucket(const Image& image,
                                                const std::vector<std::string>& words) {
  std::vector<std::string> names;
  if (words.empty()) return names;
  TRUSS_ASSIGN(const bolt::Bucket top, find_bucket(image, {}));
  TRUSS_ASSIGN(const bool found,
               resolve_path(image, top, words[0], std::span(words).subspan(1), names));
  if (found) return names;
  TRUSS_TRY(find_bucket(image, words));  // the error names the missing bucket
  return words;
}

Result<std::optional<bolt::KeyValue>> resolve_pair(const Image& image, const bolt::Bucket& bucket,
                                                   const std::vector<ByteView>& decoded,
                                                   const std::string& word) {
  std::vector<std::string> keys = readings_of(word);
  if (auto key = parse_key(decoded, word, false); key && *key != keys.front())
    keys.insert(keys.begin(), *key);
  std::optional<bolt::KeyValue> found;
  for (const std::string& key : keys) {
    TRUSS_ASSIGN(found, find_pair(bucket, key));
    if (found) return found;
  }
  if (decoded.size() != 1 || decoded[0] != "alarm") return found;
  // Alarm keys are printed as descriptions. There are few of them, so compare each one's text.
  TRUSS_TRY(for_each_pair(image, bucket, false, [&](const bolt::KeyValue& kv) {
    if (pair_text(decoded, kv).key == word) found = kv;
    return !found;
  }));
  return found;
}

std::string shown_path(const std::vector<ByteView>& buckets) {
  return join_words(buckets, "/", [](ByteView name) { return tool::printable(name); });
}

}  // namespace truss::bolttool
