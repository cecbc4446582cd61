/// For the plain functions of SHA-1: SHA1() loads OpenSSL's providers, which stay in memory.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#include <algorithm>

#include "truss/cluster/member.h"
#include "truss/common/coding.h"
#include "truss/common/format.h"

namespace truss::cluster {
namespace {

/// The first eight bytes of SHA-1, big-endian.
std::uint64_t sha1_prefix(std::string_view bytes) {
  unsigned char digest[SHA_DIGEST_LENGTH];
  SHA_CTX sha;
  SHA1_Init(&sha);
  SHA1_Update(&sha, bytes.data(), bytes.size());
  SHA1_Final(digest, &sha);
  return load_be64(reinterpret_cast<const char*>(digest));
}

}  // namespace

raft::NodeId compute_member_id(std::vector<std::string> peer_urls, std::string_view token,
                               std::int64_t unix_seconds) {
  std::sort(peer_urls.begin(), peer_urls.end());
  std::string text;
  for (const std::string& url : peer_urls) text += url;
  text += token;
  if (unix_seconds != 0) text += std::to_string(unix_seconds);
  return raft::NodeId(sha1_prefix(text));
}

ClusterId compute_cluster_id(std::vector<raft::NodeId> members) {
  std::sort(members.begin(), members.end());
  std::string bytes(members.size() * 8, '\0');
  for (std::size_t i = 0; i < members.size(); ++i) store_be64(&bytes[i * 8], members[i].value());
  return ClusterId(sha1_prefix(bytes));
}

std::string id_text(std::uint64_t id) { return hex_text(id); }

}  // namespace truss::cluster
