// Decodes any bytes as each record of a Node. What is accepted must survive encoding, and no
// request may lead to a membership that the nodes would reject.
#include <cstdint>

#include "node/policy.h"
#include "truss/common/check.h"
#include "truss/raft/codec.h"
#include "truss/snap/state_file.h"

using namespace truss;
using namespace truss::replica;

namespace {

void check_request(ByteView bytes) {
  const auto request = decode_change_request(bytes);
  const Membership before{.members = {{raft::NodeId(1), "a"}, {raft::NodeId(2), "b", true, true}}};
  const auto after = request ? plan_change(before, *request, raft::NodeId(1)) : before;
  if (!after) return;
  const auto data =
      SharedBytes::copy(raft::encoded(encode_decision({.membership = *after}, before)));
  const auto decoded = decode_decision({.type = raft::EntryType::kConfChange, .data = data});
  TRUSS_CHECK(decoded && decoded->membership == *after);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView bytes(reinterpret_cast<const char*>(data), size);
  if (const auto members = decode_membership(bytes))
    TRUSS_CHECK(decode_membership(encode_membership(*members)) == members);
  if (const auto proposal = decode_proposal(bytes))
    TRUSS_CHECK(encode_proposal(*proposal).view() == bytes);
  if (const auto header = snap::decode_state_header(bytes))
    TRUSS_CHECK(snap::decode_state_header(snap::encode_state_header(*header)) == header);
  (void)decode_node_record(bytes);
  (void)decode_description(bytes);
  (void)decode_decision({.type = raft::EntryType::kConfChange, .data = SharedBytes::copy(bytes)});
  check_request(bytes);
  return 0;
}
