#pragma once

#include <string>
#include <string_view>

#include "truss/raft/types.h"

/// The names of message types and members in the log, as etcd-io/raft writes them.
namespace truss::raft {

std::string_view to_text(MessageType type);

/// Lower-case hex; `None`, `AppendThread`, `ApplyThread` for the special ids.
std::string node_text(NodeId id);

}  // namespace truss::raft
