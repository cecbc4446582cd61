#include "write/anchor.h"

#include "format/crypto.h"

namespace truss::archive {

void Anchor::extend(ByteView digest) { chain = short_digest({}, chain + std::string(digest)); }

std::string encode_anchor(const Anchor& anchor) {
  std::string bytes;
  PbWriter out(bytes);
  out.put_bytes(1, encode_cluster_hash(anchor.hash));
  out.put_varint(2, static_cast<std::uint64_t>(anchor.after));
  out.put_bytes(3, anchor.chain);
  return bytes;
}

std::optional<Anchor> decode_anchor(ByteView bytes) {
  Anchor out;
  FieldReader in(bytes);
  while (in.next()) {
    if (in.field() == 1) out.hash = decode_cluster_hash(in.bytes()).value_or(ClusterHash{});
    if (in.field() == 2) out.after = in.int64();
    if (in.field() == 3) out.chain = in.bytes();
  }
  const bool valid = in.ok() && out.after >= 1 && out.after <= out.hash.revision;
  return valid ? std::optional(out) : std::nullopt;
}

}  // namespace truss::archive
