#include "truss/extensions/commit_check.h"

#include "truss/common/message.h"

namespace truss::extensions {
namespace {

constexpr auto kCommitCheckRequestLayout = [](auto& request, auto& field) {
  field(1, request.from);
  field(2, request.leader);
  field(3, request.term);
  field(4, request.index);
};

constexpr auto kCommitCheckResponseLayout = [](auto& response, auto& field) {
  field(1, response.origin);
  field(2, response.leads);
  field(3, response.last_index);
  field(4, response.commit.index);
  field(5, response.commit.term);
  field(6, response.term);
  field(7, response.checksum);
  field(8, response.leader);
  field(9, response.leader_term);
};

}  // namespace

std::string CommitCheckRequest::encode() const {
  return encode_proto(*this, kCommitCheckRequestLayout);
}

std::optional<CommitCheckRequest> CommitCheckRequest::decode(ByteView bytes) {
  return decode_proto<CommitCheckRequest>(bytes, kCommitCheckRequestLayout);
}

std::string CommitCheckResponse::encode() const {
  return encode_proto(*this, kCommitCheckResponseLayout);
}

std::optional<CommitCheckResponse> CommitCheckResponse::decode(ByteView bytes) {
  return decode_proto<CommitCheckResponse>(bytes, kCommitCheckResponseLayout);
}

}  // namespace truss::extensions
