#include "write/state_checkpoint.h"

#include "format/crypto.h"

namespace truss::archive {
namespace {

constexpr auto kStateCheckpointLayout = [](auto& state_checkpoint, auto& field) {
  field(1, state_checkpoint.hash, kClusterHashLayout);
  field(2, state_checkpoint.after);
  field(3, state_checkpoint.chain);
};

}  // namespace

void StateCheckpoint::extend(ByteView digest) {
  chain = short_digest({}, chain + std::string(digest));
}

std::string encode_state_checkpoint(const StateCheckpoint& state_checkpoint) {
  return encode_proto(state_checkpoint, kStateCheckpointLayout);
}

std::optional<StateCheckpoint> decode_state_checkpoint(ByteView bytes) {
  auto state_checkpoint = decode_proto<StateCheckpoint>(bytes, kStateCheckpointLayout);
  if (state_checkpoint &&
      (state_checkpoint->after < 1 || state_checkpoint->after > state_checkpoint->hash.revision))
    return std::nullopt;
  return state_checkpoint;
}

}  // namespace truss::archive
