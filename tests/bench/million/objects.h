#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/net/channel.h"

/// Kubernetes objects and requests. They are encoded without a protobuf library, so that the load
/// generator uses less CPU time than the server that it measures.
namespace truss::million {

struct Kind {
  std::string_view prefix;
  std::size_t value_bytes;

  std::string key(std::size_t node) const;
  std::string range_end() const;
};
inline constexpr Kind kLease{"/registry/leases/kube-node-lease/node-", 450};
inline constexpr Kind kNode{"/registry/minions/node-", 3000};
inline constexpr Kind kPod{"/registry/pods/default/pod-", 2000};
inline constexpr Kind kEvent{"/registry/events/default/event-", 600};

/// These functions return a field of a protobuf message. For a repeated field they return the last
/// value, and for a missing field an empty view or 0.
ByteView bytes_at(ByteView message, std::uint32_t field);
std::uint64_t number_at(ByteView message, std::uint32_t field);

/// Returns the number of the node that a lease's KeyValue belongs to.
std::size_t node_of(ByteView kv);
/// Returns the mod_revision of a KeyValue.
inline std::uint64_t revision_of(ByteView kv) { return number_at(kv, 3); }

SharedBytes put(const Kind& kind, std::size_t node);
/// Encodes a transaction that writes the node's lease if its mod_revision is still `revision`, and
/// otherwise reads it.
SharedBytes renewal(std::size_t node, std::uint64_t revision);
SharedBytes page_of_leases(std::size_t first_node);
SharedBytes watch_of_leases(std::uint64_t from_revision);

/// The mod_revision of each node's lease.
using Revisions = std::vector<std::uint64_t>;

/// Holds a connection to every member. It uses one connection until that fails, then the next.
class FailoverChannel {
 public:
  FailoverChannel(net::IoThread& thread, Clock& clock, const std::vector<std::string>& addresses);
  net::Channel& channel() { return *channels_[current_]; }
  void failed(const net::Channel& used) {
    if (&used == &channel()) current_ = (current_ + 1) % channels_.size();
  }

 private:
  std::vector<std::unique_ptr<net::Channel>> channels_;
  std::size_t current_ = 0;
};

}  // namespace truss::million
