#pragma once

#include <algorithm>
#include <variant>

#include "truss/apply/log_request.h"
#include "truss/raft/types.h"

/// A member whose WAL has been deleted neither proposes nor acknowledges a write. It still takes
/// part in elections and logins, which an operator needs in order to save a snapshot.
/// Thread: any.
namespace truss::server {

/// Whether the data of a normal entry is anything but empty or a login.
inline bool is_write(ByteView data) {
  if (data.empty()) return false;
  const auto request = apply::decode_log_request(data);
  const auto* change = request ? std::get_if<auth::Request>(&request->op) : nullptr;
  return change == nullptr || !std::holds_alternative<auth::AuthenticateRequest>(*change);
}

/// Whether raft would store a write that `message` carries.
inline bool carries_write(const raft::Message& message) {
  using enum raft::MessageType;
  if (message.type != kProp && message.type != kApp) return message.type == kSnap;
  return std::ranges::any_of(message.entries, [](const raft::Entry& entry) {
    return entry.type != raft::EntryType::kNormal || is_write(entry.data.view());
  });
}

}  // namespace truss::server
