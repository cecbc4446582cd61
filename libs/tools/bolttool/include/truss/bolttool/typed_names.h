#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/bolttool/census.h"

/// Buckets and keys as people type them: as they were printed, or as the bytes themselves.
namespace truss::bolttool {

/// False for a file of another program, whose buckets may have the names of etcd's and other bytes.
bool is_db_of_etcd(const Image& image);

/// What a word may stand for, the printed form (`\x00`, `\n`) first.
std::vector<std::string> readings_of(const std::string& word);

/// The names of the bucket that the words mean: a word a bucket, or several with `/` between them.
/// Errors: kNotFound, kCorruption.
Result<std::vector<std::string>> resolve_bucket(const Image& image,
                                                const std::vector<std::string>& words);

/// The pair whose key the word means, or nullopt. \param decoded  as `buckets` of parse_key()
/// Errors: kCorruption.
Result<std::optional<bolt::KeyValue>> resolve_pair(const Image& image, const FoundBucket& bucket,
                                                   const std::vector<ByteView>& decoded,
                                                   const std::string& word);

}  // namespace truss::bolttool
