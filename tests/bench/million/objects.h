#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/net/channel.h"

/// Kubernetes' objects and requests, encoded by hand: the load must cost less than what it
/// measures.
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

/// A field of a message; the last one if it repeats, empty or 0 if it is absent.
ByteView bytes_at(ByteView message, std::uint32_t field);
std::uint64_t number_at(ByteView message, std::uint32_t field);

/// The node that a KeyValue is about, and its mod_revision.
std::size_t node_of(ByteView kv);
inline std::uint64_t revision_of(ByteView kv) { return number_at(kv, 3); }

SharedBytes put(const Kind& kind, std::size_t node);
/// If the lease is still at `revision` put it, else get it.
SharedBytes renewal(std::size_t node, std::uint64_t revision);
SharedBytes page_of_leases(std::size_t first_node);
SharedBytes watch_of_leases(std::uint64_t from_revision);

/// The mod_revision of each node's lease.
using Revisions = std::vector<std::uint64_t>;

/// Connections to all members, of which one is used until it fails.
class Line {
 public:
  Line(net::IoThread& thread, Clock& clock, const std::vector<std::string>& addresses);
  net::Channel& channel() { return *channels_[at_]; }
  void failed(const net::Channel& used) {
    if (&used == &channel()) at_ = (at_ + 1) % channels_.size();
  }

 private:
  std::vector<std::unique_ptr<net::Channel>> channels_;
  std::size_t at_ = 0;
};

}  // namespace truss::million
