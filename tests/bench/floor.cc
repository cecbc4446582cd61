// Usage: truss_floor WRITES READS BYTES SECONDS DIRECTORY
// Prints the CPU time of a minimal three-member cluster at the given requests per second.
// Three single-threaded processes exchange the messages that raft needs, without batching. They
// encrypt each message with AES-GCM and sync each write. There is no HTTP/2, protobuf or database.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/evp.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <random>
#include <set>
#include <string>
#include <thread>

namespace {

enum Kind : int {
  kWrite,
  kAppend,
  kAppendAck,
  kCommit,
  kRead,
  kHeartbeat,
  kHeartbeatAck,
  kReadIndex,
  kReply,
  kStop
};

struct Header {
  Kind kind;
  int origin;  ///< The member that received the request.
  int id;
  int size;  ///< The number of bytes after the header.
};

constexpr int kLeader = 0;
constexpr int kMembers = 3;
constexpr int kClient = kMembers;
constexpr int kBlock = 4096;
constexpr int kMaxValueBytes = 60'000;

/// One process's sockets, indexed by the process at the other end.
using Sockets = std::array<int, kMembers + 1>;

void require(bool succeeded, const char* what) {
  if (succeeded) return;
  std::perror(what);
  std::_Exit(1);
}

/// Sends and receives messages. Both ends run the cipher, but its output is discarded.
class Transport {
 public:
  explicit Transport(const Sockets& sockets) : sockets_(sockets) {
    EVP_EncryptInit_ex(cipher_, EVP_aes_128_gcm(), nullptr, buffer_.data(), buffer_.data());
  }

  void send(int peer, Kind kind, Header header, int size) {
    header.kind = kind;
    header.size = size;
    std::memcpy(buffer_.data(), &header, sizeof header);
    encrypt(size);
    require(::write(sockets_[peer], buffer_.data(), sizeof header + size) > 0, "write");
  }

  Header receive(int socket) {
    Header header{};
    require(::recv(socket, &header, sizeof header, MSG_WAITALL) > 0, "recv");
    if (header.size > 0) ::recv(socket, buffer_.data(), header.size, MSG_WAITALL);
    encrypt(header.size);
    return header;
  }

  const unsigned char* buffer() const { return buffer_.data(); }

 private:
  void encrypt(int size) {
    int length = 0;
    EVP_EncryptInit_ex(cipher_, nullptr, nullptr, nullptr, buffer_.data());
    EVP_EncryptUpdate(cipher_, encrypted_.data(), &length, buffer_.data(), sizeof(Header) + size);
    EVP_EncryptFinal_ex(cipher_, encrypted_.data(), &length);
  }

  alignas(kBlock) std::array<unsigned char, 1 << 17> buffer_{};
  std::array<unsigned char, 1 << 17> encrypted_{};
  Sockets sockets_;
  EVP_CIPHER_CTX* cipher_ = EVP_CIPHER_CTX_new();
};

class Member {
 public:
  Member(int self, const Sockets& sockets, int value_bytes, const std::string& path)
      : transport_(sockets),
        self_(self),
        value_bytes_(value_bytes),
        wal_(::open(path.c_str(), O_CREAT | O_WRONLY | O_DIRECT, 0600)) {
    require(wal_ >= 0 && ::posix_fallocate(wal_, 0, 1 << 28) == 0, path.c_str());
    ::unlink(path.c_str());
    for (int peer = 0; peer <= kClient; ++peer) {
      epoll_event event{.events = EPOLLIN, .data = {.fd = sockets[peer]}};
      if (peer != self) ::epoll_ctl(poller_, EPOLL_CTL_ADD, sockets[peer], &event);
    }
  }

  void serve() {
    for (epoll_event event{}; ::epoll_wait(poller_, &event, 1, -1) == 1;) {
      const Header message = transport_.receive(event.data.fd);
      if (message.kind == kStop) return;
      message.kind <= kCommit ? handle_write(message) : handle_read(message);
    }
  }

 private:
  void handle_write(const Header& message) {
    if (message.kind == kWrite && self_ != kLeader) {
      transport_.send(kLeader, kWrite, message, value_bytes_);
    } else if (message.kind == kWrite) {
      broadcast(kAppend, message, value_bytes_);
      persist();
    } else if (message.kind == kAppend) {
      persist();
      transport_.send(kLeader, kAppendAck, message, 0);
    } else if (message.kind == kCommit || is_first_ack(message)) {
      if (self_ == kLeader) broadcast(kCommit, message, 0);
      // One message carries the response and the watch event with the new and the previous value.
      transport_.send(kClient, kReply, message, 2 * value_bytes_);
    }
  }

