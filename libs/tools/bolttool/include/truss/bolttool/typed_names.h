#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/bolttool/buckets.h"

/// Resolves bucket names and keys from the command line, given either in printed form or as raw
/// bytes.
namespace truss::bolttool {

/// Returns true if the file is an etcd database. A bucket named `key` is not sufficient, because
/// other programs may use that name for other data.
bool is_db_of_etcd(const Image& image);

/// Returns the byte strings that `word` can denote. The result of decoding its escapes (`\x00`,
/// `\n`) comes first.
std::vector<std::string> readings_of(const std::string& word);

/// Resolves `words` to a bucket path. Each word is one bucket name, or several joined by `/`.
/// Errors: kNotFound, kCorruption.
Result<std::vector<std::string>> resolve_bucket(const Image& image,
                                                const std::vector<std::string>& words);

/// Returns the pair in `bucket` whose key `word` denotes, or nullopt if there is none.
/// \param decoded  the bucket path that selects etcd's key syntax, as in parse_key()
/// Errors: kCorruption.
Result<std::optional<bolt::KeyValue>> resolve_pair(const Image& image, const bolt::Bucket& bucket,
                                                   const std::vector<ByteView>& decoded,
                                                   const std::string& word);

/// Formats the names of nested buckets as a printable path, such as `a/b`.
std::string shown_path(const std::vector<ByteView>& buckets);

}  // namespace truss::bolttool
