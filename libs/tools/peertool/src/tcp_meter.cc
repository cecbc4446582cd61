#include "tcp_meter.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <filesystem>

#include "truss/peer/text.h"

namespace truss::peertool {
namespace {

template <class T>
bool read_socket_option(int socket, int level, int name, T& value) {
  socklen_t size = sizeof value;
  return ::getsockopt(socket, level, name, &value, &size) == 0;
}

/// Returns the statistics of this process's TCP sockets, by the kernel's unique socket cookie.
std::map<std::uint64_t, TcpCounts> read_connections() {
  std::map<std::uint64_t, TcpCounts> out;
  std::error_code error;
  for (std::filesystem::directory_iterator file("/proc/self/fd", error), end; !error && file != end;
       file.increment(error)) {
    const auto number = peer::parse_decimal(file->path().filename().native());
    const int socket = number ? static_cast<int>(*number) : -1;
    tcp_info info{};
    std::uint64_t cookie = 0;
    if (!read_socket_option(socket, SOL_SOCKET, SO_COOKIE, cookie) ||
        !read_socket_option(socket, IPPROTO_TCP, TCP_INFO, info))
      continue;
    out[cookie] = {info.tcpi_data_segs_out, info.tcpi_total_retrans, info.tcpi_dsack_dups,
                   info.tcpi_data_segs_in,  info.tcpi_rcv_ooopack,   info.tcpi_rwnd_limited,
                   info.tcpi_sndbuf_limited};
  }
  return out;
}

}  // namespace

TcpMeter::TcpMeter() : connections_(read_connections()) {}

const TcpCounts& TcpMeter::sample() {
  auto current = read_connections();
  for (const auto& [cookie, now] : current) {
    const TcpCounts& before = connections_[cookie];
    for (const auto field :
         {&TcpCounts::sent, &TcpCounts::retransmitted, &TcpCounts::duplicates, &TcpCounts::received,
          &TcpCounts::out_of_order, &TcpCounts::window_limited_us, &TcpCounts::buffer_limited_us})
      total_.*field += now.*field - std::min(now.*field, before.*field);
  }
  connections_ = std::move(current);
  return total_;
}

}  // namespace truss::peertool
