#include "socket_owner.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

namespace truss::cluster {

namespace {

constexpr unsigned kEstablished = 1;

/// Asks by `questions`, a netlink socket; 0 if there is none, or the kernel answers no such
/// questions.
std::uint64_t ask_kernel(int questions, const SocketPorts& ports) {
  struct {
    nlmsghdr head;
    inet_diag_req_v2 of;
  } question{};
  question.head.nlmsg_len = sizeof(question);
  question.head.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  question.head.nlmsg_flags = NLM_F_REQUEST;
  question.of.sdiag_family = AF_INET;
  question.of.sdiag_protocol = IPPROTO_TCP;
  question.of.idiag_states = ~0U;
  inet_diag_sockid& id = question.of.id;
  id.idiag_sport = htons(static_cast<std::uint16_t>(ports.local));
  id.idiag_dport = htons(static_cast<std::uint16_t>(ports.remote));
  id.idiag_src[0] = id.idiag_dst[0] = htonl(INADDR_LOOPBACK);
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  if (::send(questions, &question, sizeof(question), 0) < 0) return 0;
  struct {
    nlmsghdr head;
    inet_diag_msg socket;
    char attributes[1024];
  } answer{};
  const ssize_t size = ::recv(questions, &answer, sizeof(answer), 0);
  const bool told = size >= static_cast<ssize_t>(sizeof(nlmsghdr) + sizeof(inet_diag_msg)) &&
                    answer.head.nlmsg_type == SOCK_DIAG_BY_FAMILY;
  return told && answer.socket.idiag_state == kEstablished ? answer.socket.idiag_inode : 0;
}

}  // namespace

std::vector<std::uint64_t> inodes_of_connections(const std::vector<SocketPorts>& wanted) {
  std::vector<std::uint64_t> out;
  const int questions = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  for (const SocketPorts& ports : wanted) {
    out.push_back(questions < 0 ? 0 : ask_kernel(questions, ports));
  }
  if (questions >= 0) ::close(questions);
  if (std::ranges::count(out, 0U) == 0) return out;
  std::ifstream in("/proc/net/tcp");
  std::string line;
  std::getline(in, line);
  while (std::getline(in, line)) {
    unsigned local = 0;
    unsigned remote = 0;
    unsigned state = 0;
    unsigned long long inode = 0;
    const int found =
        std::sscanf(line.c_str(), " %*u: %*x:%x %*x:%x %x %*x:%*x %*x:%*x %*x %*u %*u %llu", &local,
                    &remote, &state, &inode);
    if (found != 4 || state != kEstablished) continue;
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      const auto& [local_port, remote_port] = wanted[i];
      if (std::cmp_equal(local, local_port) && std::cmp_equal(remote, remote_port)) out[i] = inode;
    }
  }
  return out;
}

bool owns_socket(pid_t pid, std::uint64_t inode) {
  const std::string wanted = "socket:[" + std::to_string(inode) + "]";
  std::error_code error;
  std::filesystem::directory_iterator files("/proc/" + std::to_string(pid) + "/fd", error);
  for (; !error && files != std::filesystem::directory_iterator(); files.increment(error)) {
    std::error_code unreadable;
    if (std::filesystem::read_symlink(files->path(), unreadable) == wanted) return true;
  }
  return false;
}

}  // namespace truss::cluster
