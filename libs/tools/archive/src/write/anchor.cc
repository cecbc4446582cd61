#include "write/anchor.h"

#include "format/crypto.h"

namespace truss::archive {
namespace {

constexpr auto kAnchorLayout = [](auto& anchor, auto& field) {
  field(1, anchor.hash, kClusterHashLayout);
  field(2, anchor.after);
  field(3, anchor.chain);
};

}  // namespace

void Anchor::extend(ByteView digest) { chain = short_digest({}, chain + std::string(digest)); }

std::string encode_anchor(const Anchor& anchor) { return encode_proto(anchor, kAnchorLayout); }

std::optional<Anchor> decode_anchor(ByteView bytes) {
  auto anchor = decode_proto<Anchor>(bytes, kAnchorLayout);
  if (anchor && (anchor->after < 1 || anchor->after > anchor->hash.revision)) return std::nullopt;
  return anchor;
}

}  // namespace truss::archive
