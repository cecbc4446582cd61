#include "io/lookup.h"

#include <arpa/inet.h>
#include <netdb.h>

#include <array>
#include <utility>

namespace truss::net {
namespace {

/// The first timeout is short enough to try a second name server within one dial timeout. It
/// doubles in each round, and a late response to an earlier round is still accepted.
constexpr int kFirstRoundMs = 1000;
constexpr int kLookupRounds = 3;
constexpr int kClassInternet = 1;
constexpr int kTypeSrv = 33;

std::string without_last_dot(std::string name) {
  if (name.ends_with('.')) name.pop_back();
  return name;
}

std::vector<NameRecord> records_of(const ares_addrinfo* found) {
  std::vector<NameRecord> out;
  if (found == nullptr) return out;
  for (const ares_addrinfo_node* one = found->nodes; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      out.push_back({text.data()});
    }
  }
  return out;
}

std::vector<NameRecord> records_of(const hostent* found) {
  std::vector<NameRecord> out;
  if (found == nullptr || found->h_name == nullptr) return out;
  out.push_back({without_last_dot(found->h_name)});
  for (char** alias = found->h_aliases; alias != nullptr && *alias != nullptr; ++alias) {
    out.push_back({without_last_dot(*alias)});
  }
  return out;
}

std::vector<NameRecord> records_of(const ares_srv_reply* found) {
  std::vector<NameRecord> out;
  for (const ares_srv_reply* one = found; one != nullptr; one = one->next) {
    out.push_back({without_last_dot(one->host), one->port, one->priority, one->weight});
  }
  return out;
}

/// Converts a c-ares status to an error, using Go's text where there is one.
Error lookup_error(int status) {
  switch (status) {
    case ARES_SUCCESS:
    case ARES_ENODATA:
    case ARES_ENOTFOUND:
    case ARES_EBADNAME:
      return {Code::kNotFound, "no such host"};
    case ARES_ETIMEOUT:
      return {Code::kDeadlineExceeded, "i/o timeout"};
    case ARES_EBADSTR:
      return {Code::kInvalidArgument, "the name server must be given as an IP address"};
    default:
      return {Code::kUnavailable, ::ares_strerror(status)};
  }
}

}  // namespace

Lookup::Lookup(LookupKind kind, std::string name, const std::string& name_servers)
    : name_(std::move(name)) {
  if (const int status = open(name_servers); status != ARES_SUCCESS) {
    finish(status);
  } else if (kind == LookupKind::kAddresses) {
    ask_addresses();
  } else if (kind == LookupKind::kNames) {
    ask_names();
  } else {
    ask_services();
  }
}

Lookup::~Lookup() {
  if (channel_ != nullptr) ::ares_destroy(channel_);
}

int Lookup::open(const std::string& name_servers) {
  if (name_.empty() || name_.find('\0') != std::string::npos) return ARES_EBADNAME;
  ares_options options{};
  options.timeout = kFirstRoundMs;
  options.tries = kLookupRounds;
  const int status = ::ares_init_options(&channel_, &options, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES);
  if (status != ARES_SUCCESS || name_servers.empty()) return status;
  return ::ares_set_servers_ports_csv(channel_, name_servers.c_str());
}

void Lookup::ask_addresses() {
  ares_addrinfo_hints hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  const auto answered = [](void* self, int status, int /*timeouts*/, ares_addrinfo* found) {
    auto& lookup = *static_cast<Lookup*>(self);
    std::vector<NameRecord> records = records_of(found);
    // Resolve localhost even without /etc/hosts, so that the default URLs work (RFC 6761).
    if (records.empty() && lookup.name_ == "localhost") records.push_back({"127.0.0.1"});
    lookup.finish(status, std::move(records));
    if (found != nullptr) ::ares_freeaddrinfo(found);
  };
  ::ares_getaddrinfo(channel_, name_.c_str(), nullptr, &hints, answered, this);
}

void Lookup::ask_names() {
  in6_addr address{};
  const bool v4 = ::inet_pton(AF_INET, name_.c_str(), &address) == 1;
  if (!v4 && ::inet_pton(AF_INET6, name_.c_str(), &address) != 1) return finish(ARES_EBADNAME);
  const auto answered = [](void* self, int status, int /*timeouts*/, hostent* found) {
    static_cast<Lookup*>(self)->finish(status,
                                       records_of(status == ARES_SUCCESS ? found : nullptr));
  };
  ::ares_gethostbyaddr(channel_, &address, v4 ? 4 : 16, v4 ? AF_INET : AF_INET6, answered, this);
}

void Lookup::ask_services() {
  const auto answered = [](void* self, int status, int /*timeouts*/, unsigned char* bytes,
                           int size) {
    ares_srv_reply* found = nullptr;
    if (status == ARES_SUCCESS) status = ::ares_parse_srv_reply(bytes, size, &found);
    static_cast<Lookup*>(self)->finish(status, records_of(found));
    ::ares_free_data(found);
  };
  ::ares_search(channel_, name_.c_str(), kClassInternet, kTypeSrv, answered, this);
}

void Lookup::finish(int status, std::vector<NameRecord> records) {
  if (records.empty()) {
    answer_.emplace(fail("lookup " + name_, lookup_error(status)));
  } else {
    answer_.emplace(std::move(records));
  }
}

std::vector<pollfd> Lookup::sockets() const {
  std::array<ares_socket_t, ARES_GETSOCK_MAXNUM> fds{};
  // The low bits mark the sockets to read, and the high bits mark the sockets to write.
  const auto bits =
      static_cast<unsigned>(::ares_getsock(channel_, fds.data(), ARES_GETSOCK_MAXNUM));
  std::vector<pollfd> out;
  for (std::size_t i = 0; i < fds.size(); ++i) {
    pollfd one{fds[i], 0, 0};
    if ((bits >> i & 1U) != 0) one.events |= POLLIN;
    if ((bits >> (i + fds.size()) & 1U) != 0) one.events |= POLLOUT;
    if (one.events != 0) out.push_back(one);
  }
  return out;
}

Duration Lookup::time_until_retry() const {
  timeval left{};
  if (::ares_timeout(channel_, nullptr, &left) == nullptr) return kLookupLimit;
  return std::chrono::seconds(left.tv_sec) + std::chrono::microseconds(left.tv_usec);
}

void Lookup::advance() {
  std::vector<pollfd> all = sockets();
  (void)::poll(all.data(), all.size(), 0);
  for (const pollfd& one : all) {
    ::ares_process_fd(channel_, (one.revents & ~POLLOUT) != 0 ? one.fd : ARES_SOCKET_BAD,
                      (one.revents & POLLOUT) != 0 ? one.fd : ARES_SOCKET_BAD);
  }
  if (all.empty()) ::ares_process_fd(channel_, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
}

}  // namespace truss::net
