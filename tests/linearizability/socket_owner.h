#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

namespace truss::cluster {

/// The local port alone would not do: connections to different places may share it.
struct SocketPorts {
  int local = 0;
  int remote = 0;
};

/// The inode of this machine's IPv4 TCP socket that is connected between each of these; 0 if none.
/// The kernel is asked for each on 127.0.0.1; the others are looked for in its list, all in one
/// reading, which takes long while it has many that were closed.
std::vector<std::uint64_t> inodes_of_connections(const std::vector<SocketPorts>& wanted);

/// Whether a process holds the socket with this inode.
bool owns_socket(pid_t pid, std::uint64_t inode);

}  // namespace truss::cluster
