#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstring>

#include "log_sinks.h"

namespace truss {
namespace {

/// Returns the syslog priority for a log level.
int priority_of(spdlog::level::level_enum level) {
  switch (level) {
    case spdlog::level::critical:
      return 2;
    case spdlog::level::err:
      return 3;
    case spdlog::level::warn:
      return 4;
    case spdlog::level::info:
      return 6;
    default:
      return 7;
  }
}

/// Sends an entry that is too large for a datagram, by passing the descriptor of a sealed memfd.
bool send_as_file(int socket, const std::string& entry) {
  const int fd = ::memfd_create("journal-entry", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  if (fd < 0) return false;
  const bool whole = ::write(fd, entry.data(), entry.size()) == static_cast<ssize_t>(entry.size());
  ::fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE | F_SEAL_SEAL);
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
  msghdr message{};
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  cmsghdr* const header = CMSG_FIRSTHDR(&message);
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_RIGHTS;
  header->cmsg_len = CMSG_LEN(sizeof fd);
  std::memcpy(CMSG_DATA(header), &fd, sizeof fd);
  const bool sent = whole && ::sendmsg(socket, &message, MSG_NOSIGNAL) >= 0;
  ::close(fd);
  return sent;
}

bool send_entry(int socket, const std::string& entry) {
  if (::send(socket, entry.data(), entry.size(), MSG_NOSIGNAL) >= 0) return true;
  return (errno == EMSGSIZE || errno == ENOBUFS) && send_as_file(socket, entry);
}

bool connect_journal(int socket, const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  return ::connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

}  // namespace

Result<std::shared_ptr<JournalSink>> JournalSink::open(const std::string& socket,
                                                       std::string identifier) {
  const std::string what = "can't find journal (dial unixgram " + socket + ": connect";
  if (socket.size() >= sizeof(sockaddr_un::sun_path)) return fail_as_go(what, ENAMETOOLONG);
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (!connect_journal(fd, socket)) {
    Unexpected error = fail_as_go(what, errno);
    ::close(fd);
    error.error().message += ")";
    return error;
  }
  return std::shared_ptr<JournalSink>(new JournalSink(fd, socket, std::move(identifier)));
}

JournalSink::~JournalSink() { ::close(fd_); }

void JournalSink::sink_it_(const spdlog::details::log_msg& message) {
  spdlog::memory_buf_t line;
  formatter_->format(message, line);  // the result has exactly one newline, at the end
  const std::string entry = "PRIORITY=" + std::to_string(priority_of(message.level)) +
                            "\nSYSLOG_IDENTIFIER=" + identifier_ +
                            "\nMESSAGE=" + std::string(line.data(), line.size());
  if (send_entry(fd_, entry)) return;
  // Reconnect, because a restarted journal has a new socket at the same path.
  if (connect_journal(fd_, socket_) && send_entry(fd_, entry)) return;
  (void)!::write(STDERR_FILENO, line.data(), line.size());
}

}  // namespace truss
