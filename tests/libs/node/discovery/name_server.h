#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "truss/discovery/srv_lookup.h"

namespace truss::discovery::testing {

/// A DNS server on 127.0.0.1 that serves a few SRV records and never responds for `dead` names.
class NameServer {
 public:
  /// \param records  keyed by name, such as `_etcd-server._tcp.example.test`
  explicit NameServer(std::map<std::string, std::vector<SrvRecord>> records)
      : records_(std::move(records)), fd_(::socket(AF_INET, SOCK_DGRAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    if (::bind(fd_, reinterpret_cast<sockaddr*>(&address), size) != 0) std::abort();
    ::getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size);
    port_ = ntohs(address.sin_port);
    thread_ = std::thread([this] { serve(); });
  }
  ~NameServer() {
    ::shutdown(fd_, SHUT_RDWR);  // wakes the reader, even on a datagram socket
    thread_.join();
    ::close(fd_);
  }
  NameServer(const NameServer&) = delete;
  NameServer& operator=(const NameServer&) = delete;

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

 private:
  void serve() {
    while (true) {
      char question[512];
      sockaddr_in from{};
      socklen_t size = sizeof(from);
      const ssize_t got =
          ::recvfrom(fd_, question, sizeof(question), 0, reinterpret_cast<sockaddr*>(&from), &size);
      if (got <= 12) return;
      const std::string asked(question, static_cast<std::size_t>(got));
      if (asked.find("dead", 12) != std::string::npos) continue;
      const std::string reply = answer(asked);
      ::sendto(fd_, reply.data(), reply.size(), 0, reinterpret_cast<sockaddr*>(&from), size);
    }
  }

  static void put16(std::string& out, unsigned value) {
    out += static_cast<char>(value >> 8);
    out += static_cast<char>(value);
  }
  static void put_name(std::string& out, const std::string& name) {
    for (std::size_t at = 0; at < name.size();) {
      const std::size_t dot = std::min(name.find('.', at), name.size());
      out += static_cast<char>(dot - at);
      out += name.substr(at, dot - at);
      at = dot + 1;
    }
    out += '\0';
  }

  std::string answer(const std::string& question) const {
    std::string name;
    std::size_t at = 12;
    while (question[at] != 0) {
      const std::size_t size = static_cast<unsigned char>(question[at]);
      name += (name.empty() ? "" : ".") + question.substr(at + 1, size);
      at += size + 1;
    }
    const std::string asked = question.substr(12, at + 5 - 12);
    const auto found = records_.find(name);
    std::string out = question.substr(0, 2);
    put16(out, found == records_.end() ? 0x8183 : 0x8180);  // NXDOMAIN or NOERROR
    put16(out, 1);
    put16(out, found == records_.end() ? 0 : static_cast<unsigned>(found->second.size()));
    out += std::string(4, '\0') + asked;
    if (found == records_.end()) return out;
    for (const SrvRecord& record : found->second) {
      std::string data;
      put16(data, record.priority);
      put16(data, record.weight);
      put16(data, record.port);
      put_name(data, record.target);
      put16(out, 0xc00c);  // pointer to the name in the question
      put16(out, 33);
      put16(out, 1);
      out += std::string("\0\0\0\x3c", 4);
      put16(out, static_cast<unsigned>(data.size()));
      out += data;
    }
    return out;
  }

  const std::map<std::string, std::vector<SrvRecord>> records_;
  const int fd_;
  std::uint16_t port_ = 0;
  std::thread thread_;
};

}  // namespace truss::discovery::testing
