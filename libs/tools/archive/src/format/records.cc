#include "format/records.h"

namespace truss::archive {

std::string encode_cluster_hash(const ClusterHash& hash) {
  return encode_proto(hash, kClusterHashLayout);
}

Result<ClusterHash> decode_cluster_hash(ByteView bytes) {
  if (const auto hash = decode_proto<ClusterHash>(bytes, kClusterHashLayout)) return *hash;
  return fail(Code::kCorruption, "a recorded HashKV value cannot be decoded");
}

ByteView canonical(const schema::KeyValueView& kv, std::string& buffer) {
  buffer.resize(schema::key_value_size(kv));
  schema::write_key_value(buffer.data(), kv);
  return buffer;
}

}  // namespace truss::archive
