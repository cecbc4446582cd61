#include "truss/extensions/lost_entries.h"

#include <utility>

#include "truss/raft/codec.h"

namespace truss::extensions {

std::string EntryRequest::encode() const {
  raft::Message message;
  message.commit = after;
  message.index = later.index;
  message.log_term = later.term;
  return raft::encoded(message, raft::MessageForm::k36);
}

Result<EntryRequest> EntryRequest::decode(ByteView bytes) {
  TRUSS_ASSIGN(const raft::Message message, raft::decode_message(bytes));
  return EntryRequest{message.commit, {message.index, message.log_term}};
}

std::string EntryResponse::encode() const {
  raft::Message message;
  message.entries = entries;
  message.index = last.index;
  message.log_term = last.term;
  message.reject = has_lost;
  return raft::encoded(message, raft::MessageForm::k36);
}

Result<EntryResponse> EntryResponse::decode(ByteView bytes) {
  TRUSS_ASSIGN(raft::Message message, raft::decode_message(bytes));
  return EntryResponse{
      std::move(message.entries), {message.index, message.log_term}, message.reject};
}

}  // namespace truss::extensions
