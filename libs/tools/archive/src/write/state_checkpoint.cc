#include "write/state_checkpoint.h"

#include "format/crypto.h"

// An "anchor" is a StateCheckpoint: a HashKV result of the cluster, and a running digest (`chain`)
// of the archived revisions that follow the revision `after`.
namespace truss::archive {
namespace {

constexpr auto kAnchorLayout = [](auto& anchor, auto& field) {
  field(1, anchor.hash, kClusterHashLayout);
  field(2, anchor.after);
  field(3, anchor.chain);
};

}  // namespace

void StateCheckpoint::extend(ByteView digest) {
  chain = short_digest({}, chain + std::string(digest));
}

std::string encode_anchor(const StateCheckpoint& anchor) {
  return encode_proto(anchor, kAnchorLayout);
}

std::optional<StateCheckpoint> decode_anchor(ByteView bytes) {
  auto anchor = decode_proto<StateCheckpoint>(bytes, kAnchorLayout);
  if (anchor && (anchor->after < 1 || anchor->after > anchor->hash.revision)) return std::nullopt;
  return anchor;
}

}  // namespace truss::archive
