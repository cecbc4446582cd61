#pragma once

#include "truss/client/client.h"
#include "truss/client/messages.pb.h"

namespace truss::client {

inline constexpr const char* kRangePath = "/etcdserverpb.KV/Range";
inline constexpr const char* kTxnPath = "/etcdserverpb.KV/Txn";
inline constexpr const char* kWatchPath = "/etcdserverpb.Watch/Watch";

inline SharedBytes encode(const google::protobuf::MessageLite& message) {
  return SharedBytes::build(message.ByteSizeLong(), [&](char* out) {
    (void)message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(out));
  });
}

/// Decodes the response of `method`, or passes its error on.
template <class Message>
Result<Message> decode(std::string_view method, const Result<SharedBytes>& bytes) {
  if (!bytes) return Unexpected(bytes.error());
  Message out;
  if (out.ParseFromArray(bytes->view().data(), static_cast<int>(bytes->size()))) return out;
  return fail(Code::kInternal, std::string(method) + ": cannot decode the response of " +
                                   std::to_string(bytes->size()) + " bytes");
}

inline Header header_of(const pb::ResponseHeader& header) {
  return {header.cluster_id(), header.member_id(), header.revision(), header.raft_term()};
}

inline KeyValue key_value(const pb::KeyValue& kv) {
  return {kv.key(), kv.value(), kv.create_revision(), kv.mod_revision(), kv.version(), kv.lease()};
}

}  // namespace truss::client
