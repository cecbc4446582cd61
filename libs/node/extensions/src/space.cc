#include "truss/extensions/space.h"

#include <utility>

#include "truss/common/coding.h"

namespace truss::extensions {
namespace {

using NumberPair = std::pair<std::uint64_t, std::uint64_t>;

std::string encode_pair(const NumberPair& pair) {
  std::string bytes(16, '\0');
  store_le(bytes.data(), pair.first);
  store_le(bytes.data() + 8, pair.second);
  return bytes;
}

Result<NumberPair> decode_pair(ByteView bytes) {
  if (bytes.size() != 16) return fail(Code::kInvalidArgument, "the body must have 16 bytes");
  return NumberPair{load_le<std::uint64_t>(bytes.data()), load_le<std::uint64_t>(bytes.data() + 8)};
}

}  // namespace

std::string SpaceRequest::encode() const {
  return encode_pair({member.value(), max_snapshot_bytes});
}

Result<SpaceRequest> SpaceRequest::decode(ByteView bytes) {
  TRUSS_ASSIGN(const NumberPair pair, decode_pair(bytes));
  return SpaceRequest{raft::NodeId(pair.first), pair.second};
}

std::string SpaceResponse::encode() const {
  return encode_pair({database_bytes, sends_snapshot ? 1 : 0});
}

Result<SpaceResponse> SpaceResponse::decode(ByteView bytes) {
  TRUSS_ASSIGN(const NumberPair pair, decode_pair(bytes));
  return SpaceResponse{pair.first, pair.second != 0};
}

}  // namespace truss::extensions