  void handle_read(const Header& message) {
    if (message.kind == kRead && self_ != kLeader) {
      transport_.send(kLeader, kRead, message, 0);
    } else if (message.kind == kRead) {
      broadcast(kHeartbeat, message, 0);
    } else if (message.kind == kHeartbeat) {
      transport_.send(kLeader, kHeartbeatAck, message, 0);
    } else if (message.kind == kReadIndex || is_first_ack(message)) {
      message.origin == self_ ? transport_.send(kClient, kReply, message, value_bytes_)
                              : transport_.send(message.origin, kReadIndex, message, 0);
    }
  }

  void broadcast(Kind kind, const Header& message, int size) {
    for (int peer = 1; peer < kMembers; ++peer) transport_.send(peer, kind, message, size);
  }

  bool is_first_ack(const Header& message) {
    return acknowledged_.erase(message.id) == 0 && acknowledged_.insert(message.id).second;
  }

  void persist() {
    const off_t first = wal_end_ / kBlock * kBlock;
    wal_end_ += value_bytes_;
    const auto size = static_cast<std::size_t>((wal_end_ - first + kBlock - 1) / kBlock * kBlock);
    require(::pwrite(wal_, transport_.buffer(), size, first) > 0 && ::fdatasync(wal_) == 0, "WAL");
  }

  Transport transport_;
  int self_;
  int value_bytes_;
  int wal_;
  int poller_ = ::epoll_create1(0);
  off_t wal_end_ = 0;
  std::set<int> acknowledged_;  ///< The requests that exactly one follower has acknowledged.
};

/// Connects each pair of processes over loopback.
std::array<Sockets, kMembers + 1> connect_all() {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in loopback{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
  auto* address = reinterpret_cast<sockaddr*>(&loopback);
  socklen_t length = sizeof loopback;
  require(::bind(listener, address, length) == 0 && ::listen(listener, 8) == 0 &&
              ::getsockname(listener, address, &length) == 0,
          "listen");
  std::array<Sockets, kMembers + 1> sockets{};
  const int on = 1;
  for (int a = 0; a <= kClient; ++a) {
    for (int b = a + 1; b <= kClient; ++b) {
      sockets[a][b] = ::socket(AF_INET, SOCK_STREAM, 0);
      require(::connect(sockets[a][b], address, length) == 0, "connect");
      sockets[b][a] = ::accept(listener, nullptr, nullptr);
      for (const int end : {sockets[a][b], sockets[b][a]}) {
        ::setsockopt(end, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      }
    }
  }
  return sockets;
}

void discard_responses(int socket) {
  std::array<char, 1 << 16> response{};
  while (::read(socket, response.data(), response.size()) > 0) {
  }
}

/// Sends requests at random (Poisson) intervals to the members in turn, then stops the members.
void send_load(const Sockets& sockets, double writes, double reads, int bytes, double seconds) {
  for (int member = 0; member < kMembers; ++member) {
    std::thread(discard_responses, sockets[member]).detach();
  }
  Transport transport(sockets);
  std::mt19937 random;
  std::exponential_distribution interval(writes + reads);
  std::bernoulli_distribution is_write(writes / (writes + reads));
  const auto start = std::chrono::steady_clock::now();
  double due = 0;
  for (int id = 0; (due += interval(random)) < seconds; ++id) {
    std::this_thread::sleep_until(start + std::chrono::duration<double>(due));
    const Kind kind = is_write(random) ? kWrite : kRead;
    transport.send(id % kMembers, kind, {kind, id % kMembers, id, 0}, kind == kWrite ? bytes : 0);
  }
  for (int member = 0; member < kMembers; ++member) transport.send(member, kStop, {}, 0);
}

/// Waits until the members have exited, and returns their total CPU time in milliseconds.
double wait_for_members() {
  for (int status = 0; ::wait(&status) > 0;) {
    if (status != 0) std::_Exit(1);
  }
  rusage usage{};
  ::getrusage(RUSAGE_CHILDREN, &usage);
  return static_cast<double>(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1e3 +
         static_cast<double>(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e3;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 6 || std::atoi(argv[3]) < 1 || std::atoi(argv[3]) > kMaxValueBytes) {
    std::fprintf(stderr, "usage: truss_floor WRITES READS BYTES SECONDS DIRECTORY (BYTES <= %d)\n",
                 kMaxValueBytes);
    return 2;
  }
  const int bytes = std::atoi(argv[3]);
  const double seconds = std::atof(argv[4]);
  const auto sockets = connect_all();
  for (int self = 0; self < kMembers; ++self) {
    if (::fork() != 0) continue;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    Member(self, sockets[self], bytes, argv[5] + ("/floor-" + std::to_string(self))).serve();
    std::_Exit(0);
  }
  send_load(sockets[kClient], std::atof(argv[1]), std::atof(argv[2]), bytes, seconds);
  std::printf("{\"cpu_ms_per_s\": %.3f}\n", wait_for_members() / seconds);
  std::fflush(stdout);
  std::_Exit(0);  // The threads that discard responses are still running.
}
