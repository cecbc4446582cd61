#include "format/records.h"

namespace truss::archive {

std::string encode_cluster_hash(const ClusterHash& hash) {
  std::string bytes;
  PbWriter out(bytes);
  out.field_varint(1, static_cast<std::uint64_t>(hash.revision));
  out.field_varint(2, static_cast<std::uint64_t>(hash.compact_revision));
  out.field_varint(3, hash.hash);
  return bytes;
}

Result<ClusterHash> decode_cluster_hash(ByteView bytes) {
  ClusterHash hash;
  FieldReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) hash.revision = in.int64();
    if (in.field() == 2) hash.compact_revision = in.int64();
    if (in.field() == 3) hash.hash = static_cast<std::uint32_t>(in.uint64());
  }
  if (in.ok()) return hash;
  return fail(Code::kCorruption, "a recorded HashKV value cannot be decoded");
}

ByteView canonical(const schema::KeyValueView& kv, std::string& buffer) {
  buffer.resize(schema::key_value_size(kv));
  schema::write_key_value(buffer.data(), kv);
  return buffer;
}

}  // namespace truss::archive
