#pragma once

#include <string>
#include <vector>

#include "log_directory.h"
#include "node/context.h"

/// Creates, opens and resets the directory of a Node. node.h describes the errors.
namespace truss::replica {

Result<> check_options(const NodeOptions& options);
Result<> check_member(const NodeOptions& options, const Member& member);

Result<> create_directory(const Environment& env, const NodeOptions& options, raft::NodeId self,
                          const std::vector<Member>& members);
Result<> create_joining_directory(const Environment& env, const NodeOptions& options,
                                  const Member& self, const std::string& peer_url);
Result<> reset_directory(const Environment& env, const NodeOptions& options,
                         const std::string& url);

/// Stores the description of the peer that stops this node. The node would otherwise serve again
/// after a restart, for as long as that peer is unreachable.
Result<> save_dismissal(FileSystem& files, const std::string& dir, const Description& peer);
/// Returns the error with which a peer has stopped the node, if any.
Result<> check_dismissal(FileSystem& files, const std::string& dir, const Description& self);

Result<NodeRecord> read_node_record(FileSystem& files, const std::string& dir);
/// Opens the log, and completes a creation or a reset that a crash has interrupted.
Result<> open_log(LogDirectory& log, const NodeOptions& options, const NodeRecord& self,
                  raft::Index durable_index = {}, const LogDirectory::SnapshotCheck& check = {});

}  // namespace truss::replica
